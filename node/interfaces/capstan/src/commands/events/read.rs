//! Prints events, from a running node or from the journal of a stopped one.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use api_client::Method;
use clap::Args;
use common::text;
use common::words::listed;
use events::{Event, EventLog, FilterText, Page, Start};
use serde_json::Value;

use crate::commands::node_args::default_config;
use crate::exit::usage;
use crate::ledger::source::{MAX_NAMED, PlaceArgs, Source};
use crate::output::Output;
use crate::selection::NamingArgs;
use crate::selection::at_node::Lookup;

const PAGE: usize = 1_000;
/// Long-poll time; below the request timeout.
const WAIT_SECONDS: u64 = 5;
const RECONNECT: Duration = Duration::from_millis(500);
const MAX_CURSOR_FILE: u64 = 256;

#[derive(Debug, Args)]
pub(super) struct ReadArgs {
    /// Keep printing new events, and reconnect if the node is down
    #[arg(long, short, conflicts_with = "data_dir")]
    follow: bool,
    /// Where to start: a cursor, oldest or now
    #[arg(long, value_name = "CURSOR", default_value = "oldest")]
    after: Start,
    /// Continue from the cursor in this file if there is one, and store it after printing
    #[arg(long, value_name = "FILE")]
    cursor_file: Option<PathBuf>,
    /// Only these types, or groups such as validator
    #[arg(long = "type", value_name = "TYPE,...")]
    types: Vec<String>,
    #[command(flatten)]
    validators: NamingArgs,
    /// Only events that name one of these operators
    #[arg(long, value_name = "ID,...")]
    operator: Vec<String>,
    /// Only events that name one of these owners
    #[arg(long, value_name = "ADDRESS,...")]
    owner: Vec<String>,
    /// Only finalized events, which no reorg can revert
    #[arg(long = "final")]
    final_only: bool,
    #[command(flatten)]
    place: PlaceArgs,
}

impl ReadArgs {
    /// Whether any option differs from its default.
    pub(super) fn is_given(&self) -> bool {
        let Self { follow, after, cursor_file, types, validators, operator, owner, final_only, place } = self;
        let PlaceArgs { config, api_url, token_file, data_dir } = place;
        *follow
            || *final_only
            || *after != Start::Oldest
            || api_url.is_some()
            || config.as_deref().is_some_and(|file| Some(file) != default_config().map(Path::new))
            || [cursor_file, token_file, data_dir].iter().any(|path| path.is_some())
            || validators.is_given()
            || [types, operator, owner].iter().any(|list| !list.is_empty())
    }
}

pub(super) async fn run(args: &ReadArgs, out: Output) -> anyhow::Result<()> {
    let mut text = FilterText {
        types: args.types.join(","),
        validators: String::new(),
        operators: args.operator.join(","),
        owners: args.owner.join(","),
        final_only: args.final_only,
    };
    // A mistake in the filter is told even if no node answers.
    text.parse().map_err(|error| usage(error.0))?;
    let named = args.validators.read()?;
    // With `--follow`, an open journal would keep the node from starting.
    let source =
        if args.follow { Source::running(&args.place)? } else { Source::open(&args.place, out).await? };
    let keys = Lookup::new(Some(&source), &args.place, out).keys(named).await?;
    // A longer list fits no request, and is applied to the answers alone.
    if keys.len() <= MAX_NAMED {
        text.validators = listed(&keys);
    }
    let keys = keys.iter().map(ToString::to_string).collect();
    let filter = text.parse().map_err(|error| usage(error.0))?;
    if let Source::Journal { log, folder: dir } = source {
        drop(log);
        let log = EventLog::open_existing(&dir)?;
        return print_pages(args, &keys, out, async |start| Ok(log.read(start, &filter, PAGE)?)).await;
    }
    print_pages(args, &keys, out, async |start| {
        let mut is_announced = false;
        loop {
            match fetch_page(&source, start, &text, args.follow).await {
                Err(error)
                    if args.follow && error.downcast_ref().is_some_and(api_client::Error::is_transient) =>
                {
                    if !std::mem::replace(&mut is_announced, true) {
                        out.note(format_args!("{error}; waiting for the node"));
                    }
                    tokio::time::sleep(RECONNECT).await;
                }
                answer => return answer,
            }
        }
    })
    .await
}

