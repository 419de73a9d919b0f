//! Generated clients read the records of a node that has worked.

use std::fs;
use std::time::{Duration, Instant};

use super::MAX_WAIT;
use super::released::{CONFIG, archive_of, beacon_of, start, unpack};
use crate::generated_clients::{TOKEN, answer_stakes, read_every_route};

/// The data of a local network has duties of every role, rewards and events.
#[test]
fn generated_clients_read_a_node_with_a_history() {
    let place = unpack(&archive_of("5cfcd341"));
    let config = fs::read_to_string(place.path(CONFIG)).unwrap();
    let config = config.replace("[api]", "[checkpoint]\nserve = true\n[api]\ntoken_file = \"api.token\"");
    place.write(CONFIG, &config, 0o644);
    place.write("released/operator-1/api.token", TOKEN, 0o600);
    let beacon = beacon_of(&place);
    answer_stakes(&beacon);
    let mut node = start(&place, &beacon);
    // On a busy machine the generators take longer than other tests may.
    node._alive.send(()).unwrap();
    node.until("listening for P2P connections");
    let began = Instant::now();
    while !node.get("/v1/checkpoints").contains("digest") {
        assert!(began.elapsed() < MAX_WAIT, "{}", node.get("/v1/checkpoints"));
        std::thread::sleep(Duration::from_millis(100));
    }

    read_every_route(&place, &["get_duties.duties", "get_rewards.epochs", "get_clusters.clusters"]);
}
