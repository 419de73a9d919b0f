//! Chooses among the sources' checkpoints.

use std::collections::BTreeSet;

use checkpoint::Head;

use super::Proofs;
use super::source::{Source, Trust};
use crate::ErrorCode;

/// One source's checkpoints for our network: at least one, and at most one per block.
pub(super) struct Listing {
    /// A node's own peer id.
    pub node: Option<String>,
    pub heads: Vec<Head>,
    /// A node's claimed proof counts, by block.
    pub proofs: Vec<(u64, Proofs)>,
}

/// A source, with its checkpoint list or its error.
pub(super) type Answer<'a> = (&'a Source, Result<Listing, String>);

/// The chosen, trusted checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    /// Its block and digest.
    pub head: Head,
    /// The sources that offer it, each with its own header: a liar may pair the trusted digest with another
    /// block or size.
    pub sources: Vec<(Source, Head)>,
    /// Warnings for the operator about sources that failed, have a conflicting checkpoint, or are trusted
    /// without TLS.
    pub warnings: Vec<String>,
}

/// Why there is no checkpoint. `said` is each source's response.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages say what the fields are")]
#[non_exhaustive]
pub enum FetchError {
    #[error(
        "no source has a checkpoint with the given digest ({said}): check the digest, or use the digest of a checkpoint that \
         the sources offer"
    )]
    OtherDigest { said: String },
    #[error(
        "the checkpoint is too old: it must be newer than block {needed} ({said}). Use newer sources, and update or remove the digest"
    )]
    TooOld { needed: u64, said: String },
    #[error(
        "too few sources agree on a checkpoint: {needed} required ({said}). Fix or add sources, or give the checkpoint's digest"
    )]
    TooFew { needed: usize, said: String },
    #[error("the node serves no checkpoint ({said})")]
    OwnNode { said: String },
    #[error(
        "the sources disagree on the checkpoint of block {block} ({said}): identify and remove the faulty sources"
    )]
    Disagreement { block: u64, said: String },
    #[error("cannot fetch the checkpoint ({said}): try again, or add a source")]
    Download { said: String },
    #[error("cannot store the checkpoint: {0}. Check free disk space")]
    Store(std::io::Error),
}

impl FetchError {
    /// The code for programs.
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::TooFew { .. } | Self::OwnNode { .. } | Self::Download { .. } => {
                ErrorCode::CheckpointUnavailable
            }
            Self::OtherDigest { .. } | Self::TooOld { .. } | Self::Disagreement { .. } => {
                ErrorCode::CheckpointUnusable
            }
            Self::Store(_) => ErrorCode::StorageFailed,
        }
    }
}

/// Picks the newest trusted checkpoint after `newer_than`.
pub(super) fn choose(
    answers: &[Answer<'_>],
    trust: Trust,
    newer_than: Option<u64>,
) -> Result<Found, FetchError> {
    let told = || answers.iter().filter_map(|(source, told)| Some((*source, told.as_ref().ok()?)));
    let having = |head: Head| told().filter(move |(_, told)| told.heads.contains(&head));
    let is_vouched_for = |head: &Head| match trust {
        Trust::Digest(digest) => head.digest == digest,
        Trust::Agreement(needed) => {
            // Peer ids are compared only among agreeing sources, so faking one cannot cancel an honest node.
            let mut nodes = BTreeSet::new();
            let is_another =
                |(_, told): &(_, &Listing)| told.node.clone().is_none_or(|node| nodes.insert(node));
            having(*head).filter(is_another).count() >= needed
        }
    };
    let vouched: Vec<Head> = told().flat_map(|(_, told)| told.heads.clone()).filter(is_vouched_for).collect();
    let said =
        |block| answers.iter().map(|answer| describe_offer(answer, block)).collect::<Vec<_>>().join("; ");
    let Some(head) = vouched.iter().copied().max_by_key(|head| head.block) else {
        let said = said(None);
        return Err(match trust {
            Trust::Digest(_) => FetchError::OtherDigest { said },
            Trust::Agreement(1) => FetchError::OwnNode { said },
            Trust::Agreement(needed) => FetchError::TooFew { needed, said },
        });
    };
    let is_contested = |one: &&Head| vouched.iter().any(|other| other.block == one.block && other != *one);
    if let Some(contested) =
        vouched.iter().find(is_contested).filter(|_| matches!(trust, Trust::Agreement(_)))
    {
        return Err(FetchError::Disagreement { block: contested.block, said: said(Some(contested.block)) });
    }
    if let Some(needed) = newer_than.filter(|needed| head.block <= *needed) {
        return Err(FetchError::TooOld { needed, said: said(None) });
    }
    let warning = |answer: &Answer<'_>| match &answer.1 {
        Err(_) => Some(format!("checkpoint source failed: {}", describe_offer(answer, None))),
        Ok(told) => {
            let differs = |one: &&Head| !vouched.contains(one) && is_contested(one);
            let other = told.heads.iter().find(differs)?;
            let theirs = describe_offer(answer, Some(other.block));
            Some(format!(
                "checkpoint source disagrees and is ignored: {theirs}. Find out why, or remove the source"
            ))
        }
    };
    let claim = |(source, told): (&Source, &Listing)| {
        let is_it = |one: &&Head| one.digest == head.digest && vouched.contains(one);
        Some((source.clone(), *told.heads.iter().find(is_it)?))
    };
    let mut sources: Vec<_> = told().filter_map(claim).collect();
    // Smallest first, so a lie is never slower than the truth.
    sources.sort_by_key(|(_, head)| head.length);
    Ok(Found { head, sources, warnings: answers.iter().filter_map(warning).collect() })
}

/// A source's offer for `block`, or its newest.
fn describe_offer((source, told): &Answer<'_>, block: Option<u64>) -> String {
    match told
        .as_ref()
        .map(|told| told.heads.iter().max_by_key(|head| (Some(head.block) == block, head.block)))
    {
        Ok(Some(head)) => format!("{source} has {} at block {}", head.digest, head.block),
        Ok(None) => format!("{source} has none"),
        Err(why) => format!("{source}: {why}"),
    }
}