async fn fetch_page(
    source: &Source,
    start: Start,
    filter: &FilterText,
    follow: bool,
) -> anyhow::Result<Page> {
    // Resolve `now` to a cursor at once, or a node restart during the wait would move it.
    let wait = if follow && start != Start::Now { WAIT_SECONDS } else { 0 };
    let query = [
        ("after", &start.to_string()),
        ("type", &filter.types),
        ("validator", &filter.validators),
        ("operator", &filter.operators),
        ("owner", &filter.owners),
        ("final", &filter.final_only.to_string()),
        ("limit", &PAGE.to_string()),
        ("wait", &wait.to_string()),
    ];
    source.send(Method::GET, "/v1/events", |request| request.query(&query)).await
}

/// Whether an event concerns one of the validators with these `keys`, if there are any.
fn concerns(event: &Event, keys: &BTreeSet<String>) -> bool {
    let is_named = |subject: &Value| subject["validator"].as_str().is_some_and(|key| keys.contains(key));
    keys.is_empty() || event.subject().is_none_or(is_named)
}

async fn print_pages(
    args: &ReadArgs,
    keys: &BTreeSet<String>,
    out: Output,
    read: impl AsyncFn(Start) -> anyhow::Result<Page>,
) -> anyhow::Result<()> {
    let mut start = args.cursor_file.as_deref().map(load_cursor).transpose()?.flatten().unwrap_or(args.after);
    loop {
        let page = read(start).await?;
        match page.events.iter().filter(|event| concerns(event, keys)).try_for_each(|event| print(event, out))
        {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(()),
            printed => printed?,
        }
        if let Some(file) = args.cursor_file.as_deref().filter(|_| start != Start::After(page.next)) {
            common::files::replace(file, format!("{}\n", page.next).as_bytes())
                .with_context(|| format!("cannot write {}", file.display()))?;
        }
        start = Start::After(page.next);
        if !page.more && !args.follow {
            return Ok(());
        }
    }
}

/// Prints an event in one write, so that a kill leaves no partial line.
fn print(event: &Event, out: Output) -> io::Result<()> {
    let cursor = event.cursor.to_string();
    out.stream_line(event, format_args!("{}  {cursor:>15}  {:<24}  {}", event.time, event.kind, event.data))
}

fn load_cursor(file: &Path) -> anyhow::Result<Option<Start>> {
    let refused = |why: String| usage(format!("--cursor-file {}: {why}", file.display()));
    if !file.try_exists().map_err(|error| refused(error.to_string()))? {
        return Ok(None);
    }
    let text = text::read(file, MAX_CURSOR_FILE).map_err(|error| refused(error.to_string()))?;
    Some(text.trim())
        .filter(|text| !text.is_empty())
        .map(str::parse::<Start>)
        .transpose()
        .map_err(|error| refused(error.0))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_list_that_fits_no_request_selects_as_the_node_would() {
        let is_printed = |kind: &str, data: Value| {
            let event = json!({
                "specversion": "1.0", "id": "1", "source": "", "type": kind, "time": "", "datacontenttype": "",
                "cursor": "9-00000000", "final": true, "data": data,
            });
            concerns(&serde_json::from_value(event).unwrap(), &["0xab".to_owned()].into())
        };
        assert!(is_printed("duty.missed", json!({ "validator": "0xab" })));
        assert!(is_printed("event.reverted", json!({ "data": { "validator": "0xab" } })));
        assert!(is_printed("log.gap", json!({})));
        assert!(!is_printed("duty.missed", json!({ "validator": "0xcd" })));
        assert!(!is_printed("cluster.liquidated", json!({})));
    }
}
