//! Work that this machine cannot do. It is listed with its reason, never skipped silently.

use std::fmt;

use anyhow::{Result, ensure};

/// The error for something that the machine lacks and a task cannot provide, such as root.
#[derive(Debug)]
pub(crate) struct Unavailable(pub(crate) String);

impl fmt::Display for Unavailable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Unavailable {}

#[derive(Debug, Default)]
pub(crate) struct LeftOut {
    lines: Vec<String>,
}

impl LeftOut {
    /// Turns [`Unavailable`] into `None`, and notes that `what` is left out. Other errors stay.
    pub(crate) fn unless<T>(&mut self, what: &str, result: Result<T>) -> Result<Option<T>> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(error) => {
                let why = error.downcast::<Unavailable>()?;
                self.lines.push(format!("{what}: {why}"));
                Ok(None)
            }
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.lines.len()
    }

    /// Prints the list. With `strict`, anything on it is a failure.
    pub(crate) fn report(&self, strict: bool) -> Result<()> {
        if self.lines.is_empty() {
            return Ok(());
        }
        println!("\nleft out on this machine:");
        for line in &self.lines {
            println!("- {line}");
        }
        ensure!(!strict, "--strict allows nothing to be left out");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[test]
    fn a_missing_tool_is_listed_and_fails_only_a_strict_run() {
        let mut left_out = LeftOut::default();
        assert_eq!(left_out.unless("unit", Ok(1)).unwrap(), Some(1));
        left_out.report(true).unwrap();

        let missing: Result<()> = Err(Unavailable("needs root".to_owned()).into());
        assert_eq!(left_out.unless("package", missing).unwrap(), None);
        assert_eq!(left_out.lines, ["package: needs root"]);
        left_out.report(false).unwrap();
        left_out.report(true).unwrap_err();
    }

    #[test]
    fn a_failure_is_not_excused() {
        let mut left_out = LeftOut::default();
        let failed: Result<()> = Err(anyhow!("a test failed"));
        left_out.unless("unit", failed).unwrap_err();
        assert_eq!(left_out.count(), 0);
    }
}
