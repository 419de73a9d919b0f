use std::sync::Mutex;

use operator::{Lease as _, SlotClock};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::{Election, Health, Machine};

#[derive(Default)]
struct Obstacles(Mutex<Vec<String>>);

impl Machine for Obstacles {
    fn health(&self) -> Option<Health> {
        Some(Health { obstacles: self.0.lock().unwrap().clone(), is_searching: false })
    }

    fn is_busy(&self, _: Slot) -> bool {
        false
    }
}

struct Candidate {
    node: Node,
    line: Arc<Line>,
    obstacles: Arc<Obstacles>,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Candidate {
    async fn start(server: &Server, folder: TempDir, lease_length: Duration) -> Self {
        let (line, obstacles, stop) =
            (Line::to(server).await, Arc::<Obstacles>::default(), CancellationToken::new());
        let mut node = Node::start(group(&[&line.url]), folder, lease_length);
        // A machine that has just joined would not be eligible in this epoch.
        node.replica.follow(&server.group().state().await.unwrap().head.unwrap()).await.unwrap();
        let election = Election::new(
            node.member.clone(),
            node.vault.clone(),
            obstacles.clone(),
            SlotClock::new(chain()),
            line.url.to_string(),
        );
        Self { task: tokio::spawn(election.run(stop.clone())), node, line, obstacles, stop }
    }

    async fn replaces(&self, other: &Self, when: &str) {
        until(when, async || self.node.member.status().is_active && !other.node.member.status().is_active)
            .await;
    }
}

async fn pair(server: &Server, lease_length: Duration) -> (Candidate, Candidate) {
    let first = Candidate::start(server, founder(server).await, lease_length).await;
    until("the first machine is active", async || first.node.member.status().is_active).await;
    (first, Candidate::start(server, folder(), lease_length).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lease_is_handed_to_the_machine_that_is_better_off() {
    let server = Server::start().await;
    // No lease expires within the test.
    let (first, second) = pair(&server, LONG * 10).await;
    first.obstacles.0.lock().unwrap().push("no beacon node".to_owned());
    second.replaces(&first, "a holder with an obstacle hands over").await;
    first.obstacles.0.lock().unwrap().clear();
    first.node.member.heard_committee(Slot(5));
    first.replaces(&second, "a holder that hears nothing hands over").await;
    first.stop.cancel();
    second.replaces(&first, "the last machine takes over despite its obstacle").await;
    first.task.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lease_of_a_machine_that_is_cut_off_or_dead_expires() {
    let server = Server::start().await;
    let (first, second) = pair(&server, Duration::from_secs(2)).await;
    first.line.set(Fault::LosesRequests);
    second.replaces(&first, "a holder without etcd is replaced").await;
    until("it says why", async || {
        first.node.member.status().obstacles.concat().contains("etcd does not answer")
    })
    .await;
    first.line.set(Fault::None);
    second.task.abort();
    until("a dead holder is replaced", async || first.node.member.status().is_active).await;
    assert_eq!(vote(&second.node.vault, (1, 2), 1), Err(Refused::Fenced));
}
