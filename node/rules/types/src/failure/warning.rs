//! Warnings about a duty: problems, on the chain or at this node, that are recorded even if the duty
//! succeeded.

use super::FailureReason;

crate::named_enum! {
    /// A problem with a duty, such as late inclusion or a wrong head, that is recorded whether or not the
    /// duty succeeded.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
    pub enum Warning {
        /// The duty's signed message, such as an attestation, was not included in any block by the end of the
        /// following epoch.
        NotIncluded => "not_included",
        /// The attestation was included, but not in the earliest possible block.
        IncludedLate => "included_late",
        /// The attestation's head is not the canonical block at its slot.
        WrongHead => "wrong_head",
        /// The attestation's target is not the canonical block at the start of its epoch.
        WrongTarget => "wrong_target",
        /// The slot after a sync committee message has no block, so the message cannot be included.
        NoNextBlock => "no_next_block",
        /// The block was proposed, and is not in the canonical chain.
        NotCanonical => "not_canonical",
        /// The block is in the canonical chain, but its payload is not.
        PayloadNotIncluded => "payload_not_included",
        /// It is unknown whether the duty's signed message was included on chain, because this node did not
        /// check every block that could include it.
        NotChecked => "not_checked",
        /// A reorg changed the validator's duty assignment, so the duty that we ran is not the one on the
        /// canonical chain.
        Reassigned => "reassigned",
        /// This node withheld its signature, because the validator's doppelganger check had not finished.
        UnderObservation => "under_observation",
        /// This node withheld its signature, because the validator was recently moved to our committee and
        /// its previous operators may still be signing for it.
        AfterMove => "after_move",
        /// This node withheld its signature, because its copy of the SSV registry was stale.
        RegistryLag => "registry_lag",
        /// This node withheld its signature, because a validator of the same owner was slashed or attested
        /// twice.
        Braked => "braked",
        /// This node's clock differed from its beacon nodes' clocks when the duty started.
        ClockOff => "clock_off",
        /// Our beacon node built a block whose fee recipient differs from the one that the validator's owner
        /// has set.
        OtherFeeRecipient => "other_fee_recipient",
        /// One of our messages for this duty could not be published to any peer.
        NotPublished => "not_published",
    }
}

impl Warning {
    /// Returns `true` if the warning comes from checking the beacon chain after the duty, for example for
    /// late inclusion. Returns `false` if this node raises it while the duty runs.
    #[must_use]
    pub const fn is_found_on_chain(self) -> bool {
        match self {
            Self::NotIncluded
            | Self::IncludedLate
            | Self::WrongHead
            | Self::WrongTarget
            | Self::NoNextBlock
            | Self::NotCanonical
            | Self::PayloadNotIncluded
            | Self::NotChecked
            | Self::Reassigned => true,
            Self::UnderObservation
            | Self::AfterMove
            | Self::RegistryLag
            | Self::Braked
            | Self::ClockOff
            | Self::OtherFeeRecipient
            | Self::NotPublished => false,
        }
    }

