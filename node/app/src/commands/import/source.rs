//! The settings of a Go node as text by name, from its YAML file or from a file of variables.

use std::collections::BTreeMap;

use yaml_rust2::parser::{Event, Parser};
use yaml_rust2::scanner::TScalarStyle;
use zeroize::Zeroizing;

use crate::exit::usage;

/// A setting's path in YAML, and its variable if it has one.
pub(super) type Name = (&'static str, &'static str);

const MAX_DEPTH: usize = 16;

/// Settings that nobody has taken yet. Lists are joined by `;`, as the Go node writes them; empty values count as absent.
#[derive(Default)]
pub(super) struct GoSettings(BTreeMap<String, Zeroizing<String>>);

/// Where the YAML parser is.
enum Level {
    /// With the key whose value comes next.
    Mapping(Option<String>),
    List,
}

/// Web pages put no-break spaces into indentation and around colons, where YAML takes them for letters. Those inside values stay.
fn with_plain_spaces(text: &str) -> Zeroizing<String> {
    let mut plain = Zeroizing::new(String::with_capacity(text.len()));
    for line in text.split_inclusive(['\n', '\r']) {
        let value = line.split_once(':').map_or(line, |(_, value)| value).trim_start();
        plain.push_str(&line.strip_suffix(value).unwrap_or_default().replace('\u{a0}', " "));
        plain.push_str(value);
    }
    plain
}

impl GoSettings {
    pub(super) fn parse(text: &str) -> anyhow::Result<Self> {
        Self::variables(text).map_or_else(|| Self::yaml(&with_plain_spaces(text)), Ok)
    }

    pub(super) fn take(&mut self, (path, variable): Name) -> Option<Zeroizing<String>> {
        self.0.remove(path).or_else(|| self.0.remove(variable))
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// `None` unless every line is `NAME=value`.
    fn variables(text: &str) -> Option<Self> {
        let mut settings = Self::default();
        for line in
            text.split(['\n', '\r']).map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'))
        {
            let (name, value) = line.trim_start_matches("export ").split_once('=')?;
            let name = name.trim();
            if !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
                return None;
            }
            let quoted = |quote| Some(value.trim_start().strip_prefix(quote)?.split_once(quote)?.0);
            let value =
                quoted('"').or_else(|| quoted('\'')).or_else(|| value.split(" #").next().map(str::trim))?;
            settings.0.remove(name);
            settings.add(name.to_owned(), value);
        }
        Some(settings)
    }

    /// Read as events: values stay the text that was written, also where they look like numbers.
    fn yaml(text: &str) -> anyhow::Result<Self> {
        let (mut settings, mut levels, mut parser) =
            (Self::default(), Vec::new(), Parser::new_from_str(text));
        loop {
            let (event, at) =
                parser.next_token().map_err(|error| usage(format!("it is not YAML: {error}")))?;
            match event {
                Event::StreamEnd => return Ok(settings),
                _ if levels.len() > MAX_DEPTH => {
                    return Err(usage(format!("line {} is nested too deeply", at.line())));
                }
                Event::Alias(_) => {
                    return Err(usage(format!("line {} has a YAML alias: write its value out", at.line())));
                }
                Event::MappingStart(..) => levels.push(Level::Mapping(None)),
                Event::SequenceStart(..) => levels.push(Level::List),
                Event::MappingEnd | Event::SequenceEnd => drop(levels.pop()),
                Event::Scalar(value, style, ..) => {
                    if let Some(Level::Mapping(key @ None)) = levels.last_mut() {
                        *key = Some(value);
                        continue;
                    }
                    let value = Zeroizing::new(value);
                    if style != TScalarStyle::Plain || !matches!(value.as_str(), "~" | "null") {
                        let keys = levels.iter().filter_map(|level| {
                            if let Level::Mapping(key) = level { key.as_deref() } else { None }
                        });
                        settings.add(keys.collect::<Vec<_>>().join("."), &value);
                    }
                }
                Event::Nothing | Event::StreamStart | Event::DocumentStart | Event::DocumentEnd => {}
            }
            if let Some(Level::Mapping(key)) = levels.last_mut() {
                *key = None;
            }
        }
    }

    fn add(&mut self, name: String, value: &str) {
        if !value.is_empty() {
            let list = self.0.entry(name).or_default();
            let separator = if list.is_empty() { "" } else { ";" };
            list.extend([separator, value]);
        }
    }
}
