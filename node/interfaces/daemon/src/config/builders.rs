//! `proposals.builders`: each entry is a table with a URL and its settings. A URL alone is read too, so that
//! `builder_refusals` can say what to write for it.

use common::{SafeUrl, urls};
use config::{Map, Value, ValueKind};
use operator::{AuthData, DirectBuilder};
use serde::Deserialize;
use url::Url;

use super::problem::Fault;
use super::spelling;

/// The beacon API's bounds.
const MAX_URL: usize = 2_048;
const MAX_KEYS: usize = 64;

/// One entry, with values of the right form.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Value")]
pub struct BuilderSection {
    /// The builder and its terms.
    pub builder: DirectBuilder,
    pub(super) url: SafeUrl,
    pub(super) has_auth_data: bool,
    pub(super) has_max_execution_payment: bool,
}

/// Errors quote no value: the URL and `auth_data` may be secrets.
impl TryFrom<Value> for BuilderSection {
    type Error = &'static str;

    fn try_from(entry: Value) -> Result<Self, Self::Error> {
        let mut fields =
            entry.clone().into_table().unwrap_or_else(|_| Map::from([("url".to_owned(), entry)]));
        if fields
            .get("auth_data")
            .is_some_and(|data| !matches!(data.kind, ValueKind::String(_) | ValueKind::Array(_)))
        {
            return Err("auth_data was read as a number: put it in quotes");
        }
        let mut text = |name| {
            fields
                .remove(name)
                .map(Value::into_string)
                .transpose()
                .map_err(|_| "only public_keys takes a list")
        };
        let url = text("url")?.ok_or("url is required")?.trim().to_owned();
        if url.starts_with('{') {
            return Err(
                "a table in a variable must be TOML: put its url, its auth_data and a number of 19 digits or more in quotes",
            );
        }
        if urls::split(&url)?.len() > 1 {
            return Err("url has several URLs: give each builder an entry, or percent-encode , ; and spaces");
        }
        let parsed = Url::parse(&url)
            .ok()
            .filter(|parsed| ["http", "https"].contains(&parsed.scheme()) && url.len() <= MAX_URL);
        let parsed =
            parsed.ok_or("url must start with http:// or https:// and be at most 2048 bytes long")?;
        let parsed = SafeUrl::from(parsed);
        let given_auth_data = text("auth_data")?;
        let has_auth_data = given_auth_data.is_some();
        let auth_data = auth_data(given_auth_data, &url)?;
        let mut number = |name| {
            let number = |text: String| {
                spelling::number(name, &text).ok_or("amounts and factors must be whole numbers")
            };
            text(name)?.map(number).transpose()
        };
        let max_execution_payment = number("max_execution_payment_gwei")?;
        let builder = DirectBuilder {
            max_execution_payment: max_execution_payment.unwrap_or(0),
            min_bid: number("min_bid_gwei")?,
            boost_factor: number("builder_boost_factor")?,
            public_keys: fields.remove("public_keys").map(public_keys).transpose()?.unwrap_or_default(),
            name: parsed.to_string(),
            url,
            auth_data,
        };
        if fields.is_empty() {
            Ok(Self {
                builder,
                url: parsed,
                has_auth_data,
                has_max_execution_payment: max_execution_payment.is_some(),
            })
        } else {
            Err(
                "unknown key: expected url, auth_data, public_keys, max_execution_payment_gwei, min_bid_gwei or builder_boost_factor",
            )
        }
    }
}

/// Parses `auth_data`. The default is the lower-case host, as builders and other clients expect
/// (builder-specs).
fn auth_data(given: Option<String>, text: &str) -> Result<AuthData, &'static str> {
    let bytes = match given {
        Some(given) => hex::decode(given.trim().trim_start_matches("0x")).ok(),
        None if text.is_ascii() => duty::sign_only::default_auth_data(text),
        None => return Err("url is not ASCII: write its host in punycode, and percent-encode the rest"),
    };
    let data = bytes.filter(|bytes| !bytes.is_empty()).and_then(|bytes| AuthData::new(bytes).ok());
    data.ok_or("auth_data must be 1 to 4096 bytes in hex")
}

fn public_keys(given: Value) -> Result<Vec<types::PublicKeyBytes>, &'static str> {
    let given = given.clone().into_array().unwrap_or_else(|_| vec![given]);
    let keys: Option<Vec<_>> =
        given.into_iter().map(|key| key.into_string().ok()?.trim().parse().ok()).collect();
    keys.filter(|keys| keys.len() <= MAX_KEYS)
        .ok_or("public_keys must list at most 64 keys, each 0x and 96 hex digits")
}

/// Returns the display text and parsed list.
pub(super) fn read(value: &Value) -> Result<(String, ValueKind), Fault> {
    let entries = value.clone().into_array().unwrap_or_else(|_| vec![value.clone()]);
    let apart = |entry: Value| {
        let ValueKind::String(text) = &entry.kind else { return vec![entry] };
        urls::split_if_list(text).into_iter().map(Value::from).collect()
    };
    let entries: Vec<Value> = entries.into_iter().flat_map(apart).collect();
    if entries.len() > DirectBuilder::MOST {
        return Err(Fault::TooMany { given: entries.len(), limit: DirectBuilder::MOST });
    }
    let mut names = Vec::new();
    for (position, entry) in entries.iter().enumerate() {
        let BuilderSection { builder, .. } =
            entry.clone().try_into().map_err(|why| Fault::Source { position, why })?;
        names.push(builder.name);
    }
    Ok((names.join(", "), ValueKind::Array(entries)))
}
