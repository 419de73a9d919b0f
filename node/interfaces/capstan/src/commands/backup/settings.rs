//! Files of settings without their secrets. Each secret gives way to a placeholder that keeps the file valid,
//! so that a restore can read it and say what to put back. Comments go too: people keep old addresses and
//! passwords there. All else stays as typed, on its line.

use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};

use common::{SafeUrl, redact, urls};
use daemon::config::PUT_BACK;
use schemars::JsonSchema;
use serde::Serialize;
use toml::Spanned;
use toml::de::{DeTable, DeValue};
use url::Url;

/// The last part of each name whose value holds addresses, which may lack their scheme.
const ADDRESS_KEYS: [&str; 8] =
    ["url", "urls", "history_urls", "etcd_urls", "web3signer_url", "sources", "builders", "address"];
/// No settings, but people try them.
const SECRET_KEYS: [&str; 3] = ["secret", "token", "password"];
/// Paths that hold no access key.
const USUAL_PATHS: [&str; 3] = ["", "/", "/ws"];

/// A secret in a file of settings, by its place.
#[derive(Debug, Serialize, JsonSchema)]
pub(super) struct Secret {
    file: PathBuf,
    line: usize,
    setting: String,
    what: String,
}

impl fmt::Display for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, line {}: {}: {}", self.file.display(), self.line, self.setting, self.what)
    }
}

/// A file of settings as a backup holds it.
pub(super) struct Redacted {
    pub text: String,
    pub secrets: Vec<Secret>,
    pub had_comments: bool,
}

/// A string in the file.
struct Text {
    setting: String,
    value: String,
    span: Range<usize>,
}

/// Takes secrets and comments out of `text`, the content of `file`. `None` if it is no TOML: then its secrets
/// cannot be found.
pub(super) fn redact(file: &Path, text: &str) -> Option<Redacted> {
    let mut redacted = Redacted { text: String::new(), secrets: Vec::new(), had_comments: false };
    let mut done = 0;
    for one in strings(text)? {
        redacted.push_without_comments(text.get(done..one.span.start)?);
        done = one.span.end;
        // Numbered, since a list refuses equal entries.
        let placeholder = format!("{PUT_BACK}-{}", redacted.secrets.len().saturating_add(1));
        match one.without_secrets(&placeholder) {
            Some((value, what)) => {
                redacted.text.push_str(&toml::Value::String(value).to_string());
                redacted.secrets.push(one.secret(file, text, what));
            }
            None => redacted.text.push_str(text.get(one.span)?),
        }
    }
    redacted.push_without_comments(text.get(done..)?);
    Some(redacted)
}

/// The secrets that `text`, the content of `file`, still has placeholders for.
pub(super) fn to_put_back(file: &Path, text: &str) -> Vec<Secret> {
    let in_hex = hex::encode(PUT_BACK);
    let strings = strings(text).unwrap_or_default();
    let open = strings.iter().filter(|one| one.value.contains(PUT_BACK) || one.value.contains(&in_hex));
    open.filter_map(|one| Some(one.secret(file, text, one.without_secrets(PUT_BACK)?.1))).collect()
}

impl Redacted {
    /// `between` holds no string value, so each `#` begins a comment.
    fn push_without_comments(&mut self, between: &str) {
        for line in between.split_inclusive('\n') {
            let Some((before, comment)) = line.split_once('#') else {
                self.text.push_str(line);
                continue;
            };
            self.had_comments = true;
            self.text.push_str(before.trim_end());
            self.text.push_str(comment.trim_start_matches(|letter| !matches!(letter, '\r' | '\n')));
        }
    }
}

impl Text {
    fn secret(&self, file: &Path, text: &str, what: String) -> Secret {
        let line = text.get(..self.span.start).unwrap_or_default().split('\n').count();
        Secret { file: file.to_owned(), line, setting: self.setting.clone(), what }
    }

    /// The value with `placeholder` for its secrets, and what they are; `None` if it has none.
    fn without_secrets(&self, placeholder: &str) -> Option<(String, String)> {
        let key = self.setting.rsplit('.').next()?;
        if key == "auth_data" {
            return Some((format!("0x{}", hex::encode(placeholder)), "its value".to_owned()));
        }
        if SECRET_KEYS.contains(&key) {
            return Some((placeholder.to_owned(), "its value".to_owned()));
        }
        let has_url = redact::may_hold_url(&self.value);
        let is_file = key == "sources" && !has_url;
        // Graffiti is public, and has no room for a placeholder.
        let has_address = ADDRESS_KEYS.contains(&key) || (self.value.contains("://") && key != "graffiti");
        if is_file || !has_address {
            return None;
        }
        let mut addresses = Vec::new();
        let mut secrets = Vec::new();
        for (position, address) in urls::split_if_list(&self.value).into_iter().enumerate() {
            let numbered =
                if position == 0 { placeholder.to_owned() } else { format!("{placeholder}-{position}") };
            match address_without_secrets(address, &numbered) {
                Some((address, what)) => {
                    addresses.push(address);
                    secrets.push(what);
                }
                None => addresses.push(address.to_owned()),
            }
        }
        (!secrets.is_empty()).then(|| (addresses.join(","), secrets.join("; ")))
    }
}

