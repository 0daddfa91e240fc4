//! The source of randomness.

use osier_core::NodeSecret;

use crate::error::NodeError;

/// Random bytes from the operating system.
///
/// # Errors
/// If none are available, which happens only early in boot.
pub fn random_bytes<const N: usize>() -> Result<[u8; N], NodeError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| NodeError::Randomness(error.to_string()))?;
    Ok(bytes)
}

pub fn new_secret() -> Result<NodeSecret, NodeError> {
    Ok(NodeSecret::from_bytes(&random_bytes()?))
}
