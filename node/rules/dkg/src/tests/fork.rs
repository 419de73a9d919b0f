//! Version 4, and operators that run across the fork Glamsterdam.

use alloy_primitives::address;
use crypto::bls::{PublicKey, Signature, verify};
use crypto::share_proof::ProofSubject;
use types::{ByteList, Decode, Encode, List, NetworkRules, SignatureBytes};

use super::bad::with;
use super::*;
use crate::envelope::owner_hash;
use crate::fault::Fault;
use crate::initiator::{RequestError, read_pong};
use crate::message::{Init, Kind, Output, Registry, Reshare, Resign, SignedByOwner, SignedTransport};

const IDS: [u64; 4] = [1, 2, 3, 4];
const PROVEN: ShareLayout = ShareLayout::Proven(DEPLOYMENT);
const OTHER_CONTRACT: Deployment = Deployment { contract: Address::repeat_byte(1), ..DEPLOYMENT };
const OTHER_CHAIN: Deployment = Deployment { chain_id: 78, ..DEPLOYMENT };

fn hoodi() -> Deployment {
    NetworkRules::builtin("hoodi").unwrap().deployment()
}

fn assert_proven(validator: &Validator, nonce: u64) {
    let subject = ProofSubject { deployment: DEPLOYMENT, owner: OWNER, nonce, validator: validator.key };
    assert_eq!(validator.share_proofs.len(), validator.proofs.len());
    for ((id, signed), proof) in validator.committee.ids().zip(&validator.proofs).zip(&validator.share_proofs)
    {
        let message = subject.message(id, &signed.proof.share_key, &signed.proof.encrypted_share);
        let key = PublicKey::from_bytes(&signed.proof.share_key).unwrap();
        assert!(verify(&key, message, &Signature::from_bytes(proof).unwrap()), "operator {id}");
    }
}

impl World {
    /// What operator 1 says to a request for a new key.
    fn refusal_of(&mut self, layout: ShareLayout, terms: Terms) -> Option<Refusal> {
        self.ask_for(layout);
        let seed = self.seed();
        let (_, body) =
            Asked::init(&self.initiator, committee(&IDS), Agreement { terms, layout }, seed).unwrap();
        self.ask(OperatorId(1), Path::Init, &body).err()
    }

    fn announced(&self, chain_id: Option<u64>) -> String {
        let pong = self.operators[&OperatorId(1)].pong(chain_id, self.unix_seconds).unwrap();
        read_pong(Answer::Body(pong), &committee(&IDS).members()[0]).unwrap().1
    }
}

#[test]
fn every_ceremony_proves_its_shares_from_the_fork_on() {
    let mut world = World::new(&[1, 2, 3, 4, 5]);
    let old = world.init(&IDS, 0, &honest).unwrap();
    assert!(old.share_proofs.is_empty());
    world.fork();
    assert_proven(&world.init(&IDS, 1, &honest).unwrap(), 1);
    let resigned = world.resign(&[&old], 2, &honest).unwrap().remove(0);
    assert_proven(&resigned, 2);
    let reshared = world.reshare(&[&old], &[2, 3, 4, 5], 3, &honest).unwrap().remove(0);
    assert_proven(&reshared, 3);
    assert_eq!([resigned.key, reshared.key], [old.key; 2]);
}

#[test]
fn an_operator_changes_its_version_in_the_first_second_of_the_fork() {
    let mut world = World::new(&IDS);
    let old = world.init(&IDS, 0, &honest).unwrap();
    assert_eq!(world.announced(None), "v3.1.0");
    assert_eq!(world.refusal_of(PROVEN, terms(0)), Some(Refusal::Protocol(Protocol::V3)));
    world.fork();
    assert_eq!(world.announced(None), "v4.0.0-hoodi.0");
    assert_eq!(world.refusal_of(PROVEN, terms(0)), None);
    let refusal = Refusal::Protocol(Protocol::V4);
    assert_eq!(world.refusal_of(ShareLayout::Plain, terms(0)).as_ref(), Some(&refusal));
    let failure = world.resign(&[&old], 1, &honest).unwrap_err();
    assert_eq!(failure.faults, IDS.map(|id| (OperatorId(id), Fault::Refused(refusal.to_string()))));
}

