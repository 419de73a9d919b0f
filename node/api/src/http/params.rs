//! The parameters of a route. Unknown parameters are refused: a mistyped filter would otherwise answer with everything. The routes of the first
//! release ignore them, as the scripts of that time expect.

use std::error::Error;

use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::http::answer::{Refusal, Result};

/// The parameters of a route.
pub(crate) trait Params: DeserializeOwned + JsonSchema + Send + 'static {
    /// What the route takes; follows the reason when they cannot be parsed.
    const HINT: &'static str;
    /// Whether a GET may have them in a JSON body.
    const READS_BODY: bool = true;

    /// What is wrong with parameters that could be parsed.
    fn problem(&self) -> Option<String> {
        None
    }
}

/// The parameters, or the refusal that says what is wrong with them.
pub(crate) fn checked<Q: Params>(read: Result<Q, impl Error>) -> Result<Q> {
    let params = read.map_err(|error| {
        let why = error.source().map_or_else(|| error.to_string(), ToString::to_string);
        Refusal::bad_request(format!("{why}; {}", Q::HINT))
    })?;
    params.problem().map_or(Ok(params), |problem| Err(Refusal::bad_request(problem)))
}

/// What is wrong with the `limit` of a page that may have `max` entries.
pub(crate) fn limit_problem(limit: Option<usize>, max: usize) -> Option<String> {
    let is_out_of_range = limit.is_some_and(|limit| limit == 0 || limit > max);
    is_out_of_range.then(|| format!("limit must be 1 to {max}; use `next` for the next page"))
}

/// No parameters.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NoParams {}

impl Params for NoParams {
    const HINT: &'static str = "this route takes no query parameters";
    const READS_BODY: bool = false;
}

/// Parameters are ignored: scrapers, probes and scripts add their own.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct IgnoredParams {}

impl Params for IgnoredParams {
    const HINT: &'static str = NoParams::HINT;
    const READS_BODY: bool = false;
}
