//! Against ceremonies of `ssv-dkg` 3.1, and encodings computed apart from this code. The files are
//! read where the test vectors are.

use std::fs;

use super::*;
use crate::envelope::{ceremony_id, owner_hash, session_id, text_to_sign};
use crate::message::{ErrorText, Exchange, Init, Kind, Operators, Resign, ResignMessage, Transport};
use crate::proof::SignedProof;
use crate::requests::old_commitments;
use crate::terms::{Deposit, DepositError};
use alloy_primitives::{address, keccak256};
use serde::Deserialize;
use test_support::vectors;
use types::{ByteList, Encode, TreeHash};

const IDS: [u64; 4] = [11, 22, 33, 44];

fn text(name: &str) -> String {
    let path = vectors::find(&format!("keyshares/ssv-dkg/{name}"));
    fs::read_to_string(path).unwrap()
}

#[derive(Deserialize)]
struct Listed {
    id: u64,
    public_key: String,
}

fn operators() -> Committee {
    let listed: Vec<Listed> = serde_json::from_str(&text("operators/operators_info.json")).unwrap();
    let members = listed.iter().filter(|operator| IDS.contains(&operator.id));
    let members =
        members.map(|operator| Member::new(OperatorId(operator.id), operator.public_key.as_bytes()).unwrap());
    Committee::new(members.collect()).unwrap()
}

fn proofs(name: &str) -> Vec<SignedProof> {
    serde_json::from_str(&text(name)).unwrap()
}

fn credentials() -> ByteList<32> {
    let to = address!("0x81592c3de184a3e2c0dcb5a261bc107bfa91f494");
    ByteList::try_from(Terms::credentials(to, false).as_slice()).unwrap()
}

#[test]
fn proofs_of_a_published_ceremony() {
    let (committee, good) = (operators(), proofs("ceremony-4/proofs.json"));
    let roots = [
        "3752a361ff477f0d3f4465a9bbe3de36b9c936f4b833674a9a7109d7b49cc57a",
        "10c420ce3c7d9c23f2defd56c99462d4dfb4cd99857e015e34253321e1eaf9d1",
        "3be4e54b7621b8e539d8f416fec7535cb515e5da4fc0161ae74c0dc144f0db73",
        "3bca4846c144f9acee9841c4f7f041a6e9155ff5fa037cb100503ad25ea6a3cd",
    ];
    for (proof, root) in good.iter().zip(roots) {
        assert_eq!(hex::encode(proof.proof.tree_hash_root()), root);
        assert_eq!((proof.proof.as_ssz_bytes().len(), proof.as_ssz_bytes().len()), (376, 636));
    }
    let validator = good[0].proof.validator;
    assert!(old_commitments(&committee, &good, validator).is_ok());
    let written: serde_json::Value = serde_json::to_value(&good).unwrap();
    assert_eq!(written, serde_json::from_str::<serde_json::Value>(&text("ceremony-4/proofs.json")).unwrap());
    let bad = proofs("ceremony-4/invalid_proofs.json");
    let refusal = old_commitments(&committee, &bad, validator).err();
    assert_eq!(refusal, Some(Refusal::ForeignProof(OperatorId(11))));
}

#[test]
fn files_of_many_proofs() {
    let good = text("wire/proofs-valid.json");
    let many: Vec<Vec<SignedProof>> = serde_json::from_str(&good).unwrap();
    assert!(many.len() == 10 && many.iter().all(|proofs| proofs.len() == 4));
    let bad = text("wire/proofs-invalid.json");
    assert!(serde_json::from_str::<Vec<Vec<SignedProof>>>(&bad).is_err());
    assert!(serde_json::from_str::<Vec<SignedProof>>(&bad).is_err());
}

