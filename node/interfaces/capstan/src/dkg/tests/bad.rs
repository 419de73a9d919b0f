//! Each operator in turn does not do its part: the command ends in time, names it and why, and nothing is
//! left of the ceremony.

use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use ::dkg::bundle::{Responses, SessionId};
use ::dkg::message::{BundleMessage, Init, Kind, Output as OperatorOutput, Round, SignedTransport, decode};
use axum::body::{Body, to_bytes};
use axum::response::Response;
use crypto::bls::SecretKey;
use futures::future::join_all;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;
use types::{ByteList, TreeHash};

use super::*;

const OTHER_OWNER: Address = Address::repeat_byte(0x66);

/// What an operator does in place of its part.
#[derive(Clone, Copy)]
pub enum Conduct {
    Silent,
    Late,
    WrongSignature,
    OtherOwner,
    WrongShareProof,
    /// Joins, and then refuses to go on.
    Leaves,
    /// As `ssv-dkg` of this version: it takes no other, and no deposit below 32 ether.
    SsvDkg(&'static str),
    /// As `ssv-dkg` 3.1.1, whatever the network needs.
    NotUpgraded,
    /// As [`Self::SsvDkg`] while its execution client hangs: it tells no version.
    Unpingable(&'static str),
    /// As a reshare is refused by `ssv-dkg` 3.1.0 and earlier, which announces this version: without a
    /// reason.
    Secretive(&'static str),
    /// Its reverse proxy does not reach it for the first so many requests to this path.
    Away(&'static str, usize),
    /// Has its result after more than thirty seconds.
    Lingers,
    /// Takes a second to deal, and refuses to do so in more than four ceremonies at once.
    Small,
    /// Says that the first so many ceremonies failed.
    Fails(usize),
    /// Refuses a ceremony while it is in another.
    OneAtATime,
    /// Deals after ten seconds, and then complains of everybody, as `ssv-dkg` 3.1 does when deals are late.
    Overloaded,
}

/// As [`Server::serve`], for an operator of which others hear something else than it says.
pub async fn serve(
    listener: TcpListener,
    handler: Arc<Handler>,
    key: Arc<OperatorPrivateKey>,
    conduct: Conduct,
) {
    let tls = TlsAcceptor::from(tls_of("server"));
    let counts = Arc::new(Counts::default());
    while let Ok((stream, from)) = listener.accept().await {
        let counts = Arc::clone(&counts);
        let (tls, handler, key) = (tls.clone(), Arc::clone(&handler), Arc::clone(&key));
        tokio::spawn(async move {
            let Ok(stream) = tls.accept(stream).await else { return };
            if matches!(conduct, Conduct::Silent) {
                return;
            }
            let service = service_fn(|request: Request<Incoming>| {
                let (handler, key, counts) = (Arc::clone(&handler), Arc::clone(&key), Arc::clone(&counts));
                async move {
                    let (parts, body) = request.into_parts();
                    let body = to_bytes(Body::new(body), limits::RESHARE).await.unwrap();
                    if conduct.is_away(parts.uri.path(), &counts) {
                        let page = Body::from(format!("<html>{}</html>", " ".repeat(1000)));
                        return Ok(Response::builder().status(502).body(page).unwrap());
                    }
                    if let Some(why) = conduct.refusal(parts.uri.path(), &body, &counts) {
                        return Ok(Response::builder().status(400).body(Body::from(why)).unwrap());
                    }
                    let request = Request::from_parts(parts, Body::from(body));
                    let (parts, body) = handler.answer(from.ip(), request).await.into_parts();
                    let body = to_bytes(body, limits::ANSWER).await.unwrap();
                    let body = conduct.change(&key, body.to_vec(), &counts).await;
                    Ok::<_, Infallible>(Response::from_parts(parts, Body::from(body)))
                }
            });
            drop(http1::Builder::new().serve_connection(TokioIo::new(stream), service).await);
        });
    }
}

/// An operator's ceremonies.
#[derive(Default)]
struct Counts {
    begun: AtomicUsize,
    ended: AtomicUsize,
    dealing: AtomicUsize,
    missed: AtomicUsize,
}

impl Conduct {
    fn is_away(self, path: &str, counts: &Counts) -> bool {
        matches!(self, Self::Away(own, first) if own == path && counts.missed.fetch_add(1, Ordering::SeqCst) < first)
    }

    fn refusal(self, path: &str, body: &[u8], counts: &Counts) -> Option<String> {
        match (self, path) {
            (Self::Leaves, "/dkg") => Some("no".to_owned()),
            (Self::OneAtATime, "/init") => {
                let is_busy =
                    counts.begun.fetch_add(1, Ordering::SeqCst) > counts.ended.load(Ordering::SeqCst);
                is_busy.then(|| "busy".to_owned())
            }
            (Self::Small, "/dkg") => {
                let round: Round = decode(body, limits::ROUND).unwrap();
                let is_to_deal = round.messages.iter().all(|signed| signed.message.kind != Kind::KYBER);
                (is_to_deal && counts.dealing.fetch_add(1, Ordering::SeqCst) >= 4).then(|| "busy".to_owned())
            }
            (Self::Unpingable(_), "/health_check") => Some("no".to_owned()),
            (Self::NotUpgraded, "/init") => Self::SsvDkg(Protocol::V3.version()).refusal(path, body, counts),
            (Self::Secretive(_), "/reshare") => Some(::dkg::refusal::FAILED.to_owned()),
            (Self::SsvDkg(own) | Self::Unpingable(own), "/init" | "/resign" | "/reshare") => {
                let message = decode::<SignedTransport>(body, body.len()).unwrap().message;
                let theirs = String::from_utf8_lossy(&message.version);
                if theirs != own {
                    return Some(format!("wrong version: remote {theirs} local {own}"));
                }
                let init = decode::<Init>(&message.data, limits::INIT).ok();
                init.filter(|init| init.amount < 32_000_000_000)
                    .map(|_| "the amount is out of range".to_owned())
            }
            _ => None,
        }
    }

    async fn change(self, key: &Arc<OperatorPrivateKey>, body: Vec<u8>, counts: &Counts) -> Vec<u8> {
        if matches!(self, Self::Late) {
            sleep(Duration::from_secs(40)).await;
        }
        let Ok(signed) = decode::<SignedTransport>(&body, limits::ANSWER) else { return body };
        let message = signed.message;
        let signer = Signer::new(Arc::clone(key), version(VERSION).unwrap());
        if let Self::Secretive(own) = self {
            return signer.reissue(&body, version(own).unwrap()).unwrap();
        }
        if matches!(self, Self::NotUpgraded) {
            return signer.reissue(&body, version(Protocol::V3.version()).unwrap()).unwrap();
        }
        if matches!(self, Self::Overloaded) && message.kind == Kind::KYBER {
            sleep(Duration::from_secs(10)).await;
        }
        if matches!(self, Self::Small) && message.kind == Kind::KYBER {
            sleep(Duration::from_secs(1)).await;
            counts.dealing.fetch_sub(1, Ordering::SeqCst);
        }
        if message.kind != Kind::OUTPUT {
            return body;
        }
        let before = counts.ended.fetch_add(1, Ordering::SeqCst);
        let mut output: OperatorOutput = decode(&message.data, limits::ANSWER).unwrap();
        match self {
            Self::Fails(first) if before < first => {
                return signer.message(Kind::ERROR, message.identifier, &output).unwrap();
            }
            Self::Overloaded => {
                let others: Vec<_> = (1..=4).map(OperatorId).filter(|id| *id != output.operator).collect();
                let any = SecretKey::from_be_bytes(&[1; 32]).unwrap();
                let json = Responses::complain(output.operator, &others, SessionId([0; 32]), &any).to_json();
                let complaint = BundleMessage { kind: Kind::RESPONSES, data: ByteList::new(json).unwrap() };
                return signer.message(Kind::KYBER, message.identifier, &complaint).unwrap();
            }
            Self::Lingers => sleep(Duration::from_secs(31)).await,
            Self::Silent
            | Self::Late
            | Self::NotUpgraded
            | Self::Unpingable(_)
            | Self::Secretive(_)
            | Self::Away(..)
            | Self::Small
            | Self::Leaves
            | Self::SsvDkg(_)
            | Self::Fails(_)
            | Self::OneAtATime => {}
            Self::WrongSignature => output.deposit_signature = output.nonce_signature,
            Self::WrongShareProof => output.share_proof = Some(output.nonce_signature),
            Self::OtherOwner => {
                output.proof.proof.owner = OTHER_OWNER;
                let root = output.proof.proof.tree_hash_root();
                output.proof.signature = key.sign_pss(root.as_slice()).unwrap();
            }
        }
        signer.message(Kind::OUTPUT, message.identifier, &output).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn whoever_does_not_do_its_part_is_named_in_time_and_nothing_is_left() {
    let other_owner = format!("signed for a different owner, {OTHER_OWNER}");
    let cases = [
        (Conduct::Silent, "did not respond: "),
        (Conduct::Late, "did not respond: no response within 30 s"),
        (Conduct::WrongSignature, "sent an invalid partial signature"),
        (Conduct::OtherOwner, other_owner.as_str()),
    ];
    let tries = cases.iter().flat_map(|case| (1..=4).map(move |operator| (operator, case)));
    join_all(tries.map(async |(operator, (conduct, why))| {
        let world = World::with("server", Some((operator, *conduct))).await;
        let start = Instant::now();
        let words = "init --operators 1,2,3,4 --validators 2 --first-nonce 0";
        let error = world.run(words, OWNER, "none").await.unwrap_err().to_string();
        assert!(error.starts_with(&format!("operator {operator} {why}")), "{error}");
        assert_eq!(error.matches("operator").count(), 1, "{error}");
        assert!(start.elapsed() < Duration::from_secs(50), "{why}: {:?}", start.elapsed());
        assert!(!world.path("none").exists());
        assert_eq!((1..=4).map(|id| world.kept(id)).sum::<usize>(), 0);
    }))
    .await;
}

/// Who is to lose its shares has a reason to stand in the way, and is not needed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_that_is_to_leave_cannot_keep_its_shares_by_not_going_on() {
    let before = World::new().await;
    let dir = before.run("init --operators 1,2,3,4 --first-nonce 0", OWNER, "first").await.unwrap().unwrap();
    let proofs = dirs(&dir).remove(0).join("proofs.json");
    let world = World::with("server", Some((1, Conduct::Leaves))).await;
    let owned =
        format!("--proofs {} --signer-key-file {}", proofs.display(), world.path("owner.key").display());
    let to = |new| format!("reshare --operators 1,2,3,4 --new-operators {new} --first-nonce 1 {owned}");
    let dir = world.run(&to("2,3,4,5"), OWNER, "others").await.unwrap().unwrap();
    let after = made(&dirs(&dir)[0]);
    assert_eq!(after.shares.payload.operator_ids, [2, 3, 4, 5].map(OperatorId));
    // One that stays is needed.
    let error = world.run(&to("1,2,3,5"), OWNER, "none").await.unwrap_err().to_string();
    assert!(error.starts_with("operator 1 refused"), "{error}");
    // What all refuse is not asked again without those who leave: that would hide their reason.
    let foreign = format!("--proofs {} --signature 0x{}", proofs.display(), "11".repeat(65));
    let words = format!("reshare --operators 1,2,3,4 --new-operators 2,3,4,5 --first-nonce 1 {foreign}");
    let error = before.run(&words, OWNER, "none").await.unwrap_err().to_string();
    assert!(error.contains("operator 1 refused") && !error.contains("not contacted"), "{error}");
}
