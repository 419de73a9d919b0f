//! The kinds of Beacon API call, and the time budget of each.
//!
//! A kind names its call everywhere: in the budget table, errors, logs and metric labels. Timeouts are
//! taken once from the timetable ([`Budgets::for_slot`]); no call site hard-codes one.

use std::time::Duration;

use types::rules::Timetable;

use crate::http::error::CallError;

types::named_enum! {
    /// A kind of call (beacon-APIs operation), without its arguments.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum Call {
        /// `GET /eth/v1/beacon/genesis`
        Genesis => "genesis",
        /// `GET /eth/v1/config/spec`
        Spec => "spec",
        /// `GET /eth/v1/node/version`
        Version => "version",
        /// `GET /eth/v1/node/syncing`
        Syncing => "syncing",
        /// `POST /eth/v1/beacon/states/head/validators`
        Validators => "validators",
        /// `POST /eth/v1/validator/duties/attester/{epoch}`
        AttesterDuties => "attester_duties",
        /// `POST /eth/v1/validator/duties/sync/{epoch}`
        SyncDuties => "sync_duties",
        /// `GET /eth/v1/validator/duties/proposer/{epoch}`
        ProposerDuties => "proposer_duties",
        /// `POST /eth/v1/validator/duties/ptc/{epoch}`
        PtcDuties => "ptc_duties",
        /// `GET /eth/v1/validator/attestation_data`
        AttestationData => "attestation_data",
        /// `GET /eth/v1/beacon/headers/{block_root}`
        Header => "header",
        /// `GET /eth/v3/validator/blocks/{slot}`, from Gloas on `POST /eth/v4/validator/blocks/{slot}`
        ProduceBlock => "produce_block",
        /// `GET /eth/v1/validator/payload_attestation_data`
        PayloadAttestationData => "payload_attestation_data",
        /// `GET /eth/v2/validator/aggregate_attestation`
        Aggregate => "aggregate",
        /// `GET /eth/v1/validator/sync_committee_contribution`
        Contribution => "contribution",
        /// `POST /eth/v2/beacon/pool/attestations`
        SubmitAttestations => "submit_attestations",
        /// `POST /eth/v1/beacon/pool/sync_committees`
        SubmitSyncMessages => "submit_sync_messages",
        /// `POST /eth/v2/beacon/blocks` and `POST /eth/v2/beacon/blinded_blocks`
        PublishBlock => "publish_block",
        /// `POST /eth/v1/beacon/execution_payload_envelopes`
        PublishPayload => "publish_payload",
        /// `GET /eth/v1/beacon/execution_payload_envelopes/{block_root}`
        Payload => "payload",
        /// `POST /eth/v1/beacon/pool/payload_attestations`
        SubmitPayloadAttestations => "submit_payload_attestations",
        /// `POST /eth/v1/validator/proposer_preferences`
        SubmitPreferences => "submit_preferences",
        /// `POST /eth/v1/validator/builder_preferences`
        SubmitBuilderPreferences => "submit_builder_preferences",
        /// `POST /eth/v2/validator/aggregate_and_proofs`
        SubmitAggregates => "submit_aggregates",
        /// `POST /eth/v1/validator/contribution_and_proofs`
        SubmitContributions => "submit_contributions",
        /// `POST /eth/v1/beacon/pool/voluntary_exits`
        SubmitExit => "submit_exit",
        /// `POST /eth/v1/validator/register_validator`
        RegisterValidators => "register_validators",
        /// `POST /eth/v1/validator/prepare_beacon_proposer`
        PrepareProposers => "prepare_proposers",
        /// `POST /eth/v1/validator/beacon_committee_subscriptions`
        CommitteeSubscriptions => "beacon_committee_subscriptions",
        /// `POST /eth/v1/validator/sync_committee_subscriptions`
        SyncSubscriptions => "sync_committee_subscriptions",
        /// `GET /eth/v1/beacon/states/head/finality_checkpoints`
        Finality => "finality_checkpoints",
        /// `GET /eth/v1/beacon/states/head/committees`
        Committees => "committees",
        /// `POST /eth/v1/validator/liveness/{epoch}`
        Liveness => "liveness",
        /// `GET /eth/v1/beacon/blinded_blocks/{block_id}`, from Gloas on
        /// `GET /eth/v2/beacon/blocks/{block_id}`
        BlockVotes => "block_votes",
        /// `GET /eth/v1/events`
        Events => "events",
        /// `GET /eth/v1/beacon/states/head/pending_deposits`, `pending_consolidations` and
        /// `pending_partial_withdrawals`, and `validators` for their balances
        Stakes => "stakes",
        /// `POST /eth/v1/beacon/rewards/attestations/{epoch}`
        Rewards => "rewards",
        /// All of `/eth/v1/beacon/rewards`, with the headers and proposers of past epochs, for reward
        /// accounting
        Earnings => "earnings",
        /// `GET /eth/v2/beacon/blocks/{block_root}`, from Gloas on its envelope, to see whom our block paid
        Payout => "payout",
        /// `GET /eth/v1/beacon/states/head/sync_committees`
        SyncCommittee => "sync_committee",
    }
}

