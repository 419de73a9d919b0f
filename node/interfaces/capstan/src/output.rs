//! Command output: results on standard output, everything else on standard error.
//!
//! With `--json` standard output holds exactly one JSON document: the result, or a [`Failure`]. Only types
//! with a published schema can be printed. Notes and progress go to standard error in either form, so a pipe
//! only ever sees results.
//!
//! Any text may hold other people's words, so control characters are escaped here, for all commands.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::collections::BTreeSet;
use std::fmt::Display;
use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::time::Duration;

use alloy_primitives::B256;
use api_client::ErrorCode;
use common::escape;
use daemon::errors::Problems;
use indicatif::{ProgressBar, ProgressStyle};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::codes::{code_of, transaction_of};
use crate::exit::{Exit, is_reported};
use crate::schemas::Published;

/// Max bytes read of the user's reply to a prompt.
const MAX_ANSWER: u64 = 4_096;

/// What a command prints with `--json` when it fails before it has a result.
#[derive(Serialize, JsonSchema)]
pub struct Failure {
    error: CommandError,
}

#[derive(Serialize, JsonSchema)]
struct CommandError {
    code: ErrorCode,
    /// Whether the same command may succeed later, and repeating it does nothing twice.
    retryable: bool,
    /// For people: what failed, and why.
    message: String,
    /// The causes in the message, each on its own, down to the first.
    causes: Vec<String>,
    exit_code: u8,
    /// The transaction that was sent, if the error is about one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<api_client::schema::Hash>")]
    transaction_hash: Option<B256>,
}

impl Failure {
    fn new(error: &anyhow::Error, causes: &[String]) -> Self {
        let code = code_of(error);
        let error = CommandError {
            code,
            retryable: code.is_retryable(),
            // The outermost part alone may be no more than a file's name.
            message: causes.join(": "),
            causes: causes.iter().skip(1).cloned().collect(),
            exit_code: Exit::of(error).code(),
            transaction_hash: transaction_of(error),
        };
        Self { error }
    }
}

/// A command's output.
#[derive(Debug, Clone, Copy)]
pub struct Output {
    json: bool,
}

impl Output {
    /// Selects text or JSON.
    #[must_use]
    pub const fn new(json: bool) -> Self {
        Self { json }
    }

    /// Prints the result: `text`, or `value` as JSON.
    ///
    /// # Errors
    /// Standard output cannot be written (a closed pipe is no error).
    pub fn result(&self, value: &impl Published, text: impl Display) -> anyhow::Result<()> {
        if self.json {
            return Ok(write_line(
                &mut io::stdout().lock(),
                &escape::json(&serde_json::to_string_pretty(value)?),
            )?);
        }
        let text = keep_on_their_lines(value, text.to_string());
        Ok(write_line(&mut io::stdout().lock(), &escape::lines(text.trim_end()))?)
    }

    /// Prints a result that is a file of our own making, such as a script, with its tabs and lines.
    ///
    /// # Errors
    /// As [`Self::result`].
    pub fn verbatim(&self, value: &impl Published, text: &str) -> anyhow::Result<()> {
        if self.json {
            self.result(value, "")
        } else {
            Ok(write_line(&mut io::stdout().lock(), text.trim_end())?)
        }
    }

    /// Prints one line of a stream of results: JSON with `--json`, else text. It takes one write, so that a
    /// kill leaves no partial line.
    ///
    /// # Errors
    /// Standard output cannot be written, or is a closed pipe.
    pub fn stream_line(&self, value: &impl Published, text: impl Display) -> io::Result<()> {
        let line = if self.json { serde_json::to_string(value)? } else { text.to_string() };
        let line = if self.json { escape::json(&line) } else { escape::line(&line) };
        io::stdout().write_all(format!("{line}\n").as_bytes())
    }

    /// Whether results are JSON.
    #[must_use]
    pub const fn is_json(&self) -> bool {
        self.json
    }

    /// Prints a note on standard error, as one line.
    pub fn note(&self, text: impl Display) {
        self.note_lines(escape::line(&text.to_string()));
    }

    /// Prints a note whose line feeds are all our own.
    pub fn note_lines(&self, text: impl Display) {
        // A closed standard error cannot be reported.
        let _ = write_line(&mut io::stderr().lock(), &escape::lines(&text.to_string()));
    }

