use std::sync::Mutex;
use std::sync::atomic::Ordering;

use health::{ClockOffset, Code, Reason};
use operator::{BeaconTimes, JustifiedEpoch, Lease as _, ShareLoader, SlotClaim, SlotClock};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::{Election, Fitness, Machine, MachineReport};

const IMPAIRED: Reason = Reason::Overloaded { millis: 900 };
const BARRED: Reason =
    Reason::ClockOff { offset: ClockOffset { ahead_millis: 20_000, error_millis: 1 }, slot_millis: 12_000 };

/// A node whose reasons the test sets, and for which it is epoch 7.
struct Host(Mutex<Vec<Reason>>, Arc<Vault>);

impl Machine for Host {
    fn reasons(&self) -> Option<Vec<Reason>> {
        Some(self.0.lock().unwrap().clone())
    }

    fn raise_to_present(&self) -> Result<(), String> {
        self.1
            .raise_all_watermarks(WatermarkFloor::at_current_slot(Epoch(7), Slot(224), None))
            .map_err(|error| error.to_string())
    }

    fn is_busy(&self, _: Slot) -> bool {
        false
    }
}

struct Candidate {
    node: Node,
    line: Arc<Line>,
    host: Arc<Host>,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Candidate {
    async fn start(server: &Server, dir: TempDir, lease_length: Duration) -> Self {
        Self::start_after(server, dir, lease_length, |_| ()).await
    }

    async fn start_after(
        server: &Server,
        dir: TempDir,
        lease_length: Duration,
        prepare: impl FnOnce(&Vault),
    ) -> Self {
        let (line, stop) = (Line::to(server).await, CancellationToken::new());
        let mut node = Node::start(group(&[&line.url]), dir, lease_length);
        // A machine that has just joined would not be eligible in this epoch.
        node.replica.follow(&server.group().state().await.unwrap().head.unwrap()).await.unwrap();
        block_in_place(|| prepare(&node.vault));
        let host = Arc::new(Host(Mutex::default(), node.vault.clone()));
        let election = Election::new(
            node.member.clone(),
            node.vault.clone(),
            host.clone(),
            SlotClock::new(chain()),
            line.url.to_string(),
        );
        Self { task: tokio::spawn(election.run(stop.clone())), node, line, host, stop }
    }

    fn suffers(&self, reasons: &[Reason]) {
        *self.host.0.lock().unwrap() = reasons.to_vec();
    }

    async fn replaces(&self, other: &Self, when: &str) {
        until(when, async || self.node.member.status().is_active && !other.node.member.status().is_active)
            .await;
    }
}

async fn pair(server: &Server, lease_length: Duration) -> (Candidate, Candidate) {
    let first = Candidate::start(server, founder(server).await, lease_length).await;
    until("the first machine is active", async || first.node.member.status().is_active).await;
    (first, Candidate::start(server, temp_dir(), lease_length).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lease_is_handed_to_the_machine_that_is_better_off() {
    let server = Server::start().await;
    // No lease expires within the test.
    let (first, second) = pair(&server, LONG * 10).await;
    assert!(vote(&first.node.vault, (6, 7), 1).is_err(), "the group has paused since slot 1");
    let target = || second.node.vault.watermarks(&[share().share]).unwrap()[0].unwrap().target;
    assert_eq!(target(), Epoch(7), "and that floor is shared");
    second.suffers(&[IMPAIRED]);
    first.suffers(&[Reason::NoPeers]);
    second.replaces(&first, "a holder with a worse obstacle hands over").await;
    first.suffers(&[IMPAIRED]);
    first.node.member.heard_committee(Slot(5));
    first.replaces(&second, "a holder that hears nothing hands over").await;
    first.stop.cancel();
    second.replaces(&first, "the last machine takes over despite its obstacle").await;
    first.task.await.unwrap();
    second.suffers(&[BARRED]);
    until("even the last machine resigns when it is barred", async || !second.node.member.status().is_active)
        .await;
}

fn unknown_fork(has_begun: bool) -> Reason {
    Reason::ForkUnsupported { detail: "the fork heze is not supported".to_owned(), has_begun }
}

/// Waits until etcd has these codes of the machine, and for longer than a handover takes. Returns the fencing
/// number then.
async fn term_after_reporting(server: &Server, machine: &Candidate, codes: &[&str]) -> Option<u64> {
    let is_reported = |one: &MachineReport| one.id == machine.node.member.id && one.codes == codes;
    let state = async || server.group().state().await.unwrap();
    until("its codes are in etcd", async || state().await.machines.iter().any(is_reported)).await;
    tokio::time::sleep(SLOT).await;
    state().await.term()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_on_an_unknown_fork_hands_over_to_one_that_is_merely_impaired() {
    let server = Server::start().await;
    let (first, second) = pair(&server, LONG * 10).await;
    second.suffers(&[IMPAIRED]);
    let term = term_after_reporting(&server, &second, &["overloaded"]).await;
    first.suffers(&[unknown_fork(false)]);
    assert_eq!(
        term_after_reporting(&server, &first, &["fork_unsupported"]).await,
        term,
        "it signs until the fork"
    );
    first.suffers(&[unknown_fork(true)]);
    second.replaces(&first, "a holder that signs nothing hands over").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_no_other_machine_would_mend_moves_no_lease() {
    let server = Server::start().await;
    let (first, second) = pair(&server, LONG * 10).await;
    let term = term_after_reporting(&server, &second, &[]).await;
    let of_holder_alone = [
        Reason::ClockBehindCommittee { slot: Slot(9) },
        Reason::SittingOut,
        Reason::JournalFailed { why: "full".to_owned() },
        Reason::SubnetDeaf { detail: String::new() },
    ];
    first.suffers(&of_holder_alone);
    assert_eq!(term_after_reporting(&server, &first, &[]).await, term);
    second.suffers(&[unknown_fork(true)]);
    term_after_reporting(&server, &second, &["fork_unsupported"]).await;
    first.suffers(&[unknown_fork(true), IMPAIRED]);
    assert_eq!(term_after_reporting(&server, &first, &["fork_unsupported", "overloaded"]).await, term);
    assert!(first.node.member.status().is_active);
}

#[test]
fn the_report_of_a_machine_with_newer_codes_is_read() {
    let written = r#"{"id":1,"name":"a","version":"0.1.0","peer_id":"p","obstacles":["x"],"codes":["of_a_later_version"],"fitness":"unable","heard":9}"#;
    let report: MachineReport = serde_json::from_str(written).unwrap();
    assert_eq!(report.fitness, Fitness::Unable);
    assert_eq!(serde_json::to_string(&report).unwrap(), written);
}

/// A new machine ends the pause since slot 1, claims the present slot and stops. The founder takes over from
/// it.
async fn founder_after_a_pause(server: &Server, prepare_first: impl FnOnce(&Vault)) -> Candidate {
    let founder = founder(server).await;
    let first = Candidate::start_after(server, temp_dir(), LONG, prepare_first).await;
    until("the first machine is active", async || first.node.member.status().is_active).await;
    let slot = SlotClock::new(chain()).slot();
    assert!(first.node.member.claim(SlotClaim { slot, is_alone: true, cleared: None }).await);
    first.stop.cancel();
    first.task.await.unwrap();
    let second = Candidate::start(server, founder, LONG).await;
    until("the founder is active", async || second.node.member.status().is_active).await;
    second
}

#[tokio::test(flavor = "multi_thread")]
async fn the_floor_after_a_pause_reaches_a_share_that_the_first_holder_lacked() {
    let server = Server::start().await;
    let founder =
        founder_after_a_pause(&server, |vault| vault.unload_shares(&[share().signer()]).unwrap()).await;
    assert!(vote(&founder.node.vault, (6, 7), 1).is_err(), "a copy may have voted in the pause");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_floor_after_a_pause_is_not_raised_again_for_a_share_that_has_it() {
    let server = Server::start().await;
    let epoch = SlotClock::new(chain()).epoch();
    let raise = |vault: &Vault| {
        vault.raise_all_watermarks(WatermarkFloor::new_final(epoch, epoch.next(), Slot(0))).unwrap();
    };
    let founder = founder_after_a_pause(&server, raise).await;
    assert_eq!(
        founder.node.vault.count_temporary_floors(vault::FloorStatus::OpenSource),
        0,
        "raising opens it"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_that_dissolves_the_group_keeps_the_floor_after_a_pause() {
    let server = Server::start().await;
    let founder = founder(&server).await;
    let lacks_the_share = |vault: &Vault| vault.unload_shares(&[share().signer()]).unwrap();
    let first = Candidate::start_after(&server, temp_dir(), LONG, lacks_the_share).await;
    until("the first machine is active", async || first.node.member.status().is_active).await;
    first.stop.cancel();
    first.task.await.unwrap();
    until("it has left", async || server.group().state().await.unwrap().machines.is_empty()).await;
    dissolve(&server.group(), &db(&founder), false).await.unwrap();
    assert!(vote(&alone_in(&founder, 7), (6, 7), 1).is_err(), "a copy may have voted in the pause");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_floor_after_a_pause_reaches_shares_that_a_failed_write_has_stopped() {
    let (vault, is_broken) = Vault::on_faulty_disk(chain()).unwrap();
    let (vault, clock) = (Arc::new(armed(vault)), SlotClock::new(chain()));
    is_broken.store(true, Ordering::SeqCst);
    assert_eq!(vote(&vault, (0, 1), 1), Err(SignRefusal::Stopped));
    is_broken.store(false, Ordering::SeqCst);
    let (epoch, head) = (clock.epoch(), Some(clock.slot()));
    let witness = move || BeaconTimes { newest_block: head, common_block: head, ..BeaconTimes::default() };
    ShareLoader::new(Arc::clone(&vault), clock, JustifiedEpoch::default(), witness)
        .raise_watermarks_to_now()
        .unwrap();
    vault.recover().unwrap();
    assert!(!vault.has_target_watermark_below(epoch).unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lease_of_a_machine_that_is_cut_off_or_dead_expires() {
    let server = Server::start().await;
    let (first, second) = pair(&server, Duration::from_secs(2)).await;
    first.line.set(Fault::LosesRequests);
    second.replaces(&first, "a holder without etcd is replaced").await;
    until("it says why", async || {
        first.node.member.status().reasons.iter().any(|reason| reason.code() == Code::EtcdUnavailable)
    })
    .await;
    first.line.set(Fault::None);
    second.task.abort();
    until("a dead holder is replaced", async || first.node.member.status().is_active).await;
    assert_eq!(vote(&second.node.vault, (7, 8), 1), Err(SignRefusal::Fenced));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_holder_whose_disk_or_schedule_hangs_is_replaced() {
    let server = Server::start().await;
    let (first, second) = pair(&server, Duration::from_secs(2)).await;
    let (vault, (disk, hangs)) = (first.node.vault.clone(), std::sync::mpsc::sync_channel::<()>(1));
    tokio::task::spawn_blocking(move || {
        vault.slashing_db().transact(|_| Ok::<_, HistoryError>(hangs.recv()))
    });
    until("a holder whose write hangs is replaced", async || second.node.member.status().is_active).await;
    drop(disk);
    second.node.member.tick();
    first.replaces(&second, "a holder that begins no further slot hands over").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_that_cannot_read_its_group_is_not_listed_as_a_successor() {
    let server = Server::start().await;
    let (_first, second) = pair(&server, Duration::from_secs(2)).await;
    let group = server.group();
    let is_listed =
        async || group.state().await.unwrap().machines.iter().any(|one| one.id == second.node.member.id);
    until("it has reported", is_listed).await;
    second.line.set(Fault::LosesReads);
    until("its outdated report is gone", async || !is_listed().await).await;
    second.line.set(Fault::None);
    until("it reports again", is_listed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_holder_that_stops_as_a_slot_begins_still_takes_that_slot() {
    let server = Server::start().await;
    let (node, clock) = (server.node(founder(&server).await), SlotClock::new(chain()));
    node.take_over(&server).await.unwrap();
    let host = Arc::new(Host(Mutex::default(), node.vault.clone()));
    let slot = clock.slot();
    Election::new(node.member.clone(), node.vault.clone(), host, clock.clone(), String::new())
        .finish_slot()
        .await;
    let claim = |slot| node.member.claim(SlotClaim { slot, is_alone: true, cleared: None });
    assert!(node.member.is_held() && claim(slot).await);
    assert!(!claim(clock.slot().next()).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_longer_lease_than_was_asked_for_is_told() {
    let server = Server::start_with(&["--election-timeout", "2000"]).await;
    let (first, _second) = pair(&server, Duration::from_secs(2)).await;
    let longer = Reason::StandbyLongLease { granted_seconds: 3, asked_seconds: 2 };
    assert!(first.node.member.status().reasons.contains(&longer));
    let third = Candidate::start(&server, temp_dir(), LONG).await;
    until("it has a lease", async || third.node.member.status().group.machines.len() == 3).await;
    assert!(third.node.member.status().reasons.iter().all(|reason| reason.code() != longer.code()));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_etcd_that_refuses_is_not_said_to_be_silent() {
    let server = Server::start().await;
    let problem = async |url: &Url| group(&[url]).etcd.grant(LONG).await.unwrap_err().to_string();
    assert!(problem(&server.url.join("elsewhere/").unwrap()).await.contains("enable-grpc-gateway"));
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let call = async |path: &str, body: &'static str| {
        let answer = client.post(server.url.join(path).unwrap()).body(body).send().await;
        answer.unwrap().error_for_status().unwrap();
    };
    call("v3/maintenance/alarm", r#"{"action":"ACTIVATE","memberID":"1","alarm":"NOSPACE"}"#).await;
    assert!(problem(&server.url).await.contains("etcd is full"));
    call("v3/auth/user/add", r#"{"name":"root","password":"of-a-test"}"#).await;
    call("v3/auth/role/add", r#"{"name":"root"}"#).await;
    call("v3/auth/user/grant", r#"{"user":"root","role":"root"}"#).await;
    call("v3/auth/enable", "{}").await;
    assert!(server.group().state().await.unwrap_err().to_string().contains("users and roles"));
}