impl Call {
    /// Whether each beacon node needs this call itself: it prepares duties, and is not gossiped, or only
    /// once.
    #[must_use]
    pub const fn is_for_every_node(self) -> bool {
        matches!(
            self,
            Self::PrepareProposers
                | Self::SubmitPreferences
                | Self::CommitteeSubscriptions
                | Self::SyncSubscriptions
        )
    }

    /// Whether a batch of this kind can be accepted in part, with an error that lists the rejected items.
    #[must_use]
    pub const fn is_itemwise(self) -> bool {
        matches!(
            self,
            Self::SubmitAttestations
                | Self::SubmitSyncMessages
                | Self::SubmitAggregates
                | Self::SubmitContributions
                | Self::SubmitPayloadAttestations
                | Self::SubmitPreferences
                | Self::SubmitBuilderPreferences
        )
    }

    /// Whether an error status for this call says nothing about the beacon node's health. Nodes return 500
    /// for a known block, a blinded one whose payload they lack, and anything for a builder they cannot
    /// reach. Duties work without headers, and without liveness and rewards, which some clients serve only
    /// with a flag. Prysm answers 503 for payload attestation data that may still change.
    #[must_use]
    pub(crate) const fn is_refused_with_any_status(self) -> bool {
        matches!(
            self,
            Self::PublishBlock
                | Self::PublishPayload
                | Self::RegisterValidators
                | Self::SubmitBuilderPreferences
                | Self::SubmitExit
                | Self::Header
                | Self::PayloadAttestationData
                | Self::Liveness
                | Self::Rewards
        )
    }

    /// Whether duties need every node to answer this call. The others are slow on healthy nodes too.
    pub(crate) const fn is_needed(self) -> bool {
        !matches!(self, Self::Stakes | Self::Rewards | Self::Earnings | Self::Payout | Self::SyncCommittee)
    }

    /// Whether a beacon node that leaves this call unanswered is ill itself, rather than its relay or a
    /// builder.
    #[must_use]
    pub const fn shows_illness(self) -> bool {
        self.is_needed() && !matches!(self, Self::RegisterValidators | Self::SubmitBuilderPreferences)
    }

    /// Whether a healthy beacon node may answer 404: it has no such object, or lacks an optional endpoint.
    const fn may_find_nothing(self) -> bool {
        let names_an_object = matches!(
            self,
            Self::Aggregate
                | Self::Contribution
                | Self::BlockVotes
                | Self::Payload
                | Self::Payout
                | Self::Earnings
        );
        names_an_object || matches!(self, Self::Version | Self::ProposerDuties | Self::PrepareProposers)
    }

