//! A batch that a node refuses as a whole is offered to it in halves, so that one item does not cost the others.
//!
//! The API has a list of refused items for most batches, but not every client gives it, and some stop at the first bad item. Whoever got
//! the others already takes them a second time.
//!
//! **Bound**: [`MAX_HALVES`] further requests for one batch and node. What is left then counts as refused together.

use crate::http::Request;
use crate::http::call::Call;
use crate::http::error::{CallError, ItemFailure, Result};
use crate::http::json::encode;
use bytes::Bytes;
use futures::future::join_all;
use serde::Serialize;
use std::ops::Range;

/// Enough to single out one item among thousands, or each of 16.
const MAX_HALVES: usize = 32;

/// A list in JSON, of which any part can be sent.
#[derive(Debug)]
pub(crate) struct Batch {
    template: Request,
    items: Vec<Bytes>,
    at_once: usize,
}

impl Batch {
    /// The items, to be posted to `path`, with the name of a fork for the calls that want one.
    pub fn new<T: Serialize>(
        call: Call,
        path: &str,
        fork: Option<&'static str>,
        items: &[T],
    ) -> Result<Self> {
        let mut template = Request::get(path.into());
        if let Some(fork) = fork {
            template = template.version(fork);
        }
        let items = items.iter().map(|item| encode(call, item)).collect::<Result<_, _>>()?;
        // Grandine reads aggregates into a list of `TARGET_AGGREGATORS_PER_COMMITTEE`.
        let at_once = if call == Call::SubmitAggregates { 16 } else { usize::MAX };
        Ok(Self { template, items, at_once })
    }

    /// One request with all items.
    pub fn whole(&self) -> Request {
        self.request(0..self.items.len())
    }

    fn request(&self, part: Range<usize>) -> Request {
        let items = self.items.get(part).unwrap_or_default().join(&b',');
        self.template.with_body([b"[", items.as_slice(), b"]"].concat().into())
    }

    /// Offers every item through `send`.
    ///
    /// # Errors
    /// With the places of the items that were not taken; without, as the node said it, when it took none and named none.
    pub async fn offer<F: Future<Output = Result<(), CallError>>>(
        &self,
        call: Call,
        send: impl Fn(Request) -> F,
    ) -> Result<(), CallError> {
        let count = self.items.len();
        let starts = (0..count).step_by(self.at_once);
        let mut parts: Vec<_> =
            starts.map(|start| start..start.saturating_add(self.at_once).min(count)).collect();
        let (mut halves, mut failed) = (0_usize, Vec::new());
        while !parts.is_empty() {
            let answers = join_all(parts.iter().map(|part| send(self.request(part.clone())))).await;
            for (part, answer) in std::mem::take(&mut parts).into_iter().zip(answers) {
                let Some(error) = answer.err().and_then(|error| unless_known(call, part.len(), error)) else {
                    continue;
                };
                if part.len() > 1 && halves < MAX_HALVES && may_be_about_one(call, &error) {
                    let middle = part.start.midpoint(part.end);
                    parts.extend([part.start..middle, middle..part.end]);
                    halves = halves.saturating_add(2);
                } else {
                    failed.push((part, error));
                }
            }
        }
        summary(failed, count)
    }
}

fn listed(error: &CallError) -> &[ItemFailure] {
    if let CallError::Status { failures, .. } = error { failures } else { &[] }
}

/// A refusal of `count` items, without the preferences that the node has already: they are sent again whenever it may have lost them.
fn unless_known(call: Call, count: usize, mut error: CallError) -> Option<CallError> {
    let is_known = |message: &str| {
        let letters = message.to_lowercase().replace([' ', '_'], "");
        ["alreadyknown", "alreadyseen", "duplicate"].iter().any(|words| letters.contains(words))
    };
    let (Call::SubmitPreferences, CallError::Status { message, failures, .. }) = (call, &mut error) else {
        return Some(error);
    };
    if failures.is_empty() {
        return (count > 1 || !is_known(message)).then_some(error);
    }
    failures.retain(|item| !is_known(&item.message));
    (!failures.is_empty()).then_some(error)
}

/// Whether a smaller batch may fare better.
fn may_be_about_one(call: Call, error: &CallError) -> bool {
    let is_about_the_body = matches!(error, CallError::Status { status: 400 | 413 | 422, .. })
        || call.is_itemwise() && matches!(error, CallError::Status { status: 500, .. });
    is_about_the_body && listed(error).is_empty() && !error.says_no_relay()
}

/// The failures of parts as one answer to the whole batch of `count` items. It is final only if all of them are.
fn summary(mut failed: Vec<(Range<usize>, CallError)>, count: usize) -> Result<(), CallError> {
    failed.sort_by_key(|(part, _)| part.start);
    let Some((_, first)) = failed.first() else { return Ok(()) };
    let unnamed = failed.iter().filter(|(_, error)| listed(error).is_empty());
    let passing = unnamed.clone().map(|(_, error)| error).find(|error| !error.is_final());
    if unnamed.map(|(part, _)| part.len()).sum::<usize>() == count {
        return Err(passing.unwrap_or(first).clone());
    }
    let status =
        passing.map_or(400, |error| if let CallError::Status { status, .. } = error { *status } else { 408 });
    let mut failures = Vec::new();
    for (part, error) in &failed {
        let named = listed(error);
        if named.is_empty() {
            failures.extend(part.clone().map(|index| ItemFailure { index, message: error.to_string() }));
        }
        failures.extend(named.iter().filter_map(|item| {
            Some(ItemFailure { index: part.clone().nth(item.index)?, message: item.message.clone() })
        }));
    }
    Err(CallError::Status { status, message: "part of the batch was not accepted".into(), failures })
}