#[test]
fn nothing_is_proven_for_another_contract_or_chain() {
    let mut world = World::new(&IDS);
    let old = world.init(&IDS, 0, &honest).unwrap();
    world.fork();
    for theirs in [OTHER_CONTRACT, OTHER_CHAIN] {
        let refusal = Refusal::Deployment { theirs, ours: DEPLOYMENT };
        assert_eq!(world.refusal_of(ShareLayout::Proven(theirs), terms(0)).as_ref(), Some(&refusal));
        let failure = world.resign(&[&old], 1, &honest).unwrap_err();
        assert_eq!(failure.faults[0].1, Fault::Refused(refusal.to_string()));
    }
}

#[test]
fn an_operator_without_a_network_knows_the_public_ones() {
    let mut world = World::on(Network::default(), &IDS);
    // Hoodi's fork.
    world.unix_seconds = 1_797_361_944;
    assert_eq!(world.refusal_of(ShareLayout::Proven(hoodi()), terms(0)), None);
    assert_eq!(world.refusal_of(ShareLayout::Plain, terms(0)), Some(Refusal::Protocol(Protocol::V4)));
    let abandoned =
        Deployment { contract: address!("0x58410Bef803ECd7E63B23664C586A6DB72DAf59c"), ..hoodi() };
    let refusal = world.refusal_of(ShareLayout::Proven(abandoned), terms(0));
    assert_eq!(refusal, Some(Refusal::Deployment { theirs: abandoned, ours: hoodi() }));
    let mainnet = Terms { fork: ForkVersion([0; 4]), ..terms(0) };
    assert_eq!(world.refusal_of(ShareLayout::Plain, mainnet), None);
    let private = Terms { fork: ForkVersion([0, 0, 0, 1]), ..terms(0) };
    assert_eq!([ShareLayout::Plain, PROVEN].map(|layout| world.refusal_of(layout, private)), [None, None]);
    let announced = [Some(hoodi().chain_id), Some(1), None].map(|chain_id| world.announced(chain_id));
    assert_eq!(announced, ["v4.0.0-hoodi.0", "v3.1.0", "v3.1.0"]);
}

#[test]
fn an_owner_signs_for_one_version_contract_and_chain() {
    let mut world = World::new(&IDS);
    let old = world.init(&IDS, 0, &honest).unwrap();
    world.fork();
    let message = |layout| {
        resign_message(&old.committee, old.proofs.clone(), Agreement { terms: terms(1), layout }).unwrap()
    };
    let read = |layouts: &[ShareLayout]| {
        let messages = List::collect(layouts.iter().copied().map(message)).unwrap();
        let request = SignedByOwner { messages, signature: ByteList::empty() };
        let body = world.initiator.message(Kind::RESIGN, CeremonyId::default(), &request).unwrap();
        let request = world.operators[&OperatorId(1)].read_resign(&body, FORK_TIME)?;
        Ok((request.hash(), request.chain_id()))
    };
    let hash = owner_hash(&[message(PROVEN)]);
    assert_eq!(read(&[PROVEN]), Ok((hash, Some(DEPLOYMENT.chain_id))));
    for other in [ShareLayout::Plain, ShareLayout::Proven(OTHER_CONTRACT), ShareLayout::Proven(OTHER_CHAIN)] {
        assert_ne!(owner_hash(&[message(other)]), hash);
        assert_eq!(read(&[PROVEN, other]), Err(Refusal::Networks));
    }
    assert_eq!(read(&[ShareLayout::Plain]), Err(Refusal::Fields(Protocol::V4)));
}

#[test]
fn a_missing_or_wrong_proof_of_possession_is_found_and_its_author_named() {
    let changes: [fn(&mut Output); 3] = [
        |output| output.share_proof = None,
        |output| output.share_proof = Some(output.nonce_signature),
        |output| output.share_proof = Some(SignatureBytes([0; 96])),
    ];
    let mut world = World::new(&IDS);
    world.fork();
    for change in changes {
        let changed = |operator: &Operator, at: Path, answer: Answer| {
            if operator.id().0 == 2 && at == Path::Deals { with(operator, &answer, change) } else { answer }
        };
        assert_eq!(world.init(&IDS, 0, &changed).unwrap_err().faults, [(OperatorId(2), Fault::ShareProof)]);
    }
}