    /// Whether this error is no answer to the call, as opposed to a refusal of what was asked or sent.
    #[must_use]
    pub const fn is_left_unanswered_by(self, error: &CallError) -> bool {
        if !matches!(error, CallError::Status { .. }) {
            return error.blames_node();
        }
        let is_an_answer =
            self.is_refused_with_any_status() || error.is_unknown_call() && self.may_find_nothing();
        !is_an_answer && (error.blames_node() || error.is_gateway_error() || error.is_rejected_unread())
    }

    /// Whether the call's duration measures the beacon node's latency (small response, constant work).
    #[must_use]
    pub const fn tells_latency(self) -> bool {
        match self {
            Self::Syncing | Self::AttestationData => true,
            Self::Genesis
            | Self::Spec
            | Self::Version
            | Self::Validators
            | Self::AttesterDuties
            | Self::SyncDuties
            | Self::ProposerDuties
            | Self::PtcDuties
            | Self::Header
            | Self::ProduceBlock
            | Self::PayloadAttestationData
            | Self::Aggregate
            | Self::Contribution
            | Self::SubmitAttestations
            | Self::SubmitSyncMessages
            | Self::PublishBlock
            | Self::PublishPayload
            | Self::Payload
            | Self::SubmitPayloadAttestations
            | Self::SubmitPreferences
            | Self::SubmitBuilderPreferences
            | Self::SubmitAggregates
            | Self::SubmitContributions
            | Self::SubmitExit
            | Self::RegisterValidators
            | Self::PrepareProposers
            | Self::CommitteeSubscriptions
            | Self::SyncSubscriptions
            | Self::Finality
            | Self::Committees
            | Self::Liveness
            | Self::BlockVotes
            | Self::Events
            | Self::Stakes
            | Self::Earnings
            | Self::Payout
            | Self::SyncCommittee
            | Self::Rewards => false,
        }
    }
}

/// One call's time limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    /// Timeout of the whole call, across all beacon nodes tried.
    pub total: Duration,
    /// How long to wait for one beacon node before also asking the next. The first request is not cancelled;
    /// the first response wins. For submissions, which go to all nodes at once, it is the delay before a
    /// dropped connection is retried.
    pub hedge_delay: Duration,
}

/// Time limits for every kind of call, and background task intervals.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Budgets {
    /// The timetable from which the others are taken.
    pub times: Timetable,
    /// Reads that a duty waits for: attestation data, aggregates, contributions.
    pub data: Budget,
    /// How long after the request to wait for more attestation data once some is usable.
    pub choice: Duration,
    /// Block production. All beacon nodes in step are asked at once; the others are also asked after the
    /// budget's failover delay.
    pub block: Budget,
    /// How long a beacon node that was far behind is not asked first for a block. It missed attestations, so
    /// its block would be worth less. One epoch, which is how long they can be included.
    pub keep_up: Duration,
    /// Submissions of signed objects.
    pub submit: Budget,
    /// Everything small: genesis, spec, version, syncing, finality, one block, subscriptions, preparations,
    /// registrations, exits.
    pub common: Budget,
    /// Lookups of duties, validators and liveness, which other work waits for: fast failover, but a long
    /// total timeout.
    pub duties: Budget,
    /// Other responses that grow with the validator count: committees, stakes, rewards.
    pub bulk: Budget,
    /// Opening the event stream, up to the response header. Long, because a node may send the header only
    /// with its first event, and a chain without blocks has no events.
    pub events_open: Budget,
    /// An event stream is reopened if it has not announced a head that its beacon node has had for this long.
    pub events_deaf: Duration,
    /// Interval between checks for a missed head event.
    pub events_look: Duration,
    /// Delay before reopening a closed event stream.
    pub events_pause: Duration,
    /// Health probe interval for a responsive node.
    pub probe: Duration,
    /// Retry interval for an unresponsive node.
    pub retry: Duration,
    /// Interval for rechecking which chain a beacon node is on.
    pub reverify: Duration,
    /// TCP (and TLS) connect timeout.
    pub connect: Duration,
    /// An idle pooled connection is closed after this time. Longer than two probes, which keep it open.
    pub idle: Duration,
}

