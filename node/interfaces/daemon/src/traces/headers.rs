//! Parses `traces.headers_file`, in the forms in which providers hand out credentials.

use common::urls;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

use crate::api_access::is_placeholder;
use crate::config::spelling::{uncommented, unquoted};

/// Lines of `Name: value`, or of OpenTelemetry's `name=value,name=value`, with or without its variable in
/// front.
///
/// # Errors
/// The number of a line, whose text may be a secret.
pub fn parse_headers(text: &str) -> Result<HeaderMap, usize> {
    let lines =
        (1..).zip(text.lines().map(str::trim)).filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    let lines = lines.map(|(number, line)| parse_line(line).ok_or(number));
    Ok(lines.collect::<Result<Vec<_>, usize>>()?.into_iter().flatten().collect())
}

fn parse_line(line: &str) -> Option<Vec<(HeaderName, HeaderValue)>> {
    let line = unquoted(uncommented(line).trim_start_matches("export "));
    let (name, value) = line.split_once([':', '='])?;
    match name.trim().to_uppercase().replace('.', "_").as_str() {
        "OTEL_EXPORTER_OTLP_HEADERS" | "OTEL_EXPORTER_OTLP_TRACES_HEADERS" => parse_list(unquoted(value)),
        // Skip other `OTEL_` variables: not headers.
        other if other.starts_with("OTEL_") => Some(Vec::new()),
        _ => parse_list(line).or_else(|| Some(vec![header(name, value)?])),
    }
}

/// Values are percent-encoded.
fn parse_list(list: &str) -> Option<Vec<(HeaderName, HeaderValue)>> {
    let pair = |pair: &str| {
        let (name, value) = pair.split_once('=')?;
        header(name, urls::decoded(value).as_deref().unwrap_or(value))
    };
    list.split_terminator(',').map(pair).collect()
}

fn header(name: &str, value: &str) -> Option<(HeaderName, HeaderValue)> {
    let mut value = HeaderValue::from_str(unquoted(value)).ok()?;
    value.set_sensitive(true);
    Some((HeaderName::from_bytes(unquoted(name).as_bytes()).ok()?, value))
}

/// The name of a header whose value, such as `Bearer <TOKEN>`, has not been filled in.
pub(super) fn unfilled(headers: &HeaderMap) -> Option<&HeaderName> {
    let is_unfilled = |text: &str| {
        is_placeholder(text) || text.split_once(' ').is_some_and(|(_, secret)| is_placeholder(secret.trim()))
    };
    headers.iter().find(|(_, value)| value.to_str().is_ok_and(is_unfilled)).map(|(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_that_was_not_filled_in_is_found() {
        for (value, is_unfilled) in [("Bearer <TOKEN>", true), ("${KEY}", true), ("Basic dT+w==", false)] {
            let headers = parse_headers(&format!("Authorization: {value}")).unwrap();
            assert_eq!(unfilled(&headers).is_some(), is_unfilled, "{value}");
        }
    }

    #[test]
    fn headers_are_read_as_providers_hand_them_out() {
        let clean = parse_headers("Authorization: Basic dT+w==\nX-Scope: a,b").unwrap();
        for text in [
            "Authorization=Basic%20dT+w==,X-Scope=a%2Cb",
            "export OTEL_SERVICE_NAME=x\nexport OTEL_EXPORTER_OTLP_HEADERS=\"Authorization=Basic%20dT+w==, X-Scope=a%2Cb\"",
            "OTEL_EXPORTER_OTLP_TRACES_HEADERS: 'Authorization=Basic dT+w=='\nX-Scope=a,b",
            "  \"Authorization\": \"Basic dT+w==\" # ours\n'X-Scope: a,b'",
        ] {
            assert_eq!(parse_headers(text).as_ref(), Ok(&clean), "{text}");
        }
        assert_eq!(parse_headers("Key: a%20b,c=d").unwrap()["key"], "a%20b,c=d");
    }
}
