//! The effective values after merging the layers: known keys only, type-checked, each with its source.

use std::net::IpAddr;
use std::path::Path;

use api_client::checkpoints;
use common::credentials;
use common::redact::HIDDEN;
use common::urls;
use config::{Value, ValueKind};
use network::{Host, TrustedPeer};
use schemars::JsonSchema;
use serde::Serialize;
use strsim::levenshtein;
use url::Url;

use super::keys::{KEYS, Key, Kind};
use super::layers::Purpose;
use super::observer::Observed;
use super::paths::{read_path, with_home};
use super::problem::{Fault, Problem, port_hint, record_hint, url_hint};
use super::renamed::Renamed;
use super::signer::WITHOUT_KEY_FILE;
use super::source::{Layer, Source};
use super::{go_node, spelling};

/// A setting, for display.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Row {
    /// The key.
    pub key: &'static str,
    /// The value as text; URLs without passwords and paths, which may be access tokens.
    pub value: String,
    /// `default`, the configuration file, the variable, or the flag.
    #[schemars(with = "String")]
    pub source: Source,
}

impl Row {
    /// Whether a flag or variable set it.
    pub(crate) fn overrides_file(&self) -> bool {
        self.source.layer > Layer::File
    }
}

/// Values by key.
type Values = Vec<(String, Value)>;

/// Validates each value on its own, and resolves paths that are relative to the file. Returns the rows to
/// display, and the values to deserialize. To locate a node, no key is required.
///
/// # Errors
/// Every problem.
pub(super) fn check(
    merged: Value,
    base: &Path,
    purpose: Purpose,
) -> Result<(Vec<Row>, Values), Vec<Problem>> {
    let mut leaves = Vec::new();
    flatten(String::new(), merged, &mut leaves);
    leaves.sort_by(|a, b| a.0.cmp(&b.0));
    keep_higher_layer(&mut leaves, "network.name", "network.file");
    if purpose != Purpose::Run {
        // A backup, or the file of a node that has not been upgraded yet, must still lead to the node's data.
        leaves.retain(|(path, _)| Renamed::find(path).is_none());
    }
    let (mut rows, mut values, mut problems) = (Vec::new(), Vec::new(), Vec::new());
    for (path, value) in leaves.iter().filter(|(path, _)| Key::find(path).is_none()) {
        let advice = what_to_write(path, value);
        problems.push(Problem::UnknownKey { path: path.clone(), source_name: source(value), advice });
    }
    let observes = |(path, value): &(String, Value)| {
        let is_empty =
            Key::find(path).is_some_and(|key| items(key.kind, value).is_ok_and(|all| all.is_empty()));
        path.starts_with("observer.") && !is_empty
    };
    let has_no_key = leaves.iter().any(|leaf| observes(leaf) || WITHOUT_KEY_FILE.contains(&leaf.0.as_str()));
    for key in KEYS {
        let is_required = key.required && purpose != Purpose::Locate;
        let Some((_, value)) = leaves.iter().find(|(path, _)| path == key.path) else {
            let is_needed = is_required && !(has_no_key && key.path == "operator.key_file");
            problems.extend(is_needed.then_some(Problem::Missing(key)));
            if key.required && key.kind.is_list() {
                values.push((key.path.to_owned(), Value::new(None, ValueKind::Array(Vec::new()))));
            }
            continue;
        };
        match read(key, value, base) {
            Ok((shown, _)) if is_required && shown.is_empty() => problems.push(Problem::Missing(key)),
            Ok((shown, kind)) => {
                // This key is read first, so later files can be found among that node's credentials.
                if key.path == "data_dir" {
                    credentials::recall(Path::new(&shown));
                }
                rows.push(Row { key: key.path, value: shown, source: source(value).into() });
                values.push((key.path.to_owned(), Value::new(None, kind)));
            }
            Err(fault) => problems.push(Problem::Value { key: key.path, source_name: source(value), fault }),
        }
    }
    if problems.is_empty() { Ok((rows, values)) } else { Err(problems) }
}

fn layer(value: &Value) -> Layer {
    Source::from(source(value)).layer
}

/// Of two mutually exclusive keys, keeps the one from the higher layer, or both if the layer is the same.
fn keep_higher_layer(leaves: &mut Values, a: &str, b: &str) {
    let layer_of = |key: &str| leaves.iter().find(|(path, _)| path == key).map(|(_, value)| layer(value));
    let (Some(first), Some(second)) = (layer_of(a), layer_of(b)) else { return };
    let lower = match first.cmp(&second) {
        std::cmp::Ordering::Less => a,
        std::cmp::Ordering::Greater => b,
        std::cmp::Ordering::Equal => return,
    };
    leaves.retain(|(path, _)| path != lower);
}

fn source(value: &Value) -> String {
    value.origin().unwrap_or("default").to_owned()
}

