//! What the node's parts have counted, collected for the metrics.

use std::sync::atomic::Ordering;

use api::{BeaconRequests, Counters, Counts, Exchanged};
use beacon::RequestKind;
use network::{ByDirection, DisconnectReason, Traffic};
use operator::ValidatorCondition;

use crate::node::RunningNode;

pub(super) async fn collect(running: &RunningNode) -> Counters {
    let (known, overview) = (running.known.load_full(), running.overview.load_full());
    let traffic = match &known {
        Some(known) => known.network.traffic().await.unwrap_or_default(),
        None => Traffic::default(),
    };
    let contract = known.map(|known| known.registry.counts()).unwrap_or_default();
    let gossip = overview.as_ref().map(|overview| overview.gossip_counts()).unwrap_or_default();
    let entered = |condition| overview.as_ref().map_or(0, |overview| overview.transition_count(condition));
    let directions =
        |count: ByDirection| Counts::from([("inbound", count.inbound), ("outbound", count.outbound)]);
    let requests =
        running.beacon.requests().into_iter().map(|(node, RequestKind { call, method, failure }, took)| {
            BeaconRequests { node: node.to_string(), call, method, failure, took }
        });
    Counters {
        connected: directions(traffic.connected),
        disconnected: directions(traffic.disconnected),
        refused: directions(traffic.refused),
        parted: DisconnectReason::ALL.map(|reason| (reason.label(), traffic.parted(reason))).into(),
        records_accepted: traffic.records_accepted,
        records_skipped: Counts::from([
            ("other_network", traffic.records_of_other_networks),
            ("no_address", traffic.records_without_address),
        ]),
        messages: Exchanged { sent: traffic.messages_out, received: traffic.messages_in },
        requests: Exchanged { sent: traffic.requests_sent, received: traffic.requests_received },
        responses: Exchanged { sent: traffic.responses_sent, received: traffic.responses_received },
        accepted: gossip.accepted,
        ignored: gossip.ignored,
        rejected: gossip.rejected,
        validations: gossip.took,
        beacon_requests: requests.collect(),
        execution_requests: contract.requests,
        events_applied: contract.applied,
        events_skipped: contract.skipped,
        validators_removed: entered(ValidatorCondition::Removed),
        shares_unusable: entered(ValidatorCondition::ShareUnusable),
        lost_at_finality: running.lost_at_finality.load(Ordering::Relaxed),
        refused_requests: running.token.refusals(),
    }
}
