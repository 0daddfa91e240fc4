//! Combines failures, so that one run shows everything that is broken.

use anyhow::{Result, ensure};

/// Consumes every result, even after an error, and fails with all the errors.
pub(crate) fn all(results: impl IntoIterator<Item = Result<()>>) -> Result<()> {
    let errors = results.into_iter().filter_map(Result::err);
    findings(&errors.map(|error| format!("{error:#}")).collect::<Vec<_>>())
}

/// Fails with one line per finding, if there are any.
pub(crate) fn findings(findings: &[String]) -> Result<()> {
    ensure!(findings.is_empty(), findings.join("\n"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[test]
    fn a_failure_does_not_hide_later_ones() {
        let results = [Err(anyhow!("a")), Ok(()), Err(anyhow!("b")), Ok(())];
        assert_eq!(all(results).unwrap_err().to_string(), "a\nb");
        assert!(all([Ok(())]).is_ok());
    }
}