/// Lists and everything that is no table are leaves.
fn flatten(path: String, value: Value, out: &mut Values) {
    let origin = value.origin().map(str::to_owned);
    let ValueKind::Table(table) = value.kind else {
        out.push((path, Value::new(origin.as_ref(), value.kind)));
        return;
    };
    for (name, inner) in table {
        let path = if path.is_empty() { name } else { format!("{path}.{name}") };
        flatten(path, inner, out);
    }
}

/// Returns a value's display text and parsed form.
fn read(key: &Key, value: &Value, base: &Path) -> Result<(String, ValueKind), Fault> {
    let items = || items(key.kind, value);
    match key.kind {
        Kind::Urls(schemes) => read_list(&items()?, |position, item| {
            let address = urls::with_scheme(item);
            let shown = show_url(&address, schemes).ok_or_else(|| Fault::Url {
                position,
                schemes,
                hint: url_hint(&address),
            })?;
            Ok((shown, address))
        }),
        Kind::Sources => read_list(&items()?, |position, item| {
            let source = item.parse().map_err(|why| Fault::Source { position, why })?;
            if !matches!(source, checkpoints::Source::File(_)) {
                return Ok((source.to_string(), item.trim().to_owned()));
            }
            let base = if layer(value) <= Layer::File { base } else { Path::new("") };
            let path = base.join(with_home(item.trim())).display().to_string();
            Ok((path.clone(), path))
        }),
        Kind::Observed(kind) => read_list(&items()?, |_, item| match kind.check(item) {
            Ok(()) => Ok((item.to_owned(), item.to_owned())),
            Err(why) => Err(Fault::Entry { text: item.to_owned(), why }),
        }),
        Kind::Builders => super::builders::read(value),
        Kind::OwnerRules => super::owners::read(value),
        Kind::Hosts => read_list(&items()?, |position, item| {
            let name = item.trim().trim_end_matches('.');
            let fits = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
            if !name.is_empty() && name.chars().all(fits) {
                Ok((name.to_owned(), name.to_owned()))
            } else {
                Err(Fault::Host { position })
            }
        }),
        Kind::Records => read_list(&items()?, |position, item| {
            let record = item.trim().to_owned();
            if record.starts_with("enr:") {
                Ok((record.clone(), record))
            } else {
                Err(Fault::Record { position, hint: record_hint(&record) })
            }
        }),
        Kind::Peers => read_list(&items()?, |position, item| match item.parse::<TrustedPeer>() {
            Ok(peer) => Ok((peer.to_string(), peer.to_string())),
            Err(why) => Err(Fault::Peer { position, why }),
        }),
        Kind::Text | Kind::Word(_) | Kind::Path | Kind::Number(..) | Kind::Ip | Kind::Host => {
            let text = read_scalar(key, value, base)?;
            // These are printed in the table of settings and in errors.
            let takes_no_url = key.kind == Kind::Path
                || matches!(key.path, "network.name" | "log.level" | "checkpoint.digest");
            if takes_no_url && text.contains("://") {
                return Err(Fault::MisplacedUrl);
            }
            let shown = match key.path {
                "signer.web3signer_url" => {
                    show_url(&text, &["http", "https"]).unwrap_or_else(|| HIDDEN.to_owned())
                }
                _ => text.clone(),
            };
            Ok((shown, ValueKind::String(text)))
        }
    }
}

fn read_scalar(key: &Key, value: &Value, base: &Path) -> Result<String, Fault> {
    let text = value.clone().into_string().map_err(|_| Fault::NotSingle)?;
    if key.path.ends_with("file")
        && let Some(path) = credentials::resolve(Path::new(&text))
    {
        return Ok(path.display().to_string());
    }
    match key.kind {
        // TOML reads `0xCAFE` as 51966, and `1.10` as 1.1.
        Kind::Text
            if key.path == "proposals.graffiti"
                && matches!(value.kind, ValueKind::I64(_) | ValueKind::Float(_)) =>
        {
            Err(Fault::Unquoted)
        }
        Kind::Text if key.path == "log.level" => Ok(spelling::log_level(&text).to_owned()),
        Kind::Text if key.path == "signer.web3signer_url" => Ok(urls::with_scheme(&text)),
        Kind::Text
        | Kind::Urls(_)
        | Kind::Sources
        | Kind::Records
        | Kind::Peers
        | Kind::Hosts
        | Kind::Observed(_)
        | Kind::Builders
        | Kind::OwnerRules => Ok(text),
        Kind::Word(words) => {
            // The key's own words win over other programs' aliases.
            let spellings = [text.trim().to_lowercase(), spelling::word(&text)];
            spellings
                .into_iter()
                .find(|word| words.contains(&word.as_str()))
                .ok_or(Fault::Word { text, words })
        }
        Kind::Path => read_path(&text, if layer(value) <= Layer::File { base } else { Path::new("") }),
        Kind::Number(low, high) => match spelling::number(key.path, &text) {
            Some(number) if (low..=high).contains(&number) => Ok(number.to_string()),
            Some(_) | None => Err(Fault::Number { text, low, high }),
        },
        Kind::Ip if text.trim().eq_ignore_ascii_case("localhost") => {
            Ok(if key.path == "p2p.listen_ipv6" { "::1" } else { "127.0.0.1" }.to_owned())
        }
        Kind::Ip => match text.trim().trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>() {
            Ok(IpAddr::V4(_)) if key.path == "p2p.listen_ipv6" => Err(Fault::NotIpv6),
            Ok(address) => Ok(address.to_string()),
            Err(_) => Err(Fault::Ip { hint: port_hint(key, &text), text }),
        },
        Kind::Host => match text.parse::<Host>() {
            Ok(host) => Ok(host.to_string()),
            Err(why) => Err(Fault::Address { text, why }),
        },
    }
}

