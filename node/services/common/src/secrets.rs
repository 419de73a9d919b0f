//! Redacts known secrets from foreign text, because servers echo the path, query or headers of a request.
//!
//! A secret is matched verbatim, in base64 at any alignment and in hex, each also when escaped. Parts of a
//! long secret match too, because error messages get truncated.

mod escapes;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashSet};
use std::fmt;
use std::ops::Range;

use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD, BASE64_URL_SAFE_NO_PAD, Engine as _};
use url::Url;

use self::escapes::Unescaped;

/// Replaces a secret in the output.
const HIDDEN: &str = "***";
/// Any run of this many bytes of a secret is redacted. Shorter runs would match the hex digits of roots by
/// chance.
const PART: usize = 12;
/// A secret's prefix of this many bytes is redacted if the text ends there.
const START: usize = 8;
/// Shorter base64 cannot be told apart from ordinary text.
const MIN_BASE64_LEN: usize = 6;
/// Max bytes of a secret that are matched.
const MAX_SECRET: usize = 16 * 1024;

/// The secrets to redact, in all of their encodings.
#[derive(Clone, Default)]
pub struct Secrets {
    /// Lowercase, like the next two sets.
    parts: HashSet<[u8; PART]>,
    starts: HashSet<[u8; START]>,
    wholes: BTreeSet<Vec<u8>>,
    /// Secrets that could occur inside words: redacted only as whole words.
    words: BTreeSet<Vec<u8>>,
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secrets").finish_non_exhaustive()
    }
}

/// Whether a URL part may be a key, rather than a word like `v3`, `beacon` or `mainnet`.
#[must_use]
pub fn may_be_a_key(part: &str) -> bool {
    part.len() >= 16 || (part.len() >= 5 && !part.bytes().all(|byte| byte.is_ascii_lowercase()))
}

impl Secrets {
    /// Collects `url`'s secrets, to redact its server's responses. A plain-word password matches only encoded
    /// or beside its user: responses are classified by their text, and the password `known` must not alter
    /// "already known".
    #[must_use]
    pub fn of_url(url: &Url) -> Self {
        let mut secrets = Self::default();
        secrets.add_address(url.as_str(), false);
        secrets
    }

    /// Adds the login, path and query of a URL, which may be malformed.
    pub fn add_url(&mut self, url: &str) {
        self.add_address(url, true);
    }

    /// Adds the secrets of every URL in `text`, such as JSON or an unparsable configuration file.
    pub fn add_urls_in(&mut self, text: &str) {
        if text.contains("://") {
            let words = text.split(|letter: char| letter.is_whitespace() || letter == '"');
            let words = words.filter(|word| word.contains("://"));
            let urls: BTreeSet<_> =
                words.flat_map(crate::urls::split_if_list).filter(|word| word.contains("://")).collect();
            urls.into_iter().for_each(|url| self.add_url(url.trim_end_matches(['\'', ']'])));
        }
    }

    /// Adds a password or a token.
    pub fn add(&mut self, secret: &str) {
        self.add_forms(secret, Some(may_be_a_key(secret)));
    }

    /// Adds the value of a header, such as `Bearer TOKEN`, and the password in `Basic LOGIN`.
    pub fn add_header(&mut self, value: &str) {
        let value = value.split_whitespace().next_back().unwrap_or_default();
        self.add(value);
        let login = BASE64_STANDARD.decode(value).ok().and_then(|login| String::from_utf8(login).ok());
        if let Some((_, password)) = login.as_deref().and_then(|login| login.split_once(':')) {
            self.add(password);
        }
    }

    /// Splits the URL by hand, because a URL parser reads a password with a slash as a port and a path.
    fn add_address(&mut self, url: &str, with_words: bool) {
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        if let Some((login, _)) = rest.rsplit_once('@') {
            let (user, password) = login.split_once(':').unwrap_or((login, ""));
            self.add_forms(&format!("{user}:{password}"), (!password.is_empty()).then_some(false));
            let is_key = may_be_a_key(password);
            self.add_forms(password, (is_key || with_words).then_some(is_key));
            self.add_keys([user]);
        }
        let tail = rest.find(['/', '?', '#']).and_then(|at| rest.get(at..)).unwrap_or_default();
        let (path, query) = tail.split_once(['?', '#']).unwrap_or((tail, ""));
        self.add_keys(path.split(['/', '@']).chain(query.split(['&', '=', '#'])));
        // A key may be too short or too plain to be recognised.
        for whole in query.split('&').chain([path.trim_end_matches('/')]).filter(|whole| whole.len() > 2) {
            self.add_forms(whole, Some(false));
        }
    }

