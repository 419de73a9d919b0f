//! The parts of a report, the list of them, and the archive.

use std::fmt;

use common::time::{iso8601, unix_millis, unix_seconds};
use schemars::JsonSchema;
use serde::Serialize;

use super::scrub::Scrubber;
use crate::commands::pseudonyms::{self, Pseudonyms};

/// Top directory in the tar.
const TOP_DIR: &str = "capstan-report";
const IDENTIFYING: &str = "what the chain shows of this operator: its id, public keys of validators and shares, \
    addresses of owners and fee recipients";

enum Content {
    Text(String),
    Json(String),
    /// Keys and numbers only. Not redacted: a chance match with a password would corrupt it.
    Verbatim(String),
}

/// One file of the report.
pub(super) struct Part {
    content: Content,
    holds: String,
    notes: Vec<String>,
}

impl Part {
    fn new(holds: impl Into<String>, content: Content) -> Self {
        Self { content, holds: holds.into(), notes: Vec::new() }
    }

    pub(super) fn text(holds: impl Into<String>, text: &impl fmt::Display) -> Self {
        Self::new(holds, Content::Text(format!("{}\n", text.to_string().trim_end())))
    }

    pub(super) fn json(holds: impl Into<String>, value: &impl Serialize) -> anyhow::Result<Self> {
        Ok(Self::new(holds, Content::Json(serde_json::to_string_pretty(value)? + "\n")))
    }

    /// A JSON Lines part.
    pub(super) fn lines(holds: impl Into<String>, values: &[impl Serialize]) -> anyhow::Result<Self> {
        Ok(Self::of_lines(holds, json_lines(values)?))
    }

    /// A part of what [`json_lines`] gave.
    pub(super) fn of_lines(holds: impl Into<String>, lines: String) -> Self {
        Self::new(holds, Content::Json(lines))
    }

    /// Creates an unredacted part; never for free text.
    pub(super) fn verbatim(holds: impl Into<String>, value: &impl Serialize) -> anyhow::Result<Self> {
        Ok(Self::new(holds, Content::Verbatim(serde_json::to_string(value)? + "\n")))
    }

    /// Adds notes on omissions.
    pub(super) fn with_notes(mut self, notes: impl IntoIterator<Item = String>) -> Self {
        self.notes.extend(notes);
        self
    }
}

pub(super) fn json_lines(values: &[impl Serialize]) -> serde_json::Result<String> {
    values.iter().map(|value| serde_json::to_string(value).map(|line| line + "\n")).collect()
}

/// What a report holds and lacks.
#[derive(Serialize, JsonSchema)]
pub(super) struct Summary {
    pub created: String,
    parts: Vec<IncludedPart>,
    missing: Vec<Missing>,
    left_out: String,
    identifying: &'static str,
}

#[derive(Serialize, JsonSchema)]
struct IncludedPart {
    name: &'static str,
    holds: String,
    notes: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
struct Missing {
    name: &'static str,
    because: String,
}

/// A report being built. Every part is redacted, except those of [`Part::verbatim`].
pub(super) struct Contents {
    scrubber: Scrubber,
    summary: Summary,
    files: Vec<(&'static str, String)>,
}

impl Contents {
    pub(super) fn new(scrubber: Scrubber) -> Self {
        let created = iso8601(unix_millis());
        let left_out = format!("graffiti, your names for operators, {}", pseudonyms::REPLACED);
        let summary =
            Summary { created, parts: Vec::new(), missing: Vec::new(), left_out, identifying: IDENTIFYING };
        Self { scrubber, summary, files: Vec::new() }
    }

    /// For adding names that the parts from now on must not hold.
    pub(super) fn names(&mut self) -> &mut Pseudonyms {
        self.scrubber.names()
    }

    /// Adds a part, or why it is missing.
    pub(super) fn add(&mut self, name: &'static str, part: anyhow::Result<Part>) {
        let added = part.and_then(|Part { content, holds, notes }| {
            let text = match content {
                Content::Text(text) => self.scrubber.text(&text),
                Content::Json(json) => self.scrubber.json(&json)?,
                Content::Verbatim(text) => text,
            };
            let notes = notes.iter().map(|note| self.scrubber.text(note)).collect();
            self.summary.parts.push(IncludedPart { name, holds: self.scrubber.text(&holds), notes });
            self.files.push((name, text));
            Ok(())
        });
        if let Err(error) = added {
            self.add_missing(&[name], &crate::output::distinct_causes(&error).join(": "));
        }
    }

    pub(super) fn add_missing(&mut self, names: &[&'static str], because: &str) {
        let because = self.scrubber.text(because);
        self.summary
            .missing
            .extend(names.iter().copied().map(|name| Missing { name, because: because.clone() }));
    }

    /// Builds the tar archive, with the summary first.
    pub(super) fn pack(self) -> anyhow::Result<(Summary, Vec<u8>)> {
        let Self { summary, files, .. } = self;
        let lists = [
            ("README.txt", format!("Capstan report of {}\n{summary}\n", summary.created)),
            ("contents.json", serde_json::to_string_pretty(&summary)? + "\n"),
        ];
        let mut tar = tar::Builder::new(Vec::new());
        for (name, text) in lists.into_iter().chain(files) {
            let mut header = tar::Header::new_ustar();
            header.set_size(u64::try_from(text.len())?);
            header.set_mode(0o600);
            header.set_uid(0);
            header.set_gid(0);
            header.set_mtime(unix_seconds());
            tar.append_data(&mut header, format!("{TOP_DIR}/{name}"), text.as_bytes())?;
        }
        Ok((summary, tar.into_inner()?))
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let indented = |text: &str| {
            let lines: Vec<_> =
                text.lines().map(|line| types::text::printable(line, " ", usize::MAX)).collect();
            lines.join("\n    ")
        };
        for IncludedPart { name, holds, notes } in &self.parts {
            writeln!(f, "  {name:26}{holds}")?;
            notes.iter().try_for_each(|note| writeln!(f, "    note: {}", indented(note)))?;
        }
        for alike in self.missing.chunk_by(|one, other| one.because == other.because) {
            let names: Vec<_> = alike.iter().map(|one| one.name).collect();
            let because = alike.first().map(|one| indented(&one.because)).unwrap_or_default();
            writeln!(f, "missing: {}\n    {because}", names.join(", "))?;
        }
        writeln!(f, "It holds no key, password or token, and not the node's log.")?;
        writeln!(f, "Left out: {}.", self.left_out)?;
        write!(f, "Identifying: {}.", self.identifying)
    }
}