/// Returns a list's items. A single string is accepted too, and any string may hold several items, as in the
/// Go node.
fn items(kind: Kind, value: &Value) -> Result<Vec<String>, Fault> {
    let given = value.clone().into_array().unwrap_or_else(|_| vec![value.clone()]);
    let texts: Result<Vec<_>, _> = given.into_iter().map(Value::into_string).collect();
    let mut items = Vec::new();
    for text in texts.map_err(|_| Fault::NotAList)? {
        items.extend(parts(kind, &text)?.into_iter().map(str::to_owned));
    }
    Ok(items)
}

fn parts(kind: Kind, text: &str) -> Result<Vec<&str>, Fault> {
    let separators: &[char] = match kind {
        Kind::Urls(_) => return urls::split(text).map_err(Fault::Urls),
        // File names may hold any character.
        Kind::Sources if text.contains("://") => return urls::split(text).map_err(Fault::Urls),
        Kind::Observed(Observed::Clusters | Observed::Committees) => &[';', '\n'],
        Kind::Records | Kind::Peers | Kind::Hosts | Kind::Observed(_) => &[';', ',', ' ', '\t', '\n'],
        Kind::Sources
        | Kind::Text
        | Kind::Word(_)
        | Kind::Path
        | Kind::Number(..)
        | Kind::Ip
        | Kind::Host
        | Kind::Builders
        | Kind::OwnerRules => &[],
    };
    Ok(text.split(separators).filter(|item| !item.trim().is_empty()).collect())
}

/// Parses a list into display text and values.
fn read_list(
    items: &[String],
    read: impl Fn(usize, &str) -> Result<(String, String), Fault>,
) -> Result<(String, ValueKind), Fault> {
    let read = items.iter().enumerate().map(|(position, item)| read(position, item));
    let (shown, used): (Vec<_>, Vec<_>) = read.collect::<Result<Vec<_>, _>>()?.into_iter().unzip();
    let list = used.into_iter().map(|item| Value::new(None, ValueKind::String(item))).collect();
    Ok((shown.join(", "), ValueKind::Array(list)))
}

/// Formats scheme, host and port; the rest may be an access token. `None` if no URL with one of `schemes`.
fn show_url(text: &str, schemes: &[&str]) -> Option<String> {
    let url = Url::parse(text).ok()?;
    url.host_str().filter(|host| !host.is_empty() && schemes.contains(&url.scheme()))?;
    let rest = if matches!(url.path(), "" | "/") && url.query().is_none() { "" } else { "/..." };
    Some(format!("{}{rest}", common::SafeUrl::from(url)))
}

/// What to write in place of an unknown setting, if that can be told.
fn what_to_write(path: &str, value: &Value) -> Option<String> {
    let suggest = |key: &str| format!("did you mean {key}?");
    let Some(renamed) = Renamed::find(path) else { return nearest_key(path).map(suggest) };
    let line = if layer(value) == Layer::Environment {
        renamed.advice_for_variable(value)
    } else {
        renamed.advice_for_file(value)
    };
    Some(line.unwrap_or_else(|| suggest(renamed.path)))
}

/// The key that was probably meant.
fn nearest_key(path: &str) -> Option<&'static str> {
    let key = KEYS.iter().min_by_key(|key| levenshtein(path, key.path))?;
    // A line that is added at the end of the file lands in its last section.
    let mut namesakes = KEYS.iter().filter(|key| key.path.rsplit('.').next() == path.rsplit('.').next());
    let misplaced = namesakes.next().filter(|_| namesakes.next().is_none()).map(|key| key.path);
    go_node::key_named(path).or_else(|| (levenshtein(path, key.path) <= 3).then_some(key.path)).or(misplaced)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_in_addresses_are_not_shown() {
        let shown = show_url("https://user:secret@node.example/token?key=1", &["http", "https"]).unwrap();
        assert_eq!(shown, "https://node.example/...");
        assert_eq!(show_url("http://127.0.0.1:5052", &["http"]).unwrap(), "http://127.0.0.1:5052");
        assert_eq!(show_url("ftp://user:secret@host", &["http"]), None);
    }
}
