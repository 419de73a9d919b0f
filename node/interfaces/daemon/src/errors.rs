//! Errors that a restart does not fix. The program gives each kind its own exit code.

use api_client::ErrorCode;

/// An operator must decide: wrong network or key, damaged or foreign history, a duplicate instance.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Decision {
    /// For programs.
    pub code: ErrorCode,
    message: String,
}

/// A failure that has no type of its own, with its code for programs: exit code 1. It may also be a context.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Coded {
    /// For programs.
    pub code: ErrorCode,
    message: String,
}

/// Creates [`Coded`].
pub fn coded(code: ErrorCode, message: impl Into<String>) -> Coded {
    Coded { code, message: message.into() }
}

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
    decide_as(ErrorCode::NeedsDecision, message)
}

/// As [`decide`], with a code that says more.
pub fn decide_as(code: ErrorCode, message: impl Into<String>) -> anyhow::Error {
    Decision { code, message: message.into() }.into()
}
