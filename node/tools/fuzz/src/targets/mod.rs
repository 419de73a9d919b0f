//! The targets and their seeds.

mod ceremony;
mod collector;
mod consensus;
mod contract_events;
mod gossip;
mod interchange;
mod peers;
mod receipts;
mod runners;
mod ssz;

use crate::{seeds, tape};

pub use gossip::reaches_the_signatures;

/// One target.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// Its name on the command line.
    pub name: &'static str,
    /// Runs it on one input; panics if an invariant is broken.
    pub run: fn(&[u8]),
    /// Valid inputs to begin with.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

/// All targets.
pub const TARGETS: &[Target] = &[
    Target { name: "gossip_message", run: gossip::message, seeds: seeds::gossip_messages },
    Target { name: "gossip_author", run: peers::author, seeds: seeds::gossip_messages },
    Target { name: "gossip_rpcs", run: peers::rpcs, seeds: peers::rpc_seeds },
    Target { name: "signed_message", run: ssz::signed_message, seeds: seeds::signed_messages },
    Target { name: "ssv_message", run: ssz::ssv_message, seeds: seeds::ssv_messages },
    Target { name: "qbft_message", run: ssz::qbft_message, seeds: seeds::qbft_messages },
    Target { name: "partial_signatures", run: ssz::partial_signatures, seeds: seeds::partial_signatures },
    Target { name: "consensus_value", run: ssz::consensus_value, seeds: seeds::consensus_values },
    Target { name: "handshake", run: peers::handshake, seeds: seeds::handshakes },
    Target { name: "node_info", run: peers::node_info, seeds: seeds::node_infos },
    Target { name: "record", run: peers::record, seeds: seeds::records },
    Target { name: "record_entries", run: peers::record_entries, seeds: seeds::record_entries },
    Target { name: "ceremony_message", run: ceremony::message, seeds: ceremony::messages },
    Target { name: "ceremony_round", run: ceremony::round, seeds: ceremony::rounds },
    Target { name: "ceremony_request", run: ceremony::request, seeds: ceremony::requests },
    Target { name: "ceremony_text", run: ceremony::text, seeds: ceremony::texts },
    Target { name: "qbft", run: consensus::run, seeds: tape::seeds },
    Target { name: "runners", run: runners::run, seeds: tape::seeds },
    Target { name: "collector", run: collector::run, seeds: tape::seeds },
    Target { name: "contract_events", run: contract_events::run, seeds: tape::seeds },
    Target { name: "interchange", run: interchange::run, seeds: interchange::seeds },
    Target { name: "receipt_proof", run: receipts::run, seeds: receipts::seeds },
];

/// The target of this name.
#[must_use]
pub fn by_name(name: &str) -> Option<&'static Target> {
    TARGETS.iter().find(|target| target.name == name)
}
