//! Spans of time such as `90s`, `30m`, `12h` and `7d`.

use std::time::Duration;

use crate::error::{ApiError, ApiResult};

const UNIT_SECONDS: [(char, u64); 4] = [('s', 1), ('m', 60), ('h', 3_600), ('d', 86_400)];

pub(crate) fn parse(text: &str) -> ApiResult<Duration> {
    let seconds = UNIT_SECONDS.into_iter().find_map(|(unit, seconds)| {
        let count: u32 = text.strip_suffix(unit)?.parse().ok()?;
        (count > 0).then_some(u64::from(count) * seconds)
    });
    seconds.map(Duration::from_secs).ok_or_else(|| {
        let hint = "give a whole number above 0 and a unit, as in 90s, 30m, 12h or 7d";
        ApiError::bad(format!("{text:?} is not a span of time"), hint)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_span_has_a_count_and_a_unit() {
        for (text, seconds) in [
            ("90s", 90),
            ("30m", 1_800),
            ("12h", 43_200),
            ("7d", 604_800),
        ] {
            assert_eq!(parse(text), Ok(Duration::from_secs(seconds)));
        }
        for wrong in [
            "",
            "7",
            "d",
            "0s",
            "-1h",
            "1.5h",
            "1w",
            "7é",
            "99999999999d",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