impl Budgets {
    /// The budgets of a chain with this slot length.
    #[must_use]
    pub fn for_slot(slot: Duration) -> Self {
        let times = Timetable::new(slot);
        let common = Budget { total: times.request_timeout(), hedge_delay: times.request_hedge() };
        Self {
            times,
            data: Budget { total: times.data_timeout(), hedge_delay: times.data_hedge() },
            choice: times.data_choice(),
            block: Budget { total: times.block_timeout(), hedge_delay: times.block_hedge() },
            keep_up: slot * 32,
            submit: Budget { hedge_delay: times.retry_pause(), ..common },
            common,
            duties: Budget { total: times.bulk_timeout(), ..common },
            bulk: Budget { total: times.bulk_timeout(), hedge_delay: slot },
            events_open: Budget { total: Duration::from_secs(3_600), ..common },
            events_deaf: slot * 2,
            events_look: times.events_poll(),
            events_pause: times.events_pause(),
            probe: times.probe_pause(),
            retry: times.failed_probe_pause(),
            reverify: Duration::from_secs(300),
            connect: times.connect_timeout(),
            idle: (slot * 4).max(Duration::from_secs(60)),
        }
    }

    /// How long a response may take before its beacon node counts as late for such calls.
    #[must_use]
    pub fn max_wait(&self, call: Call) -> Duration {
        self.of(call).hedge_delay.max(self.choice)
    }

    /// The budget of a kind of call.
    #[must_use]
    pub const fn of(&self, call: Call) -> Budget {
        match call {
            Call::Genesis | Call::Spec | Call::Version | Call::Syncing | Call::Finality => self.common,
            Call::CommitteeSubscriptions | Call::SyncSubscriptions | Call::BlockVotes => self.common,
            Call::RegisterValidators | Call::PrepareProposers | Call::SubmitExit => self.common,
            Call::AttesterDuties | Call::SyncDuties | Call::ProposerDuties | Call::PtcDuties => self.duties,
            Call::Committees | Call::Stakes | Call::Rewards => self.bulk,
            // A duty may wait for these, so a slow node must not hold the answer back.
            Call::Liveness | Call::Validators => self.duties,
            Call::Earnings => self.bulk,
            Call::Payout | Call::SyncCommittee => self.common,
            Call::AttestationData | Call::Header | Call::Aggregate | Call::Contribution => self.data,
            Call::PayloadAttestationData | Call::Payload => self.data,
            Call::ProduceBlock => self.block,
            Call::SubmitAttestations | Call::SubmitSyncMessages | Call::PublishBlock => self.submit,
            Call::SubmitAggregates | Call::SubmitContributions => self.submit,
            Call::PublishPayload | Call::SubmitPayloadAttestations => self.submit,
            Call::SubmitPreferences | Call::SubmitBuilderPreferences => self.common,
            Call::Events => self.events_open,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique() {
        let mut names: Vec<_> = Call::ALL.iter().map(|call| call.name()).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), Call::ALL.len());
    }

    #[test]
    fn budgets_keep_their_relations_at_every_slot_length() {
        for seconds in [1, 2, 3, 6, 12] {
            let budgets = Budgets::for_slot(Duration::from_secs(seconds));
            assert!(budgets.idle > budgets.probe * 2, "{seconds}: probes must keep pooled connections open");
            assert!(budgets.events_look < budgets.events_deaf);
            for call in Call::ALL {
                let budget = budgets.of(call);
                assert!(budget.hedge_delay < budget.total, "{seconds}: {call}");
            }
        }
    }

    #[test]
    fn twelve_second_slots_have_the_go_nodes_figures() {
        let budgets = Budgets::for_slot(Duration::from_secs(12));
        assert_eq!(budgets.common.total, Duration::from_secs(5));
        assert_eq!(budgets.bulk.total, Duration::from_secs(60));
        assert_eq!(budgets.events_pause, Duration::from_secs(1));
        assert_eq!(budgets.data.hedge_delay, Duration::from_millis(250));
        assert!(budgets.choice < budgets.data.total);
    }
}
