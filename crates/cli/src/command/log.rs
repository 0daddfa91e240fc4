//! `osier log`: read history.

use std::io;

use serde_json::Value;

use super::{Context, watch};
use crate::{
    args::{LogArgs, LogOrder},
    client::Client,
    connection::{Missing, NodeConnection},
    exit::Exit,
    failure::{Failure, Result},
    interrupt,
    output::Output,
    page::Pages,
    text,
};

pub(crate) fn run(context: &Context, args: &LogArgs) -> Result {
    let order = order(args)?;
    let connection = if args.follow {
        NodeConnection::running(&context.config)?
    } else {
        NodeConnection::any(&context.config, Missing::Refuse)?
    };
    let mut shown = Shown {
        out: context.out,
        left: args.limit.unwrap_or(u64::MAX),
    };
    if args.follow {
        interrupt::exit_on_ctrl_c();
        return follow(context, &connection.api, args, &mut shown);
    }
    let mut pages = Pages::new(&connection.api, &args.topic, order, args.after.as_deref());
    while let Some(entries) = pages.next()? {
        shown.entries(&entries)?;
        if shown.left == 0 {
            break;
        }
    }
    Ok(())
}

/// The order by its name in the API. A position of an entry is a place in order of arrival, and
/// that is the order in which entries are told of as they come.
fn order(args: &LogArgs) -> Result<&'static str> {
    let by_arrival = args.follow || args.after.is_some();
    match args.order {
        Some(LogOrder::Arrival) => Ok("arrival"),
        Some(_) if by_arrival => {
            let what = "--follow and --after go by order of arrival";
            Err(Failure::new(Exit::Usage, what).hint("Leave out --order"))
        }
        None if by_arrival => Ok("arrival"),
        None | Some(LogOrder::Causal) => Ok("causal"),
        Some(LogOrder::Time) => Ok("time"),
    }
}

/// Prints until enough was printed.
struct Shown {
    out: Output,
    left: u64,
}

impl Shown {
    fn entry(&mut self, entry: &Value) -> Result {
        if self.left == 0 {
            return Ok(());
        }
        self.left -= 1;
        if self.out.json {
            return self.out.json_line(entry);
        }
        self.out.line(&text::entry(self.out, entry))
    }

    fn entries(&mut self, entries: &[Value]) -> Result {
        entries.iter().try_for_each(|entry| self.entry(entry))
    }
}

/// Entries as the node tells of them: in the order in which they came to it.
fn follow(context: &Context, api: &Client, args: &LogArgs, shown: &mut Shown) -> Result {
    let from = args.after.as_deref().unwrap_or("start");
    let over = |broke: Option<&io::Error>, last: Option<String>| {
        watch::over(&context.config, broke, last.as_deref())
    };
    let mut last = None;
    for message in api.events(&args.topic, from)? {
        let message = match message {
            Ok(message) => message,
            Err(error) => return Err(over(Some(&error), last)),
        };
        let event: Value = serde_json::from_str(&message.data).unwrap_or_default();
        if event["type"] == "entry" {
            let mut entry = event["entry"].clone();
            entry["position"] = event["position"].clone();
            last = event["position"].as_str().map(|at| format!("--after {at}"));
            shown.entry(&entry)?;
        }
        if shown.left == 0 {
            return Ok(());
        }
    }
    Err(over(None, last))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn args(order: Option<LogOrder>, after: Option<&str>, follow: bool) -> LogArgs {
        LogArgs {
            topic: "lobby".to_owned(),
            order,
            after: after.map(str::to_owned),
            limit: None,
            follow,
        }
    }

    #[test]
    fn history_is_causal_unless_it_goes_by_arrival() {
        assert_eq!(order(&args(None, None, false)), Ok("causal"));
        assert_eq!(order(&args(Some(LogOrder::Time), None, false)), Ok("time"));
        assert_eq!(order(&args(None, Some("1"), false)), Ok("arrival"));
        assert_eq!(order(&args(None, None, true)), Ok("arrival"));
        for asked in [LogOrder::Time, LogOrder::Causal] {
            let refused = order(&args(Some(asked), Some("1"), false)).unwrap_err();
            assert_eq!(refused.exit, Exit::Usage);
            assert!(refused.to_string().contains("--order"), "{refused}");
        }
    }
}
