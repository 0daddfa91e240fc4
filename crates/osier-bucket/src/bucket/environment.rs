//! A service's settings from environment variables.
//!
//! `object_store` takes any text, and panics once a request is built from it. A secret that was
//! pasted with its line break is enough.

use std::str::FromStr;

use url::Url;

/// The variables with a prefix that name a setting, trimmed. An empty one counts as unset. The
/// error names a variable, and never shows its value.
pub(super) fn settings<K: FromStr>(prefix: &str) -> Result<Vec<(K, String)>, String> {
    let variables = std::env::vars_os().filter_map(|(name, value)| {
        let value = value.to_string_lossy().into_owned();
        Some((name.into_string().ok()?, value))
    });
    settings_in(variables, prefix)
}

fn settings_in<K: FromStr>(
    variables: impl Iterator<Item = (String, String)>,
    prefix: &str,
) -> Result<Vec<(K, String)>, String> {
    let mut settings = Vec::new();
    for (name, value) in variables.filter(|(name, _)| name.starts_with(prefix)) {
        let value = value.trim();
        let Ok(key) = name.to_ascii_lowercase().parse() else {
            continue;
        };
        if value.is_empty() {
            continue;
        }
        if let Some(rule) = broken_rule(&name, value) {
            return Err(format!("the environment variable {name} {rule}"));
        }
        settings.push((key, value.to_owned()));
    }
    Ok(settings)
}

fn broken_rule(name: &str, value: &str) -> Option<&'static str> {
    let is_about = |words: &[&str]| words.iter().any(|word| name.contains(word));
    let is_file_or_document = is_about(&["_FILE", "SERVICE_ACCOUNT", "CERTIFICATE"])
        || name.ends_with("APPLICATION_CREDENTIALS");
    let is_url = is_about(&["ENDPOINT", "BASE_URL", "AUTHORITY_HOST"]) && !is_about(&["_USE_"]);
    let is_part_of_host = is_about(&["REGION", "ACCOUNT_NAME"]);
    let is_host_character = |c: u8| c.is_ascii_alphanumeric() || b"-._".contains(&c);
    if is_file_or_document {
        None
    } else if is_url && !is_http_url(value) {
        Some("must be a URL that starts with http:// or https://")
    } else if is_part_of_host && !value.bytes().all(is_host_character) {
        Some("may have only letters, digits and hyphens")
    } else if !value.bytes().all(|c| c.is_ascii_graphic() || c == b' ') {
        Some("has a line break or another character that a request cannot carry")
    } else {
        None
    }
}

fn is_http_url(text: &str) -> bool {
    let has_scheme = text.starts_with("http://") || text.starts_with("https://");
    let is_plain = |c: u8| c.is_ascii_graphic() && !b"\"<>\\^`{|}".contains(&c);
    has_scheme && text.bytes().all(is_plain) && Url::parse(text).is_ok_and(|url| url.has_host())
}

#[cfg(test)]
mod tests {
    use object_store::aws::AmazonS3ConfigKey;

    use super::*;

    fn read(name: &str, value: &str) -> Result<Vec<String>, String> {
        let variables = [(name.to_owned(), value.to_owned())].into_iter();
        let settings = settings_in::<AmazonS3ConfigKey>(variables, "AWS_")?;
        Ok(settings.into_iter().map(|(_, value)| value).collect())
    }

    #[test]
    fn a_value_is_trimmed_or_refused_by_name_and_never_shown() {
        assert_eq!(read("AWS_ACCESS_KEY_ID", "key\n").unwrap(), ["key"]);
        assert_eq!(read("AWS_REGION", "eu-west-1\r").unwrap(), ["eu-west-1"]);
        assert_eq!(read("AWS_SESSION_TOKEN", " ").unwrap(), [""; 0]);
        assert_eq!(read("AWS_PAGER", "less\n-R").unwrap(), [""; 0]);
        for (name, value) in [
            ("AWS_ENDPOINT_URL", "127.0.0.1:9000"),
            ("AWS_ENDPOINT_URL", "localhost:9000"),
            ("AWS_ENDPOINT_URL", "\"http://localhost:9000\""),
            ("AWS_ENDPOINT_URL", "http://local host"),
            ("AWS_REGION", "eu west"),
            ("AWS_SECRET_ACCESS_KEY", "two\nlines"),
        ] {
            let error = read(name, value).unwrap_err();
            assert!(error.contains(name) && !error.contains(value), "{error}");
        }
    }
}
