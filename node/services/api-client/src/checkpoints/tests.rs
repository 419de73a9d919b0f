//! Sources that are honest, dead, silent or lying.

use std::path::PathBuf;

use axum::Router;
use axum::extract::{Path, RawQuery};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Redirect;
use axum::routing::get;
use checkpoint::{Owner, Row};
use test_support::http::{serve, silent_port};
use types::receipts::ReceiptProof;
use types::{Address, NetworkRules, Root};

use super::*;

fn rules() -> NetworkRules {
    NetworkRules::from_toml(include_str!("../../../../rules/types/samples/local.toml")).unwrap()
}

/// A checkpoint in which an owner has this nonce.
fn file(rules: &NetworkRules, block: u64, next_nonce: u16) -> (Head, Vec<u8>) {
    let (chain_id, contract, block_hash) = (rules.chain_id, rules.contract, Root::repeat_byte(1));
    let head = Head { chain_id, contract, block, block_hash, length: 0, digest: Root::ZERO };
    let rows = [Row::Owner(Owner { owner: Address::ZERO, fee_recipient: Address::ZERO, next_nonce })];
    let mut bytes = Vec::new();
    (checkpoint::write(head, &rows, &mut bytes).unwrap(), bytes)
}

fn honest() -> (Head, Vec<u8>) {
    file(&rules(), 256, 1)
}

fn forged() -> (Head, Vec<u8>) {
    file(&rules(), 256, 2)
}

/// A node that names `heads` and brings `bytes`, at an address with a secret.
async fn node(name: &str, heads: &[Head], bytes: Vec<u8>) -> Source {
    let offers =
        Offers { node: name.to_owned(), checkpoints: heads.iter().copied().map(Offer::from).collect() };
    let routes = Router::new()
        .route("/secret/v1/checkpoints", get(async move || axum::Json(offers)))
        .route("/secret/v1/checkpoint", get(async move || bytes));
    format!("{}/secret/", serve(routes).await).parse().unwrap()
}

async fn having(name: &str, (head, bytes): (Head, Vec<u8>)) -> Source {
    node(name, &[head], bytes).await
}

struct Directory(tempfile::TempDir);

impl Directory {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// What is fetched must be the honest checkpoint. Gives the warnings, or the error.
    async fn fetch(&self, all: &[&Source], digest: Option<Root>) -> Result<String, String> {
        let sources = Sources::new(all.iter().copied().cloned().collect(), digest, 2).unwrap();
        let found = sources.fetch(&rules(), Some(255), &self.path("to")).await;
        let said = found.as_ref().map(|found| found.warnings.join("\n")).map_err(ToString::to_string);
        assert!(!format!("{said:?}").contains("secret"), "{said:?}");
        if let Ok(found) = found {
            assert_eq!((found.head, std::fs::read(self.path("to")).unwrap()), honest());
        }
        said
    }
}

#[track_caller]
fn has(text: &str, words: &str) {
    assert!(text.contains(words), "no `{words}` in: {text}");
}

#[tokio::test]
async fn a_node_a_download_and_a_file_agree_and_a_dead_or_lying_source_is_named() {
    let (dir, (_held, dead)) = (Directory::new(), silent_port());
    std::fs::write(dir.path("file"), honest().1).unwrap();
    let url = serve(Router::new().route("/secret", get(async || honest().1))).await;
    let (download, file) = (format!("{url}/secret").parse().unwrap(), Source::File(dir.path("file")));
    let (one, liar, dead) = (having("a", honest()).await, having("b", forged()).await, dead.parse().unwrap());
    for pair in [[&one, &file], [&download, &one], [&file, &download]] {
        assert_eq!(dir.fetch(&pair, None).await.unwrap(), "");
    }
    let said = dir.fetch(&[&liar, &dead, &one, &file], None).await.unwrap();
    has(&said, &format!("disagrees and is ignored: {liar} has {}", forged().0.digest));
    has(&said, &format!("failed: {dead}"));
    has(&dir.fetch(&[&liar, &one], None).await.unwrap_err(), "too few sources agree");
    let second = having("c", forged()).await;
    has(&dir.fetch(&[&liar, &second, &one, &file, &download], None).await.unwrap_err(), "sources disagree");
}

#[tokio::test]
async fn two_addresses_of_one_node_do_not_agree() {
    let all = [&having("a", honest()).await, &having("a", honest()).await];
    has(&Directory::new().fetch(&all, None).await.unwrap_err(), "too few sources agree");
}

