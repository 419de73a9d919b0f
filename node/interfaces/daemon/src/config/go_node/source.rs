//! Parses a Go node's settings into strings by name, from its YAML or environment file.

use std::collections::BTreeMap;

use yaml_rust2::parser::{Event, Parser};
use yaml_rust2::scanner::TScalarStyle;
use zeroize::Zeroizing;

use super::counterpart;
use crate::config::spelling::{uncommented, word};
use crate::errors::usage;

/// A setting's path in YAML, and its variable if it has one.
pub type Name = (&'static str, &'static str);

const MAX_DEPTH: usize = 16;

/// The settings not yet imported. Lists are joined by `;`, as in the Go node; empty values count as absent.
#[derive(Default)]
pub struct GoSettings {
    values: BTreeMap<String, Zeroizing<String>>,
    /// Warnings about possibly misread values. Of two values the last wins, as in Docker and the shell.
    pub warnings: Vec<String>,
}

/// A YAML nesting level.
enum YamlLevel {
    /// With the key whose value comes next.
    Mapping(Option<String>),
    /// With the count of its mappings so far, which becomes part of their settings' names.
    List(usize),
}

/// Replaces no-break spaces, which web pages put in indentation and around colons, and YAML treats as text.
/// Values keep theirs.
fn with_plain_spaces(text: &str) -> Zeroizing<String> {
    let mut plain = Zeroizing::new(String::with_capacity(text.len()));
    for line in text.split_inclusive(['\n', '\r']) {
        let value = line.split_once(':').map_or(line, |(_, value)| value).trim_start();
        plain.push_str(&line.strip_suffix(value).unwrap_or_default().replace('\u{a0}', " "));
        plain.push_str(value);
    }
    plain
}

/// Numbered lines, without blanks and comments.
fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let all = (1..).zip(text.lines().flat_map(|line| line.split('\r')).map(str::trim));
    all.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
}

fn parse_assignment(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.trim_start_matches("export ").split_once('=')?;
    is_name(name.trim()).then_some((name.trim(), value))
}

