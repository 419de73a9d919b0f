//! What a signer refuses, and which signers a node refuses.

use std::net::TcpStream;
use std::os::unix::fs::MetadataExt;

use operator::MessageSigner;
use ssz::Encode;
use types::rules::ForkSchedule;
use types::{
    ByteList, CommitteeId, DomainType, List, MessageId, MsgType, PartialSignatureMessages,
    PartialSignatureType, RunnerRole, SsvMessage,
};
use vault::{RemoteSigning, Request, Watermarks};

use super::signing::{SLOT, exit};
use super::*;
use crate::SignerError;
use crate::wire::{Ciphertext, Load, MAX_FRAME, ShareToLoad, SignRequest, WireRequest, WireResponse, batch};

fn fresh() -> Running {
    Running::over_tls(service(in_memory(), 2))
}

#[test]
fn both_sides_need_a_certificate_of_the_authority() {
    let signer = fresh();
    let address = signer.target.endpoint.to_string();
    let probe = |address: &str, config| target(Endpoint::tls(address, config).unwrap()).probe();
    let (certificate, key) =
        (include_str!("../../certificates/stranger.pem"), include_str!("../../certificates/stranger.key"));
    for wrong in [Tls { certificate, key, ..NODE }, SIGNER, Tls { authorities: certificate, ..NODE }] {
        assert!(matches!(probe(&address, wrong.client().unwrap()), Err(SignerError::Certificate(_))));
    }
    let mut roots = rustls::RootCertStore::empty();
    roots
        .add(rustls::pki_types::pem::PemObject::from_pem_slice(NODE.authorities.as_bytes()).unwrap())
        .unwrap();
    let builder =
        rustls::ClientConfig::builder_with_provider(Arc::clone(NODE.client().unwrap().crypto_provider()));
    let anonymous = builder
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    assert!(matches!(probe(&address, Arc::new(anonymous)), Err(SignerError::Certificate(_))));
    let other_name = address.replace("127.0.0.1", "localhost");
    assert!(matches!(probe(&other_name, NODE.client().unwrap()), Err(SignerError::Certificate(_))));
    assert!(Tls { key, ..NODE }.client().is_err() && Tls { key, ..SIGNER }.server().is_err());

    let _idle: Vec<_> =
        (0..=crate::server::HANDSHAKES).map(|_| TcpStream::connect(&address).unwrap()).collect();
    signer.target.probe().unwrap();
}

#[test]
fn a_socket_is_private_and_replaces_neither_a_live_one_nor_a_file() {
    let dir = old_dir(1);
    let signer = Running::start(dir.path());
    assert_eq!(dir.path().join("socket").metadata().unwrap().mode() & 0o777, 0o660);
    for taken in ["socket", "history.redb"] {
        assert!(runtime().block_on(Listener::unix(&dir.path().join(taken))).is_err());
    }
    signer.target.probe().unwrap();
}

#[test]
fn another_operator_network_or_genesis_is_a_mismatch() {
    let signer = fresh();
    let ours = || signer.target.clone();
    assert!(ours().open(&chain_with(7, GENESIS + 12, 6)).is_err(), "not even the first node sets the time");
    ours().open(&chain()).unwrap();
    for (target, chain, said) in [
        (
            Target { operator: OperatorPrivateKey::generate().unwrap().public_key().clone(), ..ours() },
            chain(),
            "another operator key",
        ),
        (
            Target { network: Arc::new(NetworkRules::builtin("hoodi").unwrap()), ..ours() },
            chain(),
            "serves mainnet",
        ),
        (ours(), chain_with(8, GENESIS, 6), "a different genesis"),
        (ours(), chain_with(7, 12, 6), "a different genesis"),
    ] {
        assert!(
            matches!(target.open(&chain), Err(SignerError::Mismatch(why)) if why.contains(said)),
            "{said}"
        );
    }
    assert!(ours().open(&chain_with(7, GENESIS, 7)).is_ok(), "a fork may be scheduled later");
}

#[test]
fn a_history_keeps_the_genesis_time_of_its_first_node() {
    let served = SignerVault::open(in_memory(), 1).unwrap();
    served.open_session(chain()).unwrap();
    assert!(matches!(served.open_session(chain_with(7, 12, 6)), Err(vault::HistoryError::OtherClock)));
}