#[test]
fn shares_are_not_resigned_under_other_operator_ids() {
    let old = World::new(&IDS).init(&IDS, 0, &honest).unwrap();
    for ids in [[1, 2, 3, 9], [4, 3, 2, 1]] {
        let renumber = |(id, member): (u64, &Member)| Member::new(OperatorId(id), &member.text).unwrap();
        let mut members: Vec<_> = ids.into_iter().zip(old.committee.members()).map(renumber).collect();
        members.sort_by_key(|member| member.id);
        let asked = resign_message(&Committee::new(members).unwrap(), old.proofs.clone(), plain(terms(1)));
        assert_eq!(asked.err(), Some(RequestError::OtherIds));
    }
}

/// The example `resign_single` and the tables of positions in the README of `dkg-spec` 1.3.0.
#[test]
fn published_encodings_of_version_4() {
    const REGISTRY: &str = "b08b08000000000080b1d93d1b27d0c2f6bf11f8a29337537de575d2";
    const KEY: &str =
        "98c17341aa2f38da6895429bf1cd5b15bcdc9d621fb66632de81062b33b18d4f38941218d01d50580bde0329c7b30f0e";
    const ACCOUNT: &str = "9732188a963470668c5c2da5f889f44394a2ad95";
    let owner: Address = ACCOUNT.parse().unwrap();
    let terms = Terms { withdrawal_credentials: Terms::credentials(owner, false), owner, ..terms(1) };
    let layout = ShareLayout::Proven(hoodi());
    let resign = Resign {
        validator: KEY.parse().unwrap(),
        fork: terms.fork,
        withdrawal_credentials: terms.credential_bytes(),
        owner,
        nonce: 1,
        amount: terms.amount,
        registry: Registry::of(layout),
    };
    let published = format!(
        "{KEY}1000091078000000{ACCOUNT}01000000000000000040597307000000{REGISTRY}010000000000000000000000{ACCOUNT}"
    );
    assert_eq!(hex::encode(resign.as_ssz_bytes()), published);
    assert_eq!(Resign::from_ssz_bytes(&hex::decode(published).unwrap()), Ok(resign));

    let data = |body: &[u8]| SignedTransport::from_ssz_bytes(body).unwrap().message.data.to_vec();
    let (_, body) =
        Asked::init(&signer(0), committee(&IDS), Agreement { terms, layout }, CeremonyId::default()).unwrap();
    let init = data(&body);
    assert_eq!((init[0], hex::encode(&init[56..84]).as_str()), (84, REGISTRY));
    assert_eq!(Init::from_ssz_bytes(&init).unwrap().agreement(), Ok(Agreement { terms, layout }));

    let mut world = World::new(&IDS);
    world.fork();
    let made = world.init(&IDS, 0, &honest).unwrap();
    let agreement = Agreement { terms: made.terms, layout };
    let message = reshare_message(&made.committee, &committee(&[5, 6, 7, 8]), made.proofs.clone(), agreement);
    let reshare = message.unwrap().reshare.as_ssz_bytes();
    assert_eq!((reshare[48], hex::encode(&reshare[116..144]).as_str()), (144, REGISTRY));
    assert_eq!(Reshare::from_ssz_bytes(&reshare).unwrap().agreement(), Ok(agreement));

    let output = Output {
        operator: OperatorId(1),
        ceremony: made.ceremony,
        deposit_signature: made.deposit_signature,
        nonce_signature: made.nonce_signature,
        proof: made.proofs[0].clone(),
        share_proof: Some(made.share_proofs[0]),
    };
    let bytes = output.as_ssz_bytes();
    assert_eq!(bytes[224..228], 324_u32.to_le_bytes());
    assert_eq!(bytes[228..324], made.share_proofs[0].0);
}