#[tokio::test]
async fn a_source_that_is_ahead_or_names_a_block_twice_changes_nothing() {
    let ahead = node("a", &[file(&rules(), 512, 1).0, honest().0], honest().1).await;
    let twice = node("b", &[forged().0, forged().0], forged().1).await;
    Directory::new().fetch(&[&twice, &ahead, &having("c", honest()).await], None).await.unwrap();
}

#[tokio::test]
async fn a_source_that_brings_something_else_than_it_names_is_passed_over() {
    let (dir, (head, bytes), good) = (Directory::new(), honest(), having("a", honest()).await);
    for (named, brought, why) in [
        (head, forged().1, "differs from the advertised one"),
        (head, [bytes.clone(), vec![0]].concat(), "exceeds the advertised size"),
        (head, bytes[..bytes.len() - 1].to_vec(), "source failed"),
        (Head { block: 512, ..head }, bytes.clone(), "differs from the advertised one"),
        (Head { length: u64::MAX, ..head }, bytes.clone(), "exceeds the maximum size"),
    ] {
        let bad = node("b", &[named], brought).await;
        has(&dir.fetch(&[&bad, &good], Some(head.digest)).await.unwrap(), why);
        has(&dir.fetch(&[&bad], Some(head.digest)).await.unwrap_err(), &bad.to_string());
    }
}

#[tokio::test]
async fn a_source_that_names_the_digest_with_a_larger_size_is_asked_last() {
    let (head, bytes) = honest();
    let large = node("a", &[Head { length: checkpoint::MAX_BYTES, ..head }], bytes).await;
    let said = Directory::new().fetch(&[&large, &having("b", honest()).await], Some(head.digest)).await;
    assert_eq!(said.unwrap(), "");
}

#[tokio::test]
async fn a_checkpoint_that_is_old_or_of_another_digest_or_network_is_refused() {
    let (dir, old) = (Directory::new(), file(&rules(), 255, 1));
    let source = having("a", old.clone()).await;
    has(&dir.fetch(&[&source], Some(old.0.digest)).await.unwrap_err(), "too old");
    has(&dir.fetch(&[&source], Some(honest().0.digest)).await.unwrap_err(), "check the digest");
    let mut other = rules();
    other.chain_id = 4242;
    let foreign = file(&other, 256, 1);
    has(
        &dir.fetch(&[&having("a", foreign.clone()).await], Some(foreign.0.digest)).await.unwrap_err(),
        "4242",
    );
}

#[tokio::test]
async fn a_busy_source_is_asked_again() {
    let asked = std::sync::Arc::new(std::sync::atomic::AtomicU32::new(0));
    let answer = async move || match asked.fetch_add(1, std::sync::atomic::Ordering::SeqCst) % 2 {
        0 => (StatusCode::SERVICE_UNAVAILABLE, Vec::new()),
        _ => (StatusCode::OK, honest().1),
    };
    let busy = format!("{}/file", serve(Router::new().route("/file", get(answer))).await).parse().unwrap();
    has(&Directory::new().fetch(&[&busy], Some(honest().0.digest)).await.unwrap(), "503");
}

#[tokio::test]
async fn a_source_gets_the_pause_that_it_asks_for_or_is_given_up() {
    // The first request is for the head, the second is the download.
    let fetch = async |refused: usize, seconds: &'static str| {
        let times = std::sync::Arc::new(std::sync::Mutex::new(Vec::new()));
        let noted = std::sync::Arc::clone(&times);
        let answer = async move || {
            let mut times = noted.lock().unwrap();
            let status = if times.len() == refused { StatusCode::TOO_MANY_REQUESTS } else { StatusCode::OK };
            times.push(std::time::Instant::now());
            (status, [("retry-after", seconds)], honest().1)
        };
        let url = serve(Router::new().route("/file", get(answer))).await;
        let source = format!("{url}/file").parse().unwrap();
        let fetched = Directory::new().fetch(&[&source], Some(honest().0.digest)).await;
        let times = times.lock().unwrap();
        fetched.map(|_| (times[refused + 1] - times[refused]).as_secs())
    };
    let cases = [(0, "3"), (1, "3"), (0, "900"), (1, "900")];
    let all = futures::future::join_all(cases.map(|(refused, seconds)| fetch(refused, seconds))).await;
    assert!(matches!(all[..2], [Ok(3..), Ok(3..)]), "{all:?}");
    all[2..].iter().for_each(|ended| has(&format!("{ended:?}"), "try again in 900 s"));
}

