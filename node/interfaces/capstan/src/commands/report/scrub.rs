//! Final redaction pass: parts are built without secrets, but older records and nodes may quote a server's
//! message verbatim. Personal details get their labels here too.

use std::collections::HashSet;

use common::Secrets;

use crate::commands::pseudonyms::Pseudonyms;

/// Max strings cached as free of secrets; others are searched each time. A ledger repeats the same keys and
/// words.
const MAX_REMEMBERED: usize = 100_000;

pub(super) struct Scrubber {
    secrets: Secrets,
    names: Pseudonyms,
    harmless: HashSet<String>,
}

impl Scrubber {
    pub(super) fn new(secrets: Secrets, names: Pseudonyms) -> Self {
        Self { secrets, names, harmless: HashSet::new() }
    }

    /// For adding names.
    pub(super) fn names(&mut self) -> &mut Pseudonyms {
        self.harmless.clear();
        &mut self.names
    }

    pub(super) fn text(&mut self, text: &str) -> String {
        self.names.hide(&with_bare_urls(&self.secrets.hide(text)))
    }

    /// Redacts string values only, so the JSON stays valid and keeps its keys and numbers whatever the
    /// password is.
    pub(super) fn json(&mut self, json: &str) -> anyhow::Result<String> {
        let (mut shown, mut rest) = (String::with_capacity(json.len()), json);
        while let Some(start) = rest.find('"') {
            let (before, from) = rest.split_at(start);
            let mut strings = serde_json::Deserializer::from_str(from).into_iter::<String>();
            let text = strings.next().transpose()?.unwrap_or_default();
            let (literal, after) = from.split_at(strings.byte_offset());
            shown.push_str(before);
            rest = after;
            if after.starts_with(':') || self.harmless.contains(&text) {
                shown.push_str(literal);
                continue;
            }
            let hidden = self.text(&text);
            shown.push_str(&serde_json::to_string(&hidden)?);
            if hidden == text && self.harmless.len() < MAX_REMEMBERED {
                self.harmless.insert(text);
            }
        }
        Ok(shown + rest)
    }
}

/// Cuts every URL to scheme, host and port: it may belong to a client no longer configured.
fn with_bare_urls(text: &str) -> String {
    let (mut shown, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once("://") {
        let word = after.split(|letter: char| letter.is_whitespace() || "\"<>".contains(letter)).next();
        let address = word.unwrap_or_default().trim_end_matches([',', ';', ':', ')', '\'', '`']);
        let without_login = address.rsplit('@').next().unwrap_or_default();
        let (host, tail) =
            without_login.split_at(without_login.find(['/', '?', '#', '*']).unwrap_or(without_login.len()));
        shown.extend([before, "://", host, if tail.len() > 1 { "/..." } else { tail }]);
        rest = after.split_at(address.len()).1;
    }
    shown + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_scrubbed_and_names_and_numbers_stay() {
        let mut secrets = Secrets::default();
        ["slot", "12345", "a\"b\\c-1"].into_iter().for_each(|secret| secrets.add(secret));
        let json = r#"{"slot":12345,"why":["no slot: 12345","a\"b\\c-1","slots","slots"],"wei":340282366920938463463374607431768211455}"#;
        assert_eq!(
            Scrubber::new(secrets, Pseudonyms::default()).json(json).unwrap(),
            r#"{"slot":12345,"why":["no ***: ***","***","slots","slots"],"wei":340282366920938463463374607431768211455}"#
        );
    }

    #[test]
    fn an_unknown_url_loses_all_but_its_host() {
        assert_eq!(
            with_bare_urls(
                "(wss://me:a/b@old.example/Key?k=1), http://a:1: down; https://b/..., use http://, or ws://c/"
            ),
            "(wss://old.example/...), http://a:1: down; https://b/..., use http://, or ws://c/"
        );
    }
}
