//! Parameters in the JSON body of a GET. ssv 2.3 reads them there, and Commit-Boost sends them so.

use serde_json::{Map, Value};

use crate::http::answer::{Refusal, Result};
use crate::http::params::{Params, checked};

/// Parses query and JSON body together, treating the body's fields as query parameters.
pub(crate) fn with_query<Q: Params>(query: &str, body: &[u8]) -> Result<Q> {
    let unusable =
        || Refusal::bad_request(format!("the body must be a JSON object of parameters; {}", Q::HINT));
    let fields: Map<String, Value> = serde_json::from_slice(body).map_err(|_| unusable())?;
    // Go writes null for a list that was never filled, and takes names in any letter case.
    let given = fields.iter().filter(|(_, value)| !value.is_null());
    let pairs: Option<Vec<_>> =
        given.map(|(name, value)| Some((name.to_lowercase(), as_text(value)?))).collect();
    let more = serde_urlencoded::to_string(pairs.ok_or_else(unusable)?).map_err(|_| unusable())?;
    checked(serde_urlencoded::from_str(&format!("{query}&{more}")))
}

/// Joins values with commas, and nested lists with spaces.
fn as_text(value: &Value) -> Option<String> {
    match value {
        Value::Array(items) => {
            // An empty entry must not be taken for no filter.
            let texts = items.iter().map(|item| as_text(item).filter(|text| !text.is_empty()));
            let separator = if items.iter().any(Value::is_array) { " " } else { "," };
            Some(texts.collect::<Option<Vec<_>>>()?.join(separator))
        }
        Value::String(text) => {
            Some(parse_hex_id(text).map_or_else(|| text.clone(), |number| number.to_string()))
        }
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        Value::Null | Value::Object(_) => None,
    }
}

/// Some versions of Commit-Boost write an operator's id in hex. Keys and addresses are longer.
fn parse_hex_id(text: &str) -> Option<u64> {
    u64::from_str_radix(text.strip_prefix("0x").filter(|digits| digits.len() <= 16)?, 16).ok()
}
