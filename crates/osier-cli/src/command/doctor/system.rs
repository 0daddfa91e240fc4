//! Checks of the clock and of process limits.

use std::{
    fs,
    time::{Duration, SystemTime},
};

use super::{Check, CheckResult, CheckStatus};

/// 2026-01-01. A clock that predates this program is wrong.
const EARLIEST: Duration = Duration::from_hours(490_896);

/// Enough for a hundred connections and the store, with headroom.
const FILES_MIN: u64 = 1024;

/// Entries carry their author's time, so a wrong clock misplaces them in time order.
pub(super) fn clock() -> CheckResult {
    let since = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default();
    check_clock(since)
}

fn check_clock(since_epoch: Duration) -> CheckResult {
    let check = Check("clock");
    let ms = i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX);
    let time = chrono::DateTime::from_timestamp_millis(ms);
    let seen = time.map_or_else(|| "beyond all dates".to_owned(), |time| time.to_rfc3339());
    if since_epoch >= EARLIEST && time.is_some() {
        return check.ok(seen);
    }
    let hint = "the clock is wrong, so new entries would sort before all others; set it, or start \
                a time service such as systemd-timesyncd or chrony";
    check.report(CheckStatus::Bad, seen, hint)
}

pub(super) fn file_limit() -> CheckResult {
    let check = Check("open files");
    let limits = fs::read_to_string("/proc/self/limits").unwrap_or_default();
    match soft_file_limit(&limits) {
        None => check.ok("limit unknown"),
        Some(limit) if limit >= FILES_MIN => check.ok(format!("up to {limit}")),
        Some(limit) => {
            let hint = format!("raise it with `ulimit -n {FILES_MIN}`, or LimitNOFILE in systemd");
            check.report(CheckStatus::Warn, format!("only up to {limit}"), &hint)
        }
    }
}

fn soft_file_limit(limits: &str) -> Option<u64> {
    let line = limits
        .lines()
        .find(|line| line.starts_with("Max open files"))?;
    let soft = line.split_whitespace().nth(3)?;
    if soft == "unlimited" {
        Some(u64::MAX)
    } else {
        soft.parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_at_the_epoch_is_wrong() {
        assert_eq!(check_clock(Duration::ZERO).verdict, CheckStatus::Bad);
        assert_eq!(check_clock(EARLIEST).verdict, CheckStatus::Ok);
    }

    #[test]
    fn the_soft_limit_is_read() {
        let limits = "Limit  Soft Limit  Hard Limit  Units\n\
                      Max open files            256                  4096                 files\n";
        assert_eq!(soft_file_limit(limits), Some(256));
        assert_eq!(soft_file_limit(""), None);
    }
}
