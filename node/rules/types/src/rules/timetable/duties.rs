//! The duties of a slot, in milliseconds of a 12 s slot.

// The chain's deadlines (consensus-specs `specs/phase0/validator.md`, `specs/gloas/validator.md`).
entries! {
    /// Attestations and sync committee messages are due, however late the block is.
    votes_due = 4_000, gloas 3_000;
    /// The block's payload must have arrived to be timely, from Gloas on.
    payload_due = 6_000;
    /// Aggregates and contributions are due.
    aggregates_due = 8_000, gloas 6_000;
    /// Payload attestations are due, from Gloas on.
    payload_votes_due = 9_000;
}

// A block (`decisions/0134-the-best-block.md`, `decisions/0144-the-leaders-block.md`).
entries! {
    /// The longest delay of the request after which a second round of consensus is still in time.
    safe_block_delay = 700, gloas 0;
    /// The longest delay of the request. It leaves the time to build a local block.
    max_block_delay = 2_000, gloas 1_000;
    /// The wait for a better block ends. The rest is for consensus, signing and propagation.
    best_block_until = 2_500, gloas 1_500;
    /// A beacon node that has not answered is asked for a local block: a builder's would be too late.
    local_block_at = 3_000, gloas 2_000;
    /// No block is requested any more.
    block_requests_until = 6_000;
    /// The wait for a better block when no builder is asked.
    local_block_choice = 250;
    /// A leader passes once its requests have failed for this long. It cannot go back after a hiccup.
    block_failure_wait = 500;
    /// Between two looks at whether to leave the first round.
    first_round_poll = 100;
    /// Assumed: a beacon node builds a local block in this time.
    local_build = 500;
    /// Assumed: a message needs at least this long from one operator to the others.
    min_hop = 100;
    /// Assumed: a published block reaches the attesters in this time.
    block_propagation = 500;
}

// Publishing a block and its payload, at each beacon node.
entries! {
    /// The first pause before either is sent again, or the node is asked whether it has the block.
    publish_retry = 50;
    /// The longest such pause until the payload is due. Also the wait for the block's answer before the node
    /// is asked.
    max_publish_pause = 375;
    /// A request that is unanswered for so long gets a second beside it. Also the longest pause once the
    /// payload is due.
    publish_stall = 2_000;
    /// A node that has not shown that it has the block gets the payload all the same.
    payload_last_call_at = 5_500;
}

// Attestations and sync committee messages.
entries! {
    /// A block is timely if it arrives this long before attestations are due. Others may get it later.
    timely_block_margin = 1_000;
    /// The wait for our own data, after which consensus starts on an earlier slot's checkpoints. A healthy
    /// beacon node answers in about 25 ms.
    own_data_wait = 250;
    /// From the request, the wait for better data once some are usable.
    data_choice = 500, min 50;
    /// In an epoch's first slot, the longest wait until enough beacon nodes have the target block. It leaves
    /// a quarter of `data_timeout` to fetch.
    target_wait = 3_000, min 375;
    /// Data on an older head will do from this long before aggregates are due: another attempt could miss
    /// those.
    stale_data_margin = 2_000;
    /// A beacon node with a newer head is awaited until this long before aggregates are due.
    newer_head_margin = 1_000;
    /// Data are late if they took this long, and their slot is over.
    late_data = 6_000;
    /// The longest pause between two requests for a recent slot's data.
    max_data_retry_pause = 1_000, fixed;
    /// The pause between two requests for an older slot's data.
    old_data_retry_pause = 6_000;
    /// The longest wait for an execution client to verify the head.
    verification_wait = 4_000;
    /// Between two looks at whether it has.
    verification_poll = 100;
    /// A batch waits this long for each committee that has not joined it.
    batch_wait_per_committee = 40;
    /// The longest wait of a batch before signing. It is short, since it delays the other operators too.
    signing_batch = 150;
    /// The longest wait of a batch before recombining.
    recombining_batch = 250;
    /// The longest wait of a batch before submitting. Those it waits for have their signatures already.
    submitting_batch = 50;
    /// No batch waits for a committee any more: halfway from the attestations to the aggregates.
    batches_until = 6_000, gloas 4_500;
    /// Committees of low priority wait this long for the others, and so keep half of their first round.
    low_priority_wait = 1_000;
    /// Messages that are not urgent wait this long for their committee's attestations: less than a round.
    outbox_wait = 1_500;
}

// Aggregates and contributions.
entries! {
    /// From when they are due, the wait for the committee's own attestations to be submitted.
    own_votes_wait = 3_000;
    /// The same for a duty with contributions, which must be in time for the next block.
    own_votes_wait_with_sync = 1_000;
    /// A duty that has some of its aggregates waits this long for the rest.
    missing_aggregates_wait = 750;
    /// They are collected for this long before they are submitted. So are payload attestations.
    aggregate_batch = 20;
}

// Every duty.
entries! {
    /// The pause before a request that a duty waits for is made again.
    retry_pause = 100, fixed;
    /// The longest such pause for a read.
    max_read_retry_pause = 500, min 100;
    /// The longest such pause for a submission, or a lookup of duties.
    max_submit_retry_pause = 1_000, min 100;
    /// Between two looks at whether a payload attestation can be signed before it is due.
    payload_votes_poll = 500;
    /// An epoch's first slot waits for duties that the beacon nodes name only now, then goes without.
    first_duties_until = 2_000;
    /// The scheduler looks for duties that it has learned of late.
    late_duties_at = [6_000, 8_000, 10_000];
    /// The pause before a failed lookup of duties is made again.
    duties_retry_pause = 6_000;
    /// Selection proofs and payload attestations are collected for this long before they are signed. It is
    /// short, since Anchor 1.5 aggregates only with the selection proofs that it has when the block arrives.
    in_slot_signing_batch = 10;
    /// They are collected for this long before they are recombined. So are registrations, at both steps.
    deferred_batch = 100;
}

// Registrations, exits and preferences.
entries! {
    /// Between two batches of registrations and exits. Those of 3,000 validators start within half a slot.
    stagger_pause = 125;
    /// The wait to learn which gas limit the others sign. Other clients sign at the start of the slot.
    gas_limit_wait = 6_000;
    /// Registrations are collected for this long: there can be thousands, and they are not urgent.
    registration_batch = 500;
    /// The pause before registrations are submitted again.
    registration_retry_pause = 6_000;
    /// Fee recipients and preferences are sent again where needed: before beacon nodes prepare the next
    /// payload at 8 s, and once more for a node that was offline.
    reminders_at = [6_000, 11_000];
}