    /// Whether the session is interactive.
    #[must_use]
    pub fn is_for_a_person(&self) -> bool {
        !self.json && io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    /// Asks for a yes at the terminal; anything else is a no.
    ///
    /// # Errors
    /// The terminal cannot be read.
    pub fn confirm(&self, question: &str) -> io::Result<bool> {
        Ok(matches!(self.ask(question, "y/N")?.to_lowercase().as_str(), "y" | "yes"))
    }

    /// Prompts for a line; an empty reply gives `usual`.
    ///
    /// # Errors
    /// The terminal cannot be read.
    pub fn ask(&self, question: &str, usual: &str) -> io::Result<String> {
        write!(io::stderr().lock(), "{} [{}] ", escape::line(question), escape::line(usual))?;
        let mut answer = String::new();
        io::stdin().lock().take(MAX_ANSWER).read_line(&mut answer)?;
        Ok(if answer.trim().is_empty() { usual } else { answer.trim() }.to_owned())
    }

    /// Prints an error and returns its exit code.
    #[must_use]
    pub fn failure(&self, error: &anyhow::Error) -> Exit {
        let exit = Exit::of(error);
        let causes: Vec<String> = distinct_causes(error);
        if self.json && is_reported(error) {
            return exit;
        }
        if self.json {
            // A closed standard output cannot be reported.
            let _ = self.result(&Failure::new(error, &causes), "");
        } else {
            let listed = error.downcast_ref().map(Problems::to_string);
            let shown = |cause: &String| match Some(cause) == listed.as_ref() {
                true => cause.clone(),
                false => escape::line(cause).into_owned(),
            };
            let causes: Vec<_> = causes.iter().map(shown).collect();
            self.note_lines(format_args!("error: {}", causes.join("\n  because: ")));
        }
        exit
    }

    /// Progress of long work: a bar on a terminal, otherwise a line every tenth of the way.
    #[must_use]
    pub fn progress(&self, what: &'static str, total: u64) -> Progress {
        let bar = io::stderr().is_terminal().then(|| {
            let bar = ProgressBar::new(total);
            let style = ProgressStyle::with_template("{msg} [{wide_bar}] {pos}/{len} {eta}");
            bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
            bar.set_message(what);
            bar.enable_steady_tick(Duration::from_millis(200));
            bar
        });
        Progress { out: *self, what, total, done: 0, bar }
    }
}

impl common::Reporter for Output {
    fn note(&self, text: std::fmt::Arguments<'_>) {
        Self::note(self, text);
    }

    fn begin(&self, what: &'static str, total: u64) -> Box<dyn FnMut(u64) + Send> {
        let mut progress = self.progress(what, total);
        Box::new(move |done| progress.reach(done))
    }

    fn draws_progress(&self) -> bool {
        io::stderr().is_terminal()
    }

    /// Prompts at a terminal; else agrees.
    fn agrees(&self, question: &str) -> bool {
        !self.is_for_a_person() || self.confirm(question).unwrap_or(false)
    }
}

/// A progress indicator.
#[derive(Debug)]
pub struct Progress {
    out: Output,
    what: &'static str,
    total: u64,
    done: u64,
    bar: Option<ProgressBar>,
}

impl Progress {
    /// Adds one step.
    pub fn advance(&mut self) {
        self.reach(self.done.saturating_add(1));
    }

    /// Sets the count.
    pub fn reach(&mut self, done: u64) {
        let before = std::mem::replace(&mut self.done, done);
        if let Some(bar) = &self.bar {
            bar.set_position(done);
            return;
        }
        let tenth = self.total.div_ceil(10).max(1);
        if self.total >= 10 && done / tenth > before / tenth {
            self.out.note(format_args!("{}: {} of {}", self.what, self.done, self.total));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

/// The messages of an error and its causes. Many errors repeat their cause in their own text; such a cause is
/// left out.
pub(crate) fn distinct_causes(error: &anyhow::Error) -> Vec<String> {
    let mut causes: Vec<String> = Vec::new();
    for cause in error.chain().map(ToString::to_string) {
        if !causes.last().is_some_and(|last| last.contains(&cause)) {
            causes.push(cause);
        }
    }
    causes
}

/// Escapes the line feeds that `text` has from the strings of `value`, such as a file's name. The others are
/// its layout.
fn keep_on_their_lines<T: Serialize + ?Sized>(value: &T, text: String) -> String {
    // Hardly any result has one, so none is copied in order to find that out.
    let mut search = LineFeedSearch(false);
    let _unserializable = serde_json::to_writer(&mut search, value);
    let Some(Ok(value)) = search.0.then(|| serde_json::to_value(value)) else { return text };
    let mut strings = BTreeSet::new();
    add_strings_with_line_feeds(&value, &mut strings);
    // The longest first, since one may hold another.
    let mut strings = Vec::from_iter(strings);
    strings.sort_by_key(|string| std::cmp::Reverse(string.len()));
    strings.into_iter().fold(text, |text, string| text.replace(string, &escape::line(string)))
}

fn add_strings_with_line_feeds<'a>(value: &'a Value, all: &mut BTreeSet<&'a str>) {
    match value {
        Value::String(text) if text.contains('\n') => all.extend([text.as_str()]),
        Value::Array(items) => items.iter().for_each(|item| add_strings_with_line_feeds(item, all)),
        Value::Object(fields) => fields.values().for_each(|field| add_strings_with_line_feeds(field, all)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Takes JSON, and notes whether it has an escaped line feed.
struct LineFeedSearch(bool);

impl Write for LineFeedSearch {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 |= bytes.windows(2).any(|pair| pair == br"\n");
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Makes a panic print its message as one line of text: it may quote the input.
pub(crate) fn escape_panics() {
    std::panic::set_hook(Box::new(|panic| {
        let out = Output::new(false);
        let thread = std::thread::current();
        let panic = panic.to_string().replacen(":\n", ": ", 1);
        out.note(format_args!("thread '{}' {panic}", thread.name().unwrap_or("<unnamed>")));
        let backtrace = Backtrace::capture();
        if backtrace.status() == BacktraceStatus::Captured {
            out.note_lines(backtrace);
        }
    }));
}

fn write_line(to: &mut dyn Write, line: &str) -> io::Result<()> {
    match writeln!(to, "{line}").and_then(|()| to.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::Context as _;

    #[test]
    fn a_cause_that_is_already_told_is_not_told_again() {
        let inner = anyhow::anyhow!("disk full");
        let error =
            Err::<(), _>(inner).context("writing failed: disk full").context("no key made").unwrap_err();
        assert_eq!(distinct_causes(&error), ["no key made", "writing failed: disk full"]);
    }
}
