//! The errors after which starting again does not help. The program gives each kind its exit code.

/// An operator must choose: wrong network, wrong key, damaged or foreign history, a second live copy.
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
