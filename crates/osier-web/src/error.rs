//! Failures as JavaScript's errors, each with a `code`.

use js_sys::Reflect;
use osier::ErrorKind;

/// The request or the settings make no sense.
pub(crate) fn invalid(message: &str) -> js_sys::Error {
    with_code("invalid", message)
}

pub(crate) fn failed(message: &str) -> js_sys::Error {
    with_code("failed", message)
}

/// `is_full` is whether the file's last write has exceeded the quota. The node only knows that it has
/// failed.
pub(crate) fn of_node(error: &osier::Error, is_full: bool) -> js_sys::Error {
    let code = match error.kind() {
        ErrorKind::DiskFull => "quota",
        _ if is_full => "quota",
        ErrorKind::Damaged => "corrupt",
        ErrorKind::InvalidInput => "invalid",
        _ => "failed",
    };
    with_code(code, &error.to_string())
}

fn with_code(code: &str, message: &str) -> js_sys::Error {
    let error = js_sys::Error::new(message);
    // Setting a property of a new object cannot fail.
    let _ = Reflect::set(&error, &"code".into(), &code.into());
    error
}
