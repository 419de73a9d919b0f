//! Gossip size limits, as ssv 2.5 derives them (`ssv message/validation/const.go`).

use super::SlotForks;
use crate::role::SsvFork;

/// Limits in bytes. A message above one of them is refused before it is decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GossipLimits {
    /// Largest data of a consensus message.
    pub max_consensus_len: usize,
    /// Largest data of a partial signature message.
    pub max_partial_signatures_len: usize,
}

/// Adds ssv 2.5's encoding allowance: 5 % and 4 bytes.
const fn with_overhead(len: usize) -> usize {
    len.saturating_add(len / 20).saturating_add(4)
}

const SIGNERS: usize = 13;
const RSA_SIGNATURE: usize = 256;
const MESSAGE_ID: usize = 56;
const JUSTIFICATIONS: usize = SIGNERS.saturating_mul(3_616 + 50_624);
const CONSENSUS: usize =
    with_overhead((8 + 8 + 8 + MESSAGE_ID + 32 + 8_usize).saturating_add(JUSTIFICATIONS));
const PARTIAL_SIGNATURES_ALAN: usize = with_overhead(8 + 8 + 1_000 * 144);
const PARTIAL_SIGNATURES_GLOAS: usize = with_overhead(8 + 8 + 5_048 * 144);
/// With the largest data of any fork, which is that of partial signatures.
const SIGNED: usize = (SIGNERS * RSA_SIGNATURE + SIGNERS * 8 + 8 + MESSAGE_ID)
    .saturating_add(PARTIAL_SIGNATURES_GLOAS)
    .saturating_add(crate::message::MAX_FULL_DATA_LEN);

// The figures of ssv 2.5.
const _: () = assert!(CONSENSUS == 740_506);
const _: () = assert!(PARTIAL_SIGNATURES_ALAN == 151_220);
const _: () = assert!(PARTIAL_SIGNATURES_GLOAS == 763_278);
const _: () = assert!(GossipLimits::MAX_MESSAGE_LEN == 9_613_394);

impl GossipLimits {
    /// Largest payload of a gossip message or an RPC; the same in every fork.
    pub const MAX_MESSAGE_LEN: usize = with_overhead(SIGNED);

    /// The limits under these forks. Boole and Gloas raised the number of partial signatures, and so the size
    /// limit. For Boole the larger limit applies, although a branch of ssv 2.3 kept the smaller.
    #[must_use]
    pub const fn of(forks: SlotForks) -> Self {
        let max_partial_signatures_len = match (forks.beacon.is_gloas(), forks.ssv) {
            (true, _) => PARTIAL_SIGNATURES_GLOAS,
            (false, SsvFork::Alan) => PARTIAL_SIGNATURES_ALAN,
            (false, SsvFork::Boole) => crate::message::SsvMessage::max_data_len(SsvFork::Boole),
        };
        Self { max_consensus_len: CONSENSUS, max_partial_signatures_len }
    }
}