    /// Returns a human-readable description of the warning.
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::NotIncluded => {
                "A beacon node accepted the signed object, but no block included it by the end of the following epoch."
            }
            Self::IncludedLate => {
                "The attestation was included, but not in the earliest possible block: it was late, or that block left it out."
            }
            Self::WrongHead => {
                "The attestation's head is not the canonical block at that slot: the beacon node had not seen the block yet, or the block was late."
            }
            Self::WrongTarget => {
                "The attestation's target is not the canonical block at the start of the epoch."
            }
            Self::NoNextBlock => {
                "The slot after the sync committee message has no block, and no other block can include the message."
            }
            Self::NotCanonical => {
                "The block was submitted, but the canonical chain has a different block at that slot, or none."
            }
            Self::PayloadNotIncluded => {
                "The block is on the chain, but the next block does not build on its payload. A self-built block then pays no fees. A builder still pays its bid if the block had enough attestations, but not what it only promised."
            }
            Self::NotChecked => {
                "The node did not check every block that could include the duty or its block's payload: it was busy, was started later, or its beacon node did not return the block."
            }
            Self::Reassigned => {
                "A reorg changed the epoch's duties after this one was scheduled: on the canonical chain the validator has a different assignment, so this attestation cannot be included."
            }
            Self::UnderObservation => {
                "This node did not sign, because the validator may also be running elsewhere; the duty was left to the rest of the committee."
            }
            Self::AfterMove => {
                "This node did not sign, because the validator was moved here and waits for the chain; the duty was left to the rest of the committee."
            }
            Self::RegistryLag => {
                "This node did not sign, because its registry was out of date and the validator may have moved to other operators; the duty was left to the rest of the committee."
            }
            Self::Braked => {
                "This node did not sign, because a validator of the same owner was slashed or attested twice; the duty was left to the rest of the committee."
            }
            Self::ClockOff => {
                "When the duty started, this node's clock differed from its beacon nodes' clocks by more than 100 ms."
            }
            Self::OtherFeeRecipient => {
                "The beacon node built a block with a different fee recipient than the owner has set."
            }
            Self::NotPublished => {
                "This node had messages about the duty to publish, but no peer was connected, none accepted them, or they were not signed in time."
            }
        }
    }

    /// Returns advice for this node's operator on how to respond to the warning.
    #[must_use]
    pub const fn advice(self) -> &'static str {
        match self {
            Self::NotIncluded => {
                "Check when the duty was submitted. If it was late, the record shows who delayed it. If not, check that your beacon node has enough peers: it may not have propagated the attestation."
            }
            Self::IncludedLate => {
                "Check when the attestation was submitted. After two thirds of the slot it is too late for the next block; if it was earlier, the block's proposer left it out."
            }
            Self::WrongHead => {
                "This is normal occasionally, when the block itself is late. If most attestations have this warning, the round leader's beacon node is lagging."
            }
            Self::WrongTarget => {
                "This is normal occasionally, at the start of an epoch. Otherwise the round leader's beacon node sees a different chain."
            }
            Self::NoNextBlock => "Nothing: the next slot's proposer missed its block.",
            Self::NotCanonical => {
                "Check when the block was submitted. A late block can be orphaned by the next one: check proposals.delay_ms, the relay, and who delayed the round."
            }
            Self::PayloadNotIncluded => "The record names the cause, and who was to publish the payload.",
            Self::NotChecked => {
                "Nothing, if it is rare. If it happens often, `capstan status` shows whether the node is overloaded or its beacon node fails."
            }
            Self::Reassigned => {
                "Nothing, for the few duties right after a reorg. If it happens often, your beacon node reorgs a lot: check its peers and its load."
            }
            Self::UnderObservation => {
                "Wait: the doppelganger check ends when a committee quorum is seen, or after two epochs without activity. If it does not end although the committee is down, the validator is running elsewhere."
            }
            Self::AfterMove => FailureReason::HeldAfterMove.advice(),
            Self::RegistryLag => FailureReason::RegistryTooOld.advice(),
            Self::Braked => {
                "If the committee still signs, too few of its operators have paused: tell them and the owner. `capstan status` says when the pause ends here."
            }
            Self::ClockOff => {
                "Check that chrony or systemd-timesyncd runs on this machine and at the beacon nodes."
            }
            Self::OtherFeeRecipient => {
                "Check that the beacon node accepts the fee recipients (from Gloas on, the proposer preferences) that this node sends, and that its settings do not override them."
            }
            Self::NotPublished => {
                "Check this node's peers in /v1/peers and that its ports are reachable. If it has peers, `capstan duty` shows whether it waited for its remote signer or its CPU; if not, a connection may be too slow for the traffic."
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique_lead_back_and_are_told_in_sentences() {
        for warning in Warning::ALL {
            assert_eq!(Warning::from_name(warning.name()), Some(warning));
            assert!(warning.description().ends_with('.') && warning.advice().ends_with('.'), "{warning}");
            assert!(FailureReason::from_name(warning.name()).is_none(), "{warning}");
        }
        assert_eq!(Warning::from_name("lost"), None);
    }
}
