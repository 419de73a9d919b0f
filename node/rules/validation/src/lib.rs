//! Gossip validation: accept, ignore or reject a message.
//!
//! ssv 2.3's rules run in order, up to the first that fails, without changing any state:
//! [`Context::examine`] decodes a message and applies the stateless rules, [`Examined::judge`] the rest, such
//! as duplicate checks. The result is a [`Candidate`]: the decoded message, the RSA signatures still to
//! verify (by the caller, on its crypto pool) and an [`Update`] of the seen state. The caller calls
//! [`SeenState::commit`] only if the signatures are valid and it acts on the message. The commit checks the
//! seen state again, because another message may have arrived in between.
//!
//! ```text
//! bytes, topic, forwarder, receive time
//!   rules::envelope   size, SSZ, signatures and signers             1 to 18
//!   rules::address    domain, role, committee, validator, topic    19 to 28
//!   rules::consensus  one QBFT message                             29 to 45, then 46 to 55
//!   rules::partial    one bundle of partial signatures             57 to 65, then 66 to 75
//!   (the caller)      RSA                                          56, 76
//! ```
//!
//! The numbers count ssv 2.3's rules (`message/validation`) in order. Each [`Refusal`] carries its
//! numbers, and [`Refusal::verdict`] is the whole policy. This crate's `RULES.md` lists them all. Order
//! matters: a message that breaks two rules must get the same verdict as in other implementations. Rules that
//! no received message can break have no refusal: an absent message (4, 14), a registry that fails to answer
//! (12; ours is in memory), data above the consensus limit (16, 29; the SSZ limit is lower), a failing hash
//! (34). Rules that it has gained since ssv 2.5.2 share the numbers 20, 34 and 44.
//!
//! # Deviations
//!
//! * Rules 34 and 44 also limit a round change's justifications and an aggregator committee's value. One
//!   operator could make every node relay megabytes per round.
//! * A second version of a step is not relayed, from any peer: nodes that reject it would blame us. Nobody is
//!   penalised for it (node/decisions/0054).
//! * Fork: domain, role, topic, leader and limits follow the fork of the message's own slot
//!   (`SIPs sips/network_topics_minhash.md`); the branches of ssv 2.3 use the wall clock. A message whose
//!   content does not decode has no slot and is judged under the fork of its receive time until rule 30 or 58
//!   refuses it.
//! * Partial signatures of a committee role may name validators outside the committee, as in ssv 2.3. The
//!   SIP would ignore them, but a registry that lags by a block would then silence its own committee.
//! * An accepted message is remembered for two epochs and four slots; ssv 2.3 forgets a forwarder's
//!   message ID an epoch and two slots after its last access. Only messages that are never late
//!   (registrations, exits) live so long.
//! * Boole's partial signatures may be as large as its types allow; a branch of ssv 2.3 kept the smaller
//!   limit.
//!
//! Source: `ssv message/validation`.

#![cfg_attr(not(test), deny(clippy::arithmetic_side_effects))]

mod candidate;
mod inbound;
mod ports;
mod refusal;
mod rules;
mod seen;
#[cfg(test)]
mod tests;
mod verdict;

pub use candidate::{Candidate, Content, SignatureCheck};
pub use inbound::{Inbound, PeerKey, Topic, claimed_id};
pub use ports::{
    CommitteeView, DutyKnowledge, DutyView, NoDuties, RegistryView, ValidatorStanding, ValidatorView,
};
pub use refusal::{Refusal, Rule};
pub use rules::{Context, Examined};
pub use seen::{SeenState, Update};
pub use verdict::Verdict;
