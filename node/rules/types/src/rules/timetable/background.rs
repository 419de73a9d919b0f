//! Work that keeps out of the duties' way, or watches them, in milliseconds of a 12 s slot.

// What runs when.
entries! {
    /// Duty records are written: after duties are scheduled, after attestations, and after aggregates.
    journal_writes_at = [1_000, 5_000, 9_000];
    /// The registry's follower gives way to the block and the attestations.
    registry_yields_until = 5_000;
    /// In the slot of a block of ours, the registry's audit leaves the execution client alone.
    audit_yields_until = 5_040;
    /// Checks that run once in a slot.
    checks_at = 6_000;
    /// Aggregates, the last duties to need consensus, have begun: a node with none running may stop.
    stop_from = 8_400;
    /// Between two blocks of ours, the audit gives way to the building of the second.
    audit_yields_from = 9_000;
    /// Requests for rewards start, after the last duties of every fork.
    rewards_from = 9_360;
    /// The latest start of such a request that is slow, or not yet timed.
    slow_rewards_until = 9_840;
    /// All duties are past their deadlines, and there is still time before the next slot.
    idle_from = 10_000;
    /// A node may stop though duties run: those of a committee without a quorum run for an epoch.
    forced_stop_from = 10_800;
    /// The summary is logged, after the attestations' rounds.
    summary_at = 11_000;
    /// The latest start of a quick request for rewards.
    quick_rewards_until = 11_280;
}

// Pauses and timeouts.
entries! {
    /// From a new head until it is searched for our duties. Attestations start on the same event.
    inclusion_delay = 500;
    /// The timeout for the source epoch in the status, whose other checks wait for it.
    source_epoch_timeout = 1_000;
    /// The first pause before a missing answer on liveness is asked for again.
    liveness_retry_pause = 500;
    /// The watch for slashings keeps its list of validators for this long.
    slashings_cache = 1_000;
    /// Between two rounds of recording rewards.
    rewards_pause = 6_000;
    /// Between two looks at whether the node may stop.
    stop_poll = 250;
    /// Between two raises of the watermarks, while a node that takes over searches for a duplicate instance.
    takeover_poll = 3_000;
    /// The pause before a failed step of moving a validator is made again.
    move_retry_pause = 3_000;
    /// A dry run waits this long after its slot for attestation data, so that it can report the last error.
    dry_run_grace = 6_000;
}

// What counts as slow.
entries! {
    /// A call to a beacon node, the remote signer, the disk or etcd that takes longer explains a late duty.
    slow_call = 1_000;
    /// A trial warns of a beacon node's answer that takes longer.
    slow_trial_answer = 2_000;
    /// With a clock that is further off, timely messages fail validation.
    deafening_clock_offset = 4_000;
    /// Between two measurements of how long tasks wait for the CPU.
    cpu_lag_poll = 3_000;
    /// One measurement counts as at most this, so that one stall of the process is no overload.
    cpu_lag_cap = 4_000;
    /// With a longer mean wait, late duties are attributed to this host.
    strained_cpu_lag = 125;
    /// With a longer one the node is overloaded: an attestation waits about eight times.
    starved_cpu_lag = 500;
}

// The search for a duplicate instance.
entries! {
    /// Without a peer by now we could miss a duplicate's attestations, so the slot proves nothing.
    search_peers_due = 3_000;
    /// Each probe is sent at a random time in the `search_probe_window` that begins here.
    search_probes_from = [6_000, 7_000];
    /// The length of that window.
    search_probe_window = 1_000;
    /// The node takes its own peer id. Earlier, it could disturb a duplicate that has the same one; the rest
    /// of the slot is for finding peers.
    own_peer_id_at = 9_000;
}

// A standby group.
entries! {
    /// The default length of the lease.
    lease = 6_000;
    /// A machine that gets the lease by now still performs the slot's duties.
    lease_wait_until = 4_000;
    /// Between two looks at whether it has.
    lease_poll = 125;
    /// Between two readings of the group's state.
    group_poll = 500;
    /// Between two looks for preferences that another machine has signed.
    group_preferences_poll = 3_000;
    /// Between two merges of the active machine's history.
    group_merge_pause = 6_000;
    /// A machine is cut off once it lags another in committee messages for this long.
    cut_off_lag = 3_000;
    /// Another machine must be fitter for this long before it gets the lease: an outage may hit one first.
    handover_delay = 2_000;
    /// A machine that is cut off hands over at once, or it would claim the next slot and lose it.
    prompt_handover_from = 9_000;
    /// The earliest handover in a slot: before, its duties may not be scheduled yet.
    handover_from = 4_000;
    /// The latest one: the successor needs the lease for the next slot.
    handover_until = 10_500;
}