#[tokio::test(start_paused = true)]
async fn a_source_that_never_answers_is_given_up() {
    let (dir, mute) = (Directory::new(), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let mute = format!("http://{}", mute.local_addr().unwrap()).parse().unwrap();
    let [one, two] = ["one", "two"].map(|name| {
        std::fs::write(dir.path(name), honest().1).unwrap();
        Source::File(dir.path(name))
    });
    has(&dir.fetch(&[&mute, &one, &two], None).await.unwrap(), "no response within");
}

/// The honest checkpoint with a proof after it, and the stream of that proof.
fn with_proofs() -> (Vec<u8>, Vec<u8>) {
    let ((head, mut bytes), mut stream) = (honest(), Vec::new());
    let proof = ReceiptProof { block: 3, index: 0, nodes: vec![vec![7; 100]] };
    checkpoint::write_proof(&proof, &mut stream).unwrap();
    bytes[..Head::LEN].copy_from_slice(&head.to_bytes_with_proofs());
    ([bytes, stream.clone()].concat(), stream)
}

impl Directory {
    async fn proofs(&self, source: &Source) -> Result<Vec<u8>, String> {
        let sources = Sources::new(vec![source.clone()], Some(honest().0.digest), 2).unwrap();
        let fetched = sources.proofs(source, 256, 4, &self.path("proofs")).await;
        assert_eq!(self.path("proofs").exists(), fetched.is_ok());
        fetched.map(|()| std::fs::read(self.path("proofs")).unwrap())
    }
}

#[tokio::test]
async fn a_file_with_proofs_agrees_with_one_without_and_gives_them_from_disk_and_from_any_web_server() {
    let (dir, (bytes, stream)) = (Directory::new(), with_proofs());
    std::fs::write(dir.path("file"), bytes).unwrap();
    let ranged = async |asked: HeaderMap| match asked.get("range") {
        Some(range) => {
            assert_eq!(range.to_str().unwrap(), format!("bytes={}-", honest().0.length));
            (StatusCode::PARTIAL_CONTENT, with_proofs().1)
        }
        None => (StatusCode::OK, with_proofs().0),
    };
    let url =
        serve(Router::new().route("/whole", get(async || with_proofs().0)).route("/ranged", get(ranged)))
            .await;
    let released = having("a", honest()).await;
    let [whole, ranged] = ["whole", "ranged"].map(|name| format!("{url}/{name}").parse().unwrap());
    for source in [Source::File(dir.path("file")), whole, ranged] {
        assert_eq!(dir.fetch(&[&source, &released], None).await.unwrap(), "");
        assert_eq!(dir.proofs(&source).await.unwrap(), stream);
    }
}

#[tokio::test]
async fn a_node_is_asked_for_one_operators_proofs_and_sources_without_any_say_why() {
    let dir = Directory::new();
    let answer = async |Path(node): Path<String>, RawQuery(query): RawQuery| {
        assert_eq!(query.unwrap(), "block=256&operator=4");
        if node == "current" { with_proofs().1 } else { Vec::new() }
    };
    let url = serve(
        Router::new().route("/{node}/v1/checkpoint", get(answer)).route("/file", get(async || honest().1)),
    )
    .await;
    let at = |path: &str| format!("{url}/{path}").parse::<Source>().unwrap();
    assert_eq!(dir.proofs(&at("current/")).await.unwrap(), with_proofs().1);
    std::fs::write(dir.path("file"), honest().1).unwrap();
    for (source, why) in [
        (at("empty/"), "no proofs for this operator"),
        (at("file"), "the checkpoint file has no proofs"),
        (Source::File(dir.path("file")), "the checkpoint file has no proofs"),
    ] {
        has(&dir.proofs(&source).await.unwrap_err(), why);
    }
}

#[tokio::test]
async fn a_redirect_is_followed_only_with_a_digest() {
    let routes = Router::new()
        .route("/release", get(async || Redirect::temporary("/secret")))
        .route("/circle", get(async || Redirect::temporary("/circle")))
        .route("/secret", get(async || with_proofs().0));
    let (dir, url, digest) = (Directory::new(), serve(routes).await, Some(honest().0.digest));
    let [release, circle] =
        ["release", "circle"].map(|name| format!("{url}/{name}").parse::<Source>().unwrap());
    assert_eq!(dir.fetch(&[&release], digest).await.unwrap(), "");
    assert_eq!(dir.proofs(&release).await.unwrap(), with_proofs().1);
    assert_eq!(release.offers().await.unwrap(), [Offer::from(honest().0)]);
    has(&dir.fetch(&[&circle], digest).await.unwrap_err(), "too many redirects");
    let said = dir.fetch(&[&release, &having("a", honest()).await], None).await.unwrap_err();
    has(&said, "redirect: give the checkpoint's digest");
}
