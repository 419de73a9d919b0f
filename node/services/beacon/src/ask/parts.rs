//! Retries a rejected batch in halves, so that one bad item does not make a beacon node drop the others.
//!
//! The API lists the rejected items for most batches, but not every client does, and some stop at the first
//! bad item. Resending accepted items is harmless.
//!
//! **Bound**: [`MAX_HALVES`] further requests per batch and node. The remaining parts then count as rejected.

use crate::http::Request;
use crate::http::call::Call;
use crate::http::error::{CallError, ItemFailure, Result};
use crate::http::json::encode;
use bytes::Bytes;
use futures::future::join_all;
use serde::Serialize;
use std::ops::Range;

/// Enough to isolate one bad item in thousands, or each of 16.
const MAX_HALVES: usize = 32;

/// A JSON list that can be submitted in parts.
#[derive(Debug)]
pub(crate) struct Batch {
    template: Request,
    items: Vec<Bytes>,
    at_once: usize,
}

impl Batch {
    /// Encodes `items` for a POST to `path`. `fork` sets the version header, if one is needed.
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

    /// Submits all items with `send`.
    ///
    /// # Errors
    /// Lists the indices of the rejected items, or is the node's own error if it accepted none, listed none
    /// and gave no different reasons.
    pub async fn send_all<F: Future<Output = Result<(), CallError>>>(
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
                let Some(error) = answer.err().and_then(|error| without_duplicates(call, part.len(), error))
                else {
                    continue;
                };
                if part.len() > 1 && halves < MAX_HALVES && may_succeed_in_parts(call, &error) {
                    let middle = part.start.midpoint(part.end);
                    parts.extend([part.start..middle, middle..part.end]);
                    halves = halves.saturating_add(2);
                } else {
                    failed.push((part, error));
                }
            }
        }
        merge_failures(call, failed, count)
    }
}

fn item_failures(error: &CallError) -> &[ItemFailure] {
    if let CallError::Status { failures, .. } = error { failures } else { &[] }
}

/// Drops "already known" failures from the error for `count` preferences, which are resent whenever a node
/// may have lost them.
fn without_duplicates(call: Call, count: usize, mut error: CallError) -> Option<CallError> {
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

/// Whether a smaller batch might succeed.
fn may_succeed_in_parts(call: Call, error: &CallError) -> bool {
    let is_about_the_body = matches!(error, CallError::Status { status: 400 | 413 | 422, .. })
        || call.is_itemwise() && matches!(error, CallError::Status { status: 500, .. });
    is_about_the_body && item_failures(error).is_empty() && !error.says_no_relay()
}

/// Merges the parts' failures into one result for the batch of `count` items; final only if all of them are.
fn merge_failures(
    call: Call,
    mut failed: Vec<(Range<usize>, CallError)>,
    count: usize,
) -> Result<(), CallError> {
    failed.sort_by_key(|(part, _)| part.start);
    let Some((_, first)) = failed.first() else { return Ok(()) };
    let unnamed = failed.iter().filter(|(_, error)| item_failures(error).is_empty());
    let passing = unnamed.clone().map(|(_, error)| error).find(|error| !error.is_final());
    // One item's reason, such as "already known", must not stand for another's, which may pass.
    let has_reasons_by_item = failed.iter().all(|(_, error)| may_succeed_in_parts(call, error))
        && failed.iter().any(|(_, error)| error.to_string() != first.to_string());
    if !has_reasons_by_item && unnamed.map(|(part, _)| part.len()).sum::<usize>() == count {
        return Err(passing.unwrap_or(first).clone());
    }
    let status =
        passing.map_or(400, |error| if let CallError::Status { status, .. } = error { *status } else { 408 });
    let mut failures = Vec::new();
    for (part, error) in &failed {
        let named = item_failures(error);
        if named.is_empty() {
            failures.extend(part.clone().map(|index| ItemFailure { index, message: error.to_string() }));
        }
        failures.extend(named.iter().filter_map(|item| {
            Some(ItemFailure { index: part.clone().nth(item.index)?, message: item.message.clone() })
        }));
    }
    Err(CallError::Status { status, message: "part of the batch was not accepted".into(), failures })
}