#[test]
fn deposits_are_refused_for_their_reason() {
    let check = |name: &str| {
        let text = text(name);
        let deposits: Vec<Deposit> = serde_json::from_str(&text)
            .or_else(|_| serde_json::from_str(&text).map(|one| vec![one]))
            .unwrap();
        deposits.iter().map(|deposit| deposit.verify(OWNER, 0).err()).find(Option::is_some).flatten()
    };
    let results = "/002731-0x864f476741fe922a195b97a200a8232a5396fd035597e8ba77ab18c2e5dfc4d66652e4e2975f0c605aa4ba4ecb2b1e";
    for name in ["ceremony-4", "ceremony-13", "ceremony-bulk-3"] {
        assert_eq!(check(&format!("{name}/deposit_data.json")), None, "{name}");
    }
    assert_eq!(check("validator-invalid/depositdata--valid.json"), None);
    assert_eq!(check("validator-invalid/depositdata--invalid-pubkey.json"), Some(DepositError::Key));
    let chain = DepositError::Chain("holesky".to_owned());
    assert_eq!(check("validator-invalid/depositdata--invalid-fork.json"), Some(chain));
    let signature = check("validator-invalid/depositdata--invalid-signature.json");
    assert!(
        matches!(signature, Some(DepositError::NotASignature | DepositError::Signature)),
        "{signature:?}"
    );
    let name =
        format!("validator-invalid/results--invalid-deposit-data-signature{results}cd/deposit_data.json");
    assert_eq!(check(&name), Some(DepositError::Signature));
}

#[test]
fn encodings() {
    let committee = operators();
    let operators: Operators = committee.to_operators();
    let owner = address!("0xdcc846fa10c7cfce9e6eb37e06ed93b666cfc5e9");
    let initiator = committee.members()[0].text.clone();
    let seed = CeremonyId(std::array::from_fn(|at| u8::try_from(at).unwrap()));
    let fork = ForkVersion([0; 4]);
    let init = Init {
        operators: operators.clone(),
        threshold: 3,
        withdrawal_credentials: credentials(),
        fork,
        owner,
        nonce: 1,
        amount: 32_000_000_000,
        registry: None,
    };
    let bytes = init.as_ssz_bytes();
    assert_eq!(bytes.len(), 2600);
    assert_eq!(
        hex::encode(&bytes[..56]),
        "380000000300000000000000080a000000000000dcc846fa10c7cfce9e6eb37e06ed93b666cfc5e901000000000000000040597307000000"
    );
    let id = ceremony_id(&initiator, &init, seed);
    let hash = owner_hash(&[init]);
    assert_eq!(hex::encode(hash), "d6565bf65b3d344a0973392264bf849e516b00f344fa6ca8177d711815420032");
    assert_eq!(id.to_string(), "7d0f85ce322fa8d8d6565bf65b3d344a0001020304050607");
    let session = hex::encode(session_id(id).0);
    assert_eq!(session, "fe461ff2d44e15177a904924164806b2fb0c6945f89f0074f5649c31f92271ec");

    let proofs = proofs("ceremony-4/proofs.json");
    let resign = Resign {
        validator: proofs[0].proof.validator,
        fork,
        withdrawal_credentials: credentials(),
        owner,
        nonce: 2,
        amount: 32_000_000_000,
        registry: None,
    };
    assert_eq!(resign.as_ssz_bytes().len(), 124);
    let hash = hex::encode(keccak256(resign.as_ssz_bytes()));
    assert_eq!(hash, "605be556f71ce34ec581e00d75c6dfc2234b142b6cf86abd621ea1031a067ea4");
    let message = ResignMessage { operators, resign, proofs: proofs.try_into().unwrap() };
    assert_eq!(message.as_ssz_bytes().len(), 5208);
    let messages = [message];
    assert_eq!(text_to_sign(&messages), "e0075d3f5b230551120218738cb8b1af976434dd41145524c55f22bfde0c186b");
    let hash = hex::encode(owner_hash(&messages));
    assert_eq!(hash, "e256e00ffa1a7ba131a5830d7bacc87e3e7bcaebce78da0e77dd24f12aa88eca");

    let exchange = Exchange { key: ByteList::new(vec![0x11; 48]).unwrap(), commitments: ByteList::empty() };
    let data = exchange.as_ssz_bytes();
    assert_eq!(data, [&[8, 0, 0, 0, 56, 0, 0, 0][..], &[0x11; 48]].concat());
    let version = Version::try_from(b"v3.1.0".as_slice()).unwrap();
    let message =
        Transport { kind: Kind::EXCHANGE, identifier: id, data: ByteList::new(data).unwrap(), version };
    assert_eq!(message.as_ssz_bytes().len(), 102);
    let hash = hex::encode(keccak256(message.as_ssz_bytes()));
    assert_eq!(hash, "617aff10b09d92004c0ae98795e4ec726f712cec2a5a1996aeca71bf1d04d9f5");
    let error = ErrorText { error: ByteList::try_from(b"CEREMONY_FAILED".as_slice()).unwrap() };
    assert_eq!(hex::encode(error.as_ssz_bytes()), "04000000434552454d4f4e595f4641494c4544");
}
