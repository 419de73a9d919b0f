//! Errors that a restart does not fix. The program gives each kind its own exit code.

/// An operator must decide: wrong network or key, damaged or foreign history, a duplicate instance.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Decision(pub String);

/// An unusable configuration, with a line for each problem: exit code 2. Any other error is printed as one
/// line.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.join(NEXT_PROBLEM))]
pub struct Problems(Vec<String>);

pub(crate) const NEXT_PROBLEM: &str = "\n  ";

/// Creates [`Problems`].
pub(crate) fn problems(lines: impl IntoIterator<Item = String>) -> anyhow::Error {
    Problems(lines.into_iter().map(|line| common::escape::line(&line).into_owned()).collect()).into()
}

/// An error of the command line or the configuration: exit code 2.
pub fn usage(message: impl Into<String>) -> anyhow::Error {
    common::Unusable(message.into()).into()
}

/// An error that an operator must decide about: exit code 3.
pub fn decide(message: impl Into<String>) -> anyhow::Error {
    Decision(message.into()).into()
}