/// As [`Text::without_secrets`], for one address.
fn address_without_secrets(address: &str, placeholder: &str) -> Option<(String, String)> {
    let address = urls::with_scheme(address);
    // A password with a slash parses as host, port and path.
    let is_clear = |url: &Url| url.has_host() && !url[url::Position::BeforePath..].contains('@');
    let Some(url) = Url::parse(&address).ok().filter(is_clear) else {
        let whole = (format!("https://{placeholder}.invalid/{placeholder}"), "the whole URL".to_owned());
        return address.contains(['/', '?', '@']).then_some(whole);
    };
    let mut bare = url.clone();
    let mut parts = Vec::new();
    if !url.username().is_empty() || url.password().is_some() {
        let _has_host = bare.set_password(None).and(bare.set_username(placeholder));
        parts.push("login");
    }
    if !USUAL_PATHS.contains(&url.path()) {
        // A final slash tells a node from a file among the sources of checkpoints.
        let end = if url.path().ends_with('/') { "/" } else { "" };
        bare.set_path(&format!("{placeholder}{end}"));
        parts.push("path");
    }
    if url.query().is_some() {
        bare.set_query(Some(placeholder));
        parts.push("query");
    }
    if url.fragment().is_some() {
        bare.set_fragment(Some(placeholder));
        parts.push("fragment");
    }
    let what = format!("the {} of {}", parts.join(" and "), SafeUrl::from(url));
    (!parts.is_empty()).then(|| (bare.into(), what))
}

/// Every string value of a TOML file, in the file's order.
fn strings(text: &str) -> Option<Vec<Text>> {
    let mut found = Vec::new();
    for (name, value) in DeTable::parse(text).ok()?.get_ref() {
        collect(name.get_ref(), value, &mut found);
    }
    found.sort_by_key(|one| one.span.start);
    Some(found)
}

fn collect(setting: &str, value: &Spanned<DeValue<'_>>, found: &mut Vec<Text>) {
    match value.get_ref() {
        DeValue::String(text) => {
            found.push(Text { setting: setting.to_owned(), value: text.to_string(), span: value.span() });
        }
        DeValue::Array(items) => items.iter().for_each(|item| collect(setting, item, found)),
        DeValue::Table(table) => {
            for (name, value) in table {
                collect(&format!("{setting}.{}", name.get_ref()), value, found);
            }
        }
        DeValue::Integer(_) | DeValue::Float(_) | DeValue::Boolean(_) | DeValue::Datetime(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_and_comments_go_and_all_else_stays_as_typed() {
        for (line, expected) in [
            ("urls = ['ws://a:1/ws', 'b:2'] # hunter2\r\n", "urls = ['ws://a:1/ws', 'b:2']\r\n"),
            ("graffiti = 'no #1'\n# hunter2\nport = 0x10", "graffiti = 'no #1'\n\nport = 0x10"),
            ("graffiti = 'https://a/me'", "graffiti = 'https://a/me'"),
            ("secret = 'hunter2'", "secret = \"PUT-BACK-1\""),
            ("url = 'a.example/hunter2'", "url = \"https://PUT-BACK-1.invalid/PUT-BACK-1\""),
            ("sources = ['https://a/hunter2/']", "sources = [\"https://a/PUT-BACK-1/\"]"),
            ("sources = ['old/hoodi.checkpoint']", "sources = ['old/hoodi.checkpoint']"),
            (
                "urls = 'me:hunter2@a:1;b:2/hunter2'",
                "urls = \"http://PUT-BACK-1@a:1/,http://b:2/PUT-BACK-1-1\"",
            ),
            ("url = 'https://a/b,hunter2'", "url = \"https://a/PUT-BACK-1\""),
            ("url = 'https://a?hunter2#hunter2'", "url = \"https://a/?PUT-BACK-1#PUT-BACK-1\""),
            ("url = 'http://me:12/hunter2@a'", "url = \"https://PUT-BACK-1.invalid/PUT-BACK-1\""),
            ("url = \"https://a/\\u0068unter2\"", "url = \"https://a/PUT-BACK-1\""),
            ("a = [{ auth_data = '0x11' }]", "a = [{ auth_data = \"0x5055542d4241434b2d31\" }]"),
        ] {
            let redacted = redact(Path::new("file"), line).unwrap();
            assert_eq!(redacted.text, expected);
            assert_eq!(to_put_back(Path::new("file"), expected).len(), redacted.secrets.len(), "{line}");
        }
        assert!(redact(Path::new("file"), "url = 'https://a/hunter2").is_none());
    }
}