    fn add_keys<'a>(&mut self, parts: impl IntoIterator<Item = &'a str>) {
        parts.into_iter().filter(|part| may_be_a_key(part)).for_each(|part| self.add(part));
    }

    /// `in_parts`: whether parts of the unencoded secret match too; `None`: only encodings do.
    fn add_forms(&mut self, secret: &str, in_parts: Option<bool>) {
        for Unescaped { mut bytes, .. } in Unescaped::all(secret) {
            bytes.truncate(MAX_SECRET);
            if let Some(in_parts) = in_parts {
                self.add_form(&bytes, in_parts);
                let as_in_a_form: Vec<_> =
                    bytes.iter().map(|byte| if *byte == b' ' { b'+' } else { *byte }).collect();
                self.add_form(&as_in_a_form, in_parts);
            }
            self.add_form(hex::encode(&bytes).as_bytes(), true);
            self.add_form(BASE64_STANDARD.encode(&bytes).as_bytes(), true);
            // Inside longer base64, the first and last characters also depend on the neighbouring bytes.
            for (before, mixed) in [(0, 0), (1, 2), (2, 3)] {
                let shifted = [&vec![0; before][..], &bytes].concat();
                let own = mixed..shifted.len().saturating_mul(4) / 3;
                for text in [BASE64_STANDARD_NO_PAD.encode(&shifted), BASE64_URL_SAFE_NO_PAD.encode(&shifted)]
                {
                    if let Some(own) = text.get(own.clone()).filter(|own| own.len() >= MIN_BASE64_LEN) {
                        self.add_form(own.as_bytes(), true);
                    }
                }
            }
        }
    }

    fn add_form(&mut self, form: &[u8], in_parts: bool) {
        let lower = form.to_ascii_lowercase();
        let is_plain = |bytes: &[u8]| bytes.iter().all(|byte| byte.is_ascii_lowercase() || *byte == b'/');
        let is_short_number = form.len() < PART && form.iter().all(u8::is_ascii_hexdigit);
        if in_parts && form.len() >= PART {
            self.parts.extend(lower.windows(PART).filter_map(|part| <[u8; PART]>::try_from(part).ok()));
            self.starts
                .extend(lower.first_chunk::<START>().filter(|start| !is_plain(start.as_slice())).copied());
        } else if form.len() >= 5 && !is_plain(form) && !is_short_number {
            self.wholes.insert(lower);
        } else if !form.is_empty() {
            self.words.insert(form.to_vec());
        }
    }

    /// The text with `***` in place of each secret.
    #[must_use]
    pub fn hide(&self, text: &str) -> String {
        if self.parts.is_empty() && self.wholes.is_empty() && self.words.is_empty() {
            return text.to_owned();
        }
        let mut is_secret = vec![false; text.len()];
        for reading in Unescaped::all(text) {
            for found in self.find(&reading.bytes) {
                is_secret.get_mut(reading.origin(found)).into_iter().for_each(|bytes| bytes.fill(true));
            }
        }
        let (mut shown, mut was_hidden) = (String::with_capacity(text.len()), false);
        for (at, letter) in text.char_indices() {
            let bytes = is_secret.get(at..at.saturating_add(letter.len_utf8()));
            let is_hidden = bytes.is_some_and(|bytes| bytes.contains(&true));
            if !is_hidden {
                shown.push(letter);
            } else if !was_hidden {
                shown.push_str(HIDDEN);
            }
            was_hidden = is_hidden;
        }
        shown
    }

    fn find(&self, text: &[u8]) -> Vec<Range<usize>> {
        let lower = text.to_ascii_lowercase();
        let is_letter =
            |at: usize| text.get(at).is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'_');
        let is_edge = |at: usize| !(is_letter(at) && at.checked_sub(1).is_some_and(is_letter));
        let mut found = Vec::new();
        for at in 0..text.len() {
            let (rest, lower) = (&text[at..], &lower[at..]);
            let end = |length: usize| at.saturating_add(length);
            if lower.first_chunk::<PART>().is_some_and(|part| self.parts.contains(part)) {
                found.push(at..end(PART));
            } else if lower.first_chunk::<START>().is_some_and(|start| self.starts.contains(start)) {
                found.extend((end(START)..end(PART)).find(|end| !is_letter(*end)).map(|end| at..end));
            }
            let wholes = self.wholes.iter().filter(|whole| lower.starts_with(whole));
            let words = self
                .words
                .iter()
                .filter(|word| rest.starts_with(word) && is_edge(at) && is_edge(end(word.len())));
            found.extend(wholes.chain(words).map(|form| at..end(form.len())));
        }
        found
    }
}