#[test]
fn every_bad_ciphertext_gets_the_same_answer() {
    let signer = fresh();
    let mut connection = signer.target.open(&chain()).unwrap();
    let mut check = |bytes| {
        connection
            .call(&WireRequest::Check(Ciphertext {
                share: share(1).share,
                bytes: ByteList::new(bytes).unwrap(),
            }))
            .unwrap()
    };
    assert_eq!(check(encrypted(1).ciphertext), WireResponse::Accepted(true));
    for bad in [
        Vec::new(),
        vec![1; 256],
        KEY.public_key().encrypt(b"no key").unwrap().to_vec(),
        encrypted(2).ciphertext,
    ] {
        assert_eq!(check(bad), WireResponse::Accepted(false));
    }
}

/// A lock that is never fair lets the batch take it again and again.
#[test]
fn a_batch_of_bad_shares_does_not_hold_up_another_node() {
    let signer = fresh();
    let [mut loading, mut checking] = [(); 2].map(|()| signer.target.open(&chain()).unwrap());
    let ciphertext = |bytes| Ciphertext { share: share(1).share, bytes: ByteList::new(bytes).unwrap() };
    let bad = |_| ShareToLoad {
        validator: share(1).validator,
        ciphertext: ciphertext(vec![1; 256]),
        source: Epoch(0),
        target: Epoch(0),
        slot: Slot(0),
    };
    let check = WireRequest::Check(ciphertext(encrypted(1).ciphertext));
    let load = WireRequest::Load(Load { unix_millis: unix_millis(), shares: batch((0..128).map(bad)) });
    let load = std::thread::spawn(move || loading.call(&load));
    // The batch sleeps for over a second, and the first checks could come before it.
    std::thread::sleep(Duration::from_millis(200));
    for _ in 0..5 {
        assert_eq!(checking.call(&check).unwrap(), WireResponse::Accepted(true));
    }
    assert!(!load.is_finished(), "the checks waited for the whole batch");
    load.join().unwrap().unwrap();
}

#[test]
fn a_key_that_can_be_guessed_is_no_share() {
    let signer = fresh();
    let share = SecretKey::from_be_bytes(&Root::with_last_byte(1).0).unwrap().public_key().to_bytes();
    let bytes = KEY.public_key().encrypt(b"1").unwrap().to_vec();
    let question = WireRequest::Check(Ciphertext { share, bytes: ByteList::new(bytes).unwrap() });
    assert_eq!(signer.target.open(&chain()).unwrap().call(&question).unwrap(), WireResponse::Accepted(false));
}

fn message(domain: DomainType) -> SsvMessage {
    let parts = PartialSignatureMessages {
        msg_type: PartialSignatureType::PostConsensus,
        slot: SLOT,
        messages: List::empty(),
    };
    let data = ByteList::new(parts.as_ssz_bytes()).unwrap();
    let msg_id = MessageId::committee(domain, RunnerRole::Committee, &CommitteeId([1; 32]));
    SsvMessage { msg_type: MsgType::PartialSignature, msg_id, data }
}

#[test]
fn the_operator_key_signs_only_duty_messages_of_its_network() {
    let signer = fresh();
    let (client, good) = (signer.client(), message(chain().network.domain_at(SLOT)));
    for bad in [
        SsvMessage { data: ByteList::new(vec![7; 32]).unwrap(), ..good.clone() },
        SsvMessage { msg_type: MsgType::Consensus, ..good.clone() },
        SsvMessage { msg_type: MsgType::Dkg, ..good.clone() },
        message(DomainType([9; 4])),
    ] {
        assert!(client.sign_message(&bad).is_err(), "{bad:?}");
    }
    assert_eq!(client.status().refused, 4);
    assert!(KEY.public_key().verify(&good.signed_bytes(), &client.sign_message(&good).unwrap()));
}

#[test]
fn a_signer_that_lacks_a_fork_is_reported_before_it_and_down_in_it() {
    let (signer, alan) = (fresh(), chain().network.domain_at(SLOT));
    let is_reported_and_down = |domain, epoch| {
        let mut rules = (*chain()).clone();
        Arc::make_mut(&mut rules.network).forks = ForkSchedule::new(alan, Some((domain, epoch))).unwrap();
        let client = Client::new(signer.target.clone(), Arc::new(rules));
        client.maintain();
        (client.status().warning.is_some(), client.status().problem.is_some())
    };
    let (known, unknown) = (chain().network.forks.rows()[1].domain, DomainType([9; 4]));
    assert_eq!(is_reported_and_down(known, Epoch(this_epoch())), (false, false));
    assert_eq!(is_reported_and_down(unknown, Epoch::FAR_FUTURE), (false, false));
    assert_eq!(is_reported_and_down(unknown, Epoch(this_epoch() + 9)), (true, false));
    assert_eq!(is_reported_and_down(unknown, Epoch(this_epoch())), (true, true));
}

