//! Which credentials may sign requests (`BKT-6`).

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Credentials {
    Anonymous,
    /// Those in environment variables, if any.
    Environment,
    /// Also the role of the machine or container.
    Instance,
}
