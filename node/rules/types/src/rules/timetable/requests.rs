//! Requests to beacon nodes and execution clients, in milliseconds of a 12 s slot.
//!
//! A timeout covers all beacon nodes that are tried. A hedge is the wait for one before the next is asked
//! too. The timeouts of 5 s and 60 s, and the pause of 1 s, are ssv 2.3's (`beacon/goclient`).

entries! {
    /// The timeout for what a duty signs. After it an attestation gradually loses value.
    data_timeout = 4_000, min 500;
    /// Its hedge, by which a silent beacon node delays an attestation.
    data_hedge = 250, min 50;
    /// The timeout for a block: as long as it is useful. A node that is asked again would build two.
    block_timeout = 6_000, min 500;
    /// Its hedge.
    block_hedge = 2_000, min 250;
    /// The timeout for submissions and small requests.
    request_timeout = 5_000, min 500;
    /// The hedge of small requests, and of lookups of duties.
    request_hedge = 1_000, min 100;
    /// The timeout for responses that grow with the number of validators.
    bulk_timeout = 60_000, fixed;
    /// The timeout for connecting.
    connect_timeout = 2_000, min 500, max 2_000;
    /// Between two probes of a beacon node that answers.
    probe_pause = 12_000, max 12_000;
    /// Between two probes of one that does not.
    failed_probe_pause = 4_000, min 250, max 5_000;
    /// Between two looks for a head that an event stream has not announced.
    events_poll = 6_000;
    /// The pause before a closed event stream is opened again.
    events_pause = 1_000, max 1_000;
    /// Between two requests for the head of an execution client that has no subscription.
    execution_poll = 2_000, min 200, max 2_000;
}