fn is_name(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

impl GoSettings {
    /// Reads either kind of file.
    ///
    /// # Errors
    /// The format is unknown, or an imported setting's value is ambiguous. The line is named.
    pub fn parse(text: &str) -> anyhow::Result<Self> {
        if lines(text)
            .any(|(_, line)| parse_assignment(line).is_some_and(|(name, _)| counterpart(name).is_some()))
        {
            return Self::from_variables(text);
        }
        Self::from_yaml(&with_plain_spaces(text))
    }

    /// Adds a second file's settings. Those that are here already win.
    pub fn fill_from(&mut self, mut lower: Self) {
        lower.values.append(&mut self.values);
        self.values = lower.values;
        self.warnings.extend(lower.warnings);
    }

    /// Removes a setting. As in the Go node, its variable wins over YAML.
    pub fn take(&mut self, (path, variable): Name) -> Option<Zeroizing<String>> {
        let in_yaml = self.take_path(path);
        self.values.remove(variable).or(in_yaml)
    }

    /// Removes a YAML-only setting, such as `Builders.Entries.1.URL`.
    pub(in crate::config) fn take_path(&mut self, path: &str) -> Option<Zeroizing<String>> {
        self.values.remove(path)
    }

    /// Remaining settings.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.values.keys().map(String::as_str)
    }

    /// Remaining settings that are not turned off.
    pub(in crate::config) fn names_in_use(&self) -> impl Iterator<Item = &str> {
        self.values.iter().filter(|(_, value)| word(value) != "false").map(|(name, _)| name.as_str())
    }

    fn from_variables(text: &str) -> anyhow::Result<Self> {
        let mut settings = Self::default();
        for (number, line) in lines(text) {
            let Some((name, value)) = parse_assignment(line) else {
                if counterpart(line).is_some() {
                    return Err(usage(format!(
                        "line {number} has {line} without a value (Docker takes it from the host environment): add the value, or remove the line"
                    )));
                }
                if is_name(line) && line == line.to_uppercase() {
                    continue;
                }
                return Err(usage(format!(
                    "line {number} is not NAME=value: correct it, or comment it out with #"
                )));
            };
            let around = |quote: char| value.trim_start().strip_prefix(quote)?.split_once(quote);
            let goes_on = around('"').or_else(|| around('\'')).is_some_and(|(_, rest)| {
                !rest.trim().is_empty() && rest != ";" && !rest.trim().starts_with('#')
            });
            if goes_on && counterpart(name).is_some() {
                return Err(usage(format!(
                    "line {number} goes on after the closing quote of {name}: put the whole value in one pair of quotes of a kind that it does not contain"
                )));
            }
            let quoted = |quote| around(quote).map(|(inner, _)| inner);
            let literal = quoted('\'');
            let value = literal.or_else(|| quoted('"')).unwrap_or_else(|| uncommented(value));
            // Docker keeps a `$`, so passwords and graffiti may hold one.
            let begins_name =
                |letter: char| "{(".contains(letter) || letter.is_ascii_uppercase() && name != "GRAFFITI";
            let has_variable = value.split('$').skip(1).any(|rest| rest.starts_with(begins_name));
            if has_variable && literal.is_none() && counterpart(name).is_some() {
                return Err(usage(format!(
                    "line {number} has a variable in the value of {name}: replace it with its value, or single-quote the value if the $ is literal"
                )));
            }
            if value.contains("$$") && literal.is_none() && counterpart(name).is_some() {
                settings.warnings.push(format!(
                    "line {number} has $$, which is imported as it is; Docker Compose reads one $"
                ));
            }
            settings.replace(name, value, number);
        }
        Ok(settings)
    }

    /// Parses YAML as events, so values keep their text even where they look like numbers.
    fn from_yaml(text: &str) -> anyhow::Result<Self> {
        let (mut settings, mut levels, mut parser) =
            (Self::default(), Vec::new(), Parser::new_from_str(text));
        loop {
            let (event, at) = parser.next_token().map_err(|error| usage(format!("invalid YAML: {error}")))?;
            match event {
                Event::StreamEnd => return Ok(settings),
                Event::DocumentStart if !settings.values.is_empty() => {
                    settings.warnings.push(format!("line {} begins a second YAML document; like the Go node, Capstan reads only the first", at.line()));
                    return Ok(settings);
                }
                _ if levels.len() > MAX_DEPTH => {
                    return Err(usage(format!("line {} is nested too deeply", at.line())));
                }
                Event::Alias(_) => {
                    return Err(usage(format!(
                        "line {} has a YAML alias: replace it with its value",
                        at.line()
                    )));
                }
                Event::MappingStart(..) => {
                    if let Some(YamlLevel::List(count)) = levels.last_mut() {
                        *count += 1;
                    }
                    levels.push(YamlLevel::Mapping(None));
                }
                Event::SequenceStart(..) => levels.push(YamlLevel::List(0)),
                Event::MappingEnd | Event::SequenceEnd => drop(levels.pop()),
                Event::Scalar(value, style, ..) => {
                    if let Some(YamlLevel::Mapping(key @ None)) = levels.last_mut() {
                        *key = Some(value);
                        continue;
                    }
                    let value = Zeroizing::new(value);
                    if style != TScalarStyle::Plain
                        || !matches!(value.as_str(), "~" | "null" | "Null" | "NULL")
                    {
                        let keys = levels.iter().filter_map(|level| match level {
                            YamlLevel::Mapping(key) => key.clone(),
                            YamlLevel::List(count) => (*count > 0).then(|| count.to_string()),
                        });
                        let name = keys.collect::<Vec<_>>().join(".");
                        match levels.last() {
                            Some(YamlLevel::List(_)) => settings.add(name, &value),
                            Some(YamlLevel::Mapping(_)) | None => settings.replace(&name, &value, at.line()),
                        }
                    }
                }
                Event::Nothing | Event::StreamStart | Event::DocumentStart | Event::DocumentEnd => {}
            }
            if let Some(YamlLevel::Mapping(key)) = levels.last_mut() {
                *key = None;
            }
        }
    }

    fn replace(&mut self, name: &str, value: &str, line: usize) {
        if self.values.remove(name).is_some_and(|earlier| *earlier != value) && counterpart(name).is_some() {
            self.warnings.push(format!("line {line} sets {name} a second time; only that value is imported"));
        }
        self.add(name.to_owned(), value);
    }

    fn add(&mut self, name: String, value: &str) {
        if !value.is_empty() {
            let list = self.values.entry(name).or_default();
            let separator = if list.is_empty() { "" } else { ";" };
            list.extend([separator, value]);
        }
    }
}
