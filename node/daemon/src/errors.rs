//! Errors that a restart does not fix. The program gives each kind its own exit code.

/// An operator must decide: wrong network or key, damaged or foreign history, a duplicate instance.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Decision(pub String);

/// An error of the command line or the configuration: exit code 2.
pub fn usage(message: impl Into<String>) -> anyhow::Error {
    common::Unusable(message.into()).into()
}

/// An error that an operator must decide about: exit code 3.
pub fn decide(message: impl Into<String>) -> anyhow::Error {
    Decision(message.into()).into()
}
