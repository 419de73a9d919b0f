//! `scripts/bench first-start`: how long the first start takes on a chain as long as the main network's.
//!
//! The execution client is in this process and takes its time, so the figures say what the number of
//! questions costs, and not how fast a client is.

use std::io::Write;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bench::goals;
use bench::measure::number;
use bench::verdict::Verdict;

use super::REGISTRATIONS;
use super::chain::{Chain, Shape};
use super::client::{self, Pace};
use super::corpus;
use super::node::Node;
use crate::commands::committee::beacon_chain::{SECONDS_PER_SLOT, SLOTS_PER_EPOCH};
use crate::commands::support::count_argument;

/// From the deployment of the contract to the end of 2026. Of the bloom filters there, more than half do not
/// exclude the contract.
const MAIN_NETWORK: Shape = Shape { first: 17_507_487, head: 24_000_000, full: 6, grows: false };
/// A client on the same machine.
const PACE: Pace = Pace { request: Duration::from_millis(30), block: Duration::from_millis(1) };
/// For so long it is watched how quickly the rest is proven.
const WATCHED: Duration = Duration::from_secs(60);

/// Measures both times. A second argument is another number of registrations.
pub fn run(out: &mut impl Write) -> Result<Verdict> {
    let count = count_argument(REGISTRATIONS)?;
    let registrations = corpus::open(count)?;
    let Shape { first, head, .. } = MAIN_NETWORK;
    let runtime = tokio::runtime::Runtime::new()?;
    let chain = Chain::new(MAIN_NETWORK, &registrations)?;
    runtime.block_on(async {
        let url = client::serve(Arc::new(chain), PACE).await?;
        let (start, node) = (Instant::now(), Node::start(&url, first)?);
        let validators = node.ready(head).await?;
        ensure!(validators == count, "{validators} of {count} validators are known");
        let ready = start.elapsed();
        let blocks = head.saturating_sub(first);
        writeln!(
            out,
            "{blocks} blocks, {count} registrations; {:?} for a request, {:?} more for a block whose receipts are read",
            PACE.request, PACE.block
        )?;
        let (watch, before) = (Instant::now(), node.proven());
        tokio::time::sleep(WATCHED).await;
        let proven = node.proven().context("nothing was proven")?;
        let done = proven.saturating_sub(before.unwrap_or(first)).max(1);
        let left = u32::try_from(head.saturating_sub(proven) / done)?;
        let all = watch.elapsed().saturating_mul(left.saturating_add(1));
        writeln!(out, "{done} blocks were proven in {:.0} s", watch.elapsed().as_secs_f64())?;
        writeln!(
            out,
            "duties begin after {:.1} minutes; everything is proven after {:.1} hours more",
            ready.as_secs_f64() / 60.0,
            all.as_secs_f64() / 3600.0
        )?;
        let epochs = |time: Duration| time.as_secs_f64() / number(SLOTS_PER_EPOCH * SECONDS_PER_SLOT);
        let audit = goals::FIRST_START_AUDIT.judge(epochs(all));
        let duties = goals::FIRST_START_DUTIES.judge(epochs(ready));
        Ok(Verdict::of(duties, [audit]).if_default(count == REGISTRATIONS))
    })
}
