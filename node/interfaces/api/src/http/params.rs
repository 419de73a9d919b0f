//! Route parameters. Unknown ones are rejected, or a mistyped filter would match everything.

use std::error::Error;

use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::http::answer::{Refusal, Result};

/// The parameters of a route.
pub(crate) trait Params: DeserializeOwned + JsonSchema + Send + 'static {
    /// Usage hint, appended to the error if parameters cannot be parsed.
    const HINT: &'static str;
    /// Whether a GET may send them in a JSON body.
    const READS_BODY: bool = true;

    /// Validates parsed parameters; returns the error.
    fn problem(&self) -> Option<String> {
        None
    }
}

/// Validates parsed parameters; any error becomes a 400 response.
pub(crate) fn checked<Q: Params>(read: Result<Q, impl Error>) -> Result<Q> {
    let params = read.map_err(|error| {
        let why = error.source().map_or_else(|| error.to_string(), ToString::to_string);
        Refusal::bad_request(format!("{why}; {}", Q::HINT))
    })?;
    params.problem().map_or(Ok(params), |problem| Err(Refusal::bad_request(problem)))
}

/// Returns an error message unless `limit` is absent or in `1..=max`.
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

/// Parameters are ignored: scrapers and probes add their own.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct IgnoredParams {}

impl Params for IgnoredParams {
    const HINT: &'static str = NoParams::HINT;
    const READS_BODY: bool = false;
}
