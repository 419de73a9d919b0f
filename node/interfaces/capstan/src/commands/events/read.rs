//! Prints events, from a running node or from the journal of a stopped one.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use api_client::Method;
use clap::Args;
use common::text;
use events::{Event, EventLog, FilterText, Page, Start};

use crate::commands::node_args::default_config;
use crate::exit::usage;
use crate::ledger::source::{PlaceArgs, Source};
use crate::output::Output;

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
    /// Only events that name one of these validators
    #[arg(long, value_name = "0xKEY,...")]
    validator: Vec<String>,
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
        let Self { follow, after, cursor_file, types, validator, operator, owner, final_only, place } = self;
        let PlaceArgs { config, api_url, token_file, data_dir } = place;
        *follow
            || *final_only
            || *after != Start::Oldest
            || api_url.is_some()
            || config.as_deref().is_some_and(|file| Some(file) != default_config().map(Path::new))
            || [cursor_file, token_file, data_dir].iter().any(|path| path.is_some())
            || [types, validator, operator, owner].iter().any(|list| !list.is_empty())
    }
}

pub(super) async fn run(args: &ReadArgs, out: Output) -> anyhow::Result<()> {
    let text = FilterText {
        types: args.types.join(","),
        validators: args.validator.join(","),
        operators: args.operator.join(","),
        owners: args.owner.join(","),
        final_only: args.final_only,
    };
    let filter = text.parse().map_err(|error| usage(error.0))?;
    // With `--follow`, an open journal would keep the node from starting.
    let source =
        if args.follow { Source::running(&args.place)? } else { Source::open(&args.place, out).await? };
    if let Source::Journal { log, folder: dir } = source {
        drop(log);
        let log = EventLog::open_existing(&dir)?;
        return print_pages(args, out, async |start| Ok(log.read(start, &filter, PAGE)?)).await;
    }
    print_pages(args, out, async |start| {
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

async fn print_pages(
    args: &ReadArgs,
    out: Output,
    read: impl AsyncFn(Start) -> anyhow::Result<Page>,
) -> anyhow::Result<()> {
    let mut start = args.cursor_file.as_deref().map(load_cursor).transpose()?.flatten().unwrap_or(args.after);
    loop {
        let page = read(start).await?;
        match page.events.iter().try_for_each(|event| print(event, out)) {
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
