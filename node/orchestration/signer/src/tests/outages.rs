//! A signer that restarts, hangs, or loses an answer or its history.

use std::io::Write;
use std::os::unix::net::{UnixListener, UnixStream};

use registry::ShareOpener;
use ssz::Decode;

use super::*;
use crate::wire::{self, WireResponse};

#[test]
fn a_request_outlasts_a_restart_of_the_signer() {
    let dir = old_dir(1);
    let signer = Running::start(dir.path());
    let vault = node(&signer.client(), 1);
    drop(signer);
    std::thread::scope(|scope| {
        let asked = scope.spawn(|| sign(&vault, vote(19, 20, 1)));
        let _signer = Running::start(dir.path());
        asked.join().unwrap().unwrap();
    });
    let signer = Running::start(dir.path());
    assert_eq!(sign(&node(&signer.client(), 1), vote(19, 20, 2)), Err(SignRefusal::SignerRefused));
}

#[test]
fn a_node_starts_while_its_signer_hangs_and_heals_when_that_is_back() {
    let dir = old_dir(1);
    let path = dir.path().join("socket");
    let frozen = UnixListener::bind(&path).unwrap();
    let client = Arc::new(Client::new(
        Target { timeout: Duration::from_secs(3), ..target(Endpoint::Unix(path)) },
        chain(),
    ));
    let vault = node(&client, 1);
    assert_eq!(sign(&vault, vote(19, 20, 1)), Err(SignRefusal::SignerDown));
    assert!(client.check(&encrypted(2).ciphertext, &share(2).share).is_err(), "no verdict on a share");
    let status = client.status();
    assert_eq!((status.shares_missing, status.unanswered), (1, 1));
    assert!(status.problem.unwrap().to_string().contains("no response in time"));

    drop(frozen);
    let _signer = Running::start(dir.path());
    let is_healed = |_| {
        client.maintain();
        sign(&vault, vote(19, 20, 1)).is_ok()
    };
    assert!((0..20).any(is_healed), "a slow disk may need more than one timeout");
}

fn read_frame(stream: &mut UnixStream) -> Vec<u8> {
    wire::read_frame(stream).unwrap().unwrap()
}

#[test]
fn a_lost_answer_is_asked_for_again() {
    let dir = old_dir(1);
    let _signer = Running::start(dir.path());
    let (socket, path) = (dir.path().join("socket"), dir.path().join("relay"));
    let listener = UnixListener::bind(&path).unwrap();
    let relay = std::thread::spawn(move || {
        [true, false].map(|loses| {
            let (mut node, mut signer) =
                (listener.accept().unwrap().0, UnixStream::connect(&socket).unwrap());
            loop {
                signer.write_all(&wire::frame(&read_frame(&mut node))).unwrap();
                let answer = WireResponse::from_ssz_bytes(&read_frame(&mut signer)).unwrap();
                let is_signed = matches!(answer, WireResponse::Signed(_));
                if !(is_signed && loses) {
                    node.write_all(&wire::frame(&answer)).unwrap();
                }
                if is_signed {
                    return answer;
                }
            }
        })
    });
    sign(&node(&Arc::new(Client::new(target(Endpoint::Unix(path)), chain())), 1), vote(19, 20, 1)).unwrap();
    let [lost, repeated] = relay.join().unwrap();
    assert_eq!(lost, repeated);
}

#[test]
fn a_signer_on_an_old_copy_of_its_history_learns_from_the_node_what_was_signed() {
    let (dir, old) = (old_dir(1), old_dir(1));
    let signer = Running::start(dir.path());
    let client = signer.client();
    sign(&node(&client, 1), vote(19, 20, 1)).unwrap();
    drop(signer);
    std::fs::remove_dir_all(&dir).unwrap();
    std::fs::rename(&old, &dir).unwrap();
    let signer = Running::start(dir.path());
    client.maintain();
    assert_eq!(sign(&node(&signer.client(), 1), vote(19, 20, 2)), Err(SignRefusal::SignerRefused));
}

#[test]
fn a_signer_is_down_while_its_disk_fails() {
    let (disk, is_broken) = store::faulty_disk::FaultyDisk::new();
    let served = SignerVault::open(HistoryDb::open_on(disk).unwrap(), 1).unwrap();
    served
        .open_session(chain())
        .unwrap()
        .load(LONG_AGO.slot, vec![(share(1), vault::Watermarks::default())])
        .unwrap();
    let key = OperatorPrivateKey::from_pem(&KEY.to_pem()).unwrap();
    let signer = Running::over_tls(Service::new(key, served, Arc::clone(&chain().network)));
    let client = signer.client();
    let vault = node(&client, 1);
    is_broken.store(true, std::sync::atomic::Ordering::SeqCst);
    assert_eq!(sign(&vault, vote(19, 20, 1)), Err(SignRefusal::SignerRefused));
    client.maintain();
    assert!(
        client
            .status()
            .problem
            .unwrap()
            .to_string()
            .contains("cannot write its slashing protection database")
    );
    is_broken.store(false, std::sync::atomic::Ordering::SeqCst);
    until_up(&client);
    sign(&vault, vote(20, 21, 1)).unwrap();
}

fn until_up(client: &Client) {
    let began = std::time::Instant::now();
    while client.maintain() || client.status().problem.is_some() || client.status().shares_missing > 0 {
        assert!(began.elapsed() < Duration::from_secs(120), "{:?}", client.status());
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[tokio::test]
async fn a_signer_ends_when_its_history_cannot_recover() {
    let dir = tempdir().unwrap();
    let history = HistoryDb::open(dir.path()).unwrap();
    history.transact::<(), store::StoreError>(|_| panic!("the engine fails")).unwrap_err();
    std::fs::remove_file(dir.path().join("history.redb")).unwrap();
    let listener = Listener::unix(&dir.path().join("socket")).await.unwrap();
    let serving = listener.serve(service(history, 1), CancellationToken::new());
    assert!(
        !tokio::time::timeout(Duration::from_secs(120), serving).await.unwrap().unwrap_err().is_transient()
    );
}

#[test]
fn a_signer_whose_disk_fails_while_it_loads_shares_is_down() {
    let (disk, is_broken) = store::faulty_disk::FaultyDisk::new();
    let signer = Running::over_tls(service(HistoryDb::open_on(disk).unwrap(), 1));
    let client = signer.client();
    client.maintain();
    is_broken.store(true, std::sync::atomic::Ordering::SeqCst);
    node(&client, 1);
    client.maintain();
    assert!(
        client
            .status()
            .problem
            .unwrap()
            .to_string()
            .contains("cannot write its slashing protection database")
    );
    is_broken.store(false, std::sync::atomic::Ordering::SeqCst);
    until_up(&client);
    assert_eq!(client.status().shares_loaded, 1);
}
