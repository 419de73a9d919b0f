//! What a route is asked. Unknown parameters are refused: a mistyped filter would otherwise answer with everything.

use std::error::Error;

use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::http::answer::Refusal;

/// The parameters of a route.
pub(crate) trait Question: DeserializeOwned + JsonSchema + Send + 'static {
    /// What the route takes; follows the reason when a question cannot be read.
    const HINT: &'static str;

    /// What is wrong with a question that could be read.
    fn problem(&self) -> Option<String> {
        None
    }
}

/// The question, or the refusal that says what is wrong with it.
pub(crate) fn checked<Q: Question>(read: Result<Q, impl Error>) -> Result<Q, Refusal> {
    let question = read.map_err(|error| {
        let why = error.source().map_or_else(|| error.to_string(), ToString::to_string);
        Refusal::bad_request(format!("{why}; {}", Q::HINT))
    })?;
    question.problem().map_or(Ok(question), |problem| Err(Refusal::bad_request(problem)))
}

/// No parameters.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Nothing {}

impl Question for Nothing {
    const HINT: &'static str = "this route takes no query parameters";
}

/// Parameters are ignored: scrapers and probes add their own.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct Anything {}

impl Question for Anything {
    const HINT: &'static str = Nothing::HINT;
}