#[test]
fn a_new_signer_signs_for_neither_the_past_nor_the_future() {
    let next = chain().slot_at(unix_millis()).unwrap().next();
    let (epoch, signer) = (this_epoch(), fresh());
    let vault = node(&signer.client(), 1);
    // Its predecessor may have signed this block a moment ago.
    assert_eq!(sign(&node(&signer.client(), 1), block(next.get(), 1)), Err(SignRefusal::SignerRefused));
    for epoch in [epoch, epoch + 3] {
        assert_eq!(sign(&vault, vote(epoch - 1, epoch, 1)), Err(SignRefusal::SignerRefused));
        assert_eq!(sign(&vault, block(epoch * 32, 1)), Err(SignRefusal::SignerRefused));
    }
}

#[test]
fn watermarks_of_the_far_future_do_not_silence_a_share_for_good() {
    let dir = old_dir(1);
    let signer = Running::start(dir.path());
    let client = signer.client();
    client.hold(
        encrypted(1),
        Watermarks { source: Epoch(u64::MAX), target: Epoch(u64::MAX), slot: Slot(u64::MAX) },
    );
    client.maintain();
    drop(signer);
    let watermarks =
        vault::interchange::share_reports(&HistoryDb::open(dir.path()).unwrap()).unwrap().remove(0);
    for epoch in [watermarks.source.get(), watermarks.target.get(), watermarks.slot.get() / 32] {
        assert!(epoch.abs_diff(this_epoch()) <= 2);
    }
}

#[test]
fn a_signer_that_takes_no_share_is_down() {
    let signer = fresh();
    let (one, other) = (signer.client(), signer.client());
    node(&one, 2);
    // One more than its history takes.
    other.hold(encrypted(3), Watermarks::default());
    other.maintain();
    assert!(other.status().problem.is_some());
    other.hold(encrypted(2), Watermarks::default());
    other.maintain();
    let status = other.status();
    assert_eq!((status.shares_loaded, status.shares_missing, status.problem.is_none()), (1, 1, true));
}

#[test]
fn a_share_that_was_loaded_for_a_wrong_validator_still_signs_for_its_own() {
    let signer = fresh();
    let (wrong, mut misplaced) = (signer.client(), encrypted(1));
    misplaced.signer.validator = share(9).validator;
    wrong.hold(misplaced, Watermarks::default());
    wrong.maintain();
    sign(&node(&signer.client(), 1), request(SLOT, Signable::SyncMessage(Root::ZERO))).unwrap();
}

#[test]
fn exits_can_be_refused() {
    let signer = Running::over_tls(service(in_memory(), 1).without_exits());
    let client = signer.client();
    node(&client, 1);
    let requests = [exit(), request(SLOT, Signable::SyncMessage(Root::ZERO))];
    assert!(matches!(client.sign(&requests)()[..], [Err(SignRefusal::SignerRefused), Ok(_)]));
}

#[test]
fn bad_questions_are_refused_and_a_long_frame_ends_the_connection() {
    let signer = fresh();
    let mut connection = signer.target.open(&chain()).unwrap();
    let late = WireRequest::Load(Load { unix_millis: unix_millis() - 60_000, shares: List::empty() });
    for (question, said) in [(late, "clocks"), (WireRequest::Status(99), "protocol 99")] {
        assert!(connection.call(&question).unwrap_err().to_string().contains(said));
    }
    connection.send(&(MAX_FRAME + 1).to_le_bytes()).unwrap();
    assert!(connection.receive().unwrap_err().to_string().contains("closed"));
    let mut without_chain = signer.target.endpoint.connect(TIMEOUT).unwrap();
    assert!(matches!(without_chain.call(&WireRequest::Sign(List::empty())), Err(SignerError::Refused(_))));
}

#[test]
fn a_damaged_question_gets_an_answer() {
    let dir = old_dir(1);
    let signer = Running::start(dir.path());
    node(&signer.client(), 1);
    let mut connection = signer.target.open(&chain()).unwrap();
    let question = |request: Request| WireRequest::Sign(batch([SignRequest::of(&request)]));
    let questions = signing::messages_before_gloas().chain(signing::messages_of_gloas()).map(question);
    for bytes in questions
        .chain([WireRequest::Chain(crate::wire::Chain::of(&chain().beacon))])
        .map(|question| question.as_ssz_bytes())
    {
        for at in (0..bytes.len()).step_by(3) {
            let mut damaged = bytes.clone();
            damaged.iter_mut().skip(at).take(10).for_each(|byte| *byte = 0xff);
            for content in [damaged, bytes[..at].to_vec()] {
                connection.send(&crate::wire::frame(&content)).unwrap();
                assert!(matches!(connection.receive(), Ok(_) | Err(SignerError::Refused(_))));
            }
        }
    }
}
