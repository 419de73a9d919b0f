//! Key ceremonies: what an operator reads of anybody, and an initiator of its operators.

use std::sync::LazyLock;

use dkg::bundle::{Deals, Responses, nothing_to_deal};
use dkg::committee::Committee;
use dkg::message::{
    BundleMessage, CeremonyId, ErrorText, Exchange, Init, Kind, Operator, Operators, Output, Pong, Registry,
    Reshare, ReshareMessage, Resign, ResignMessage, ResultData, Round, SignedByOwner, SignedTransport,
    Transport, split_replies,
};
use dkg::proof::{Proof, SignedProof};
use dkg::terms::{Deposit, Terms};
use types::{Address, ByteList, Encode, ForkVersion, List, OperatorId, PublicKeyBytes, SignatureBytes};

use super::ssz::canonical;
use crate::seeds::fits;

/// Valid texts of a published ceremony, and of `kyber`.
const DEALS: &str = include_str!("../../../../rules/dkg/src/tests/fixtures/deals.json");
const COMPLAINT: &str = include_str!("../../../../rules/dkg/src/tests/fixtures/complaint.json");

pub fn message(bytes: &[u8]) {
    let _ = split_replies(bytes).map(|parts| parts.into_iter().for_each(message));
    canonical::<ErrorText>(bytes);
    let _ = dkg::initiator::error_text(bytes);
    let Some(signed) = canonical::<SignedTransport>(bytes) else { return };
    let data = &signed.message.data;
    canonical::<Exchange>(data);
    canonical::<Output>(data);
    canonical::<Pong>(data);
    canonical::<ResultData>(data);
    if let Some(bundle) = canonical::<BundleMessage>(data) {
        text(&bundle.data);
    }
    request(data);
}

pub fn round(bytes: &[u8]) {
    if let Some(round) = canonical::<Round>(bytes) {
        round.messages.iter().for_each(|signed| message(&signed.as_ssz_bytes()));
    }
}

pub fn request(bytes: &[u8]) {
    if let Some(init) = canonical::<Init>(bytes) {
        let _ = Committee::read(&init.operators).map(|committee| committee.threshold());
        let Init { fork, owner, nonce, amount, .. } = init;
        let _ = Terms::read(fork, &init.withdrawal_credentials, owner, nonce, amount);
    }
    canonical::<SignedByOwner<ResignMessage>>(bytes);
    if let Some(request) = canonical::<SignedByOwner<ReshareMessage>>(bytes) {
        for message in &request.messages {
            let committees =
                [&message.reshare.old_operators, &message.reshare.new_operators].map(Committee::read);
            if let [Ok(old), Ok(new)] = committees {
                let _ = old.union(&new);
            }
        }
    }
}

pub fn text(bytes: &[u8]) {
    if let Ok(deals) = Deals::from_json(bytes) {
        assert!(Deals::from_json(&deals.to_json()).is_ok_and(|again| again == deals));
    }
    if let Ok(responses) = Responses::from_json(bytes) {
        assert!(Responses::from_json(&responses.to_json()).is_ok_and(|again| again == responses));
    }
    if let Ok(proof) = serde_json::from_slice::<SignedProof>(bytes) {
        let again = serde_json::to_vec(&proof).expect("a proof can be written");
        assert!(serde_json::from_slice::<SignedProof>(&again).is_ok_and(|again| again == proof));
    }
    if let Ok(deposit) = serde_json::from_slice::<Deposit>(bytes) {
        let _ = deposit.verify(Address::ZERO, 0);
    }
}

static OPERATORS: LazyLock<Operators> = LazyLock::new(|| {
    let key = fits(ByteList::new(vec![b'L'; 612]));
    fits(List::collect((1..=4).map(|id| Operator { id: OperatorId(id), key: key.clone() })))
});

fn proof() -> SignedProof {
    let proof = Proof {
        validator: PublicKeyBytes([1; 48]),
        encrypted_share: fits(ByteList::new(vec![2; 256])),
        share_key: PublicKeyBytes([3; 48]),
        owner: Address::repeat_byte(4),
    };
    SignedProof { proof, signature: [5; 256] }
}

/// Of version 3, then of version 4.
pub fn requests() -> Vec<Vec<u8>> {
    let registry = Registry { chain_id: 1, contract: Address::repeat_byte(7) };
    [None, Some(registry)].into_iter().flat_map(requests_for).collect()
}

fn requests_for(registry: Option<Registry>) -> Vec<Vec<u8>> {
    let operators = OPERATORS.clone();
    let (fork, owner, nonce, amount) = (ForkVersion([0; 4]), Address::repeat_byte(4), 5, 32_000_000_000);
    let validator = PublicKeyBytes([1; 48]);
    let withdrawal_credentials: ByteList<32> =
        fits(ByteList::try_from(Terms::credentials(owner, false).as_slice()));
    let proofs: List<SignedProof, 13> = fits(List::collect((0..4).map(|_| proof())));
    let init = Init {
        operators: operators.clone(),
        threshold: 3,
        withdrawal_credentials: withdrawal_credentials.clone(),
        fork,
        owner,
        nonce,
        amount,
        registry,
    };
    let resign = Resign {
        validator,
        fork,
        withdrawal_credentials: withdrawal_credentials.clone(),
        owner,
        nonce,
        amount,
        registry,
    };
    let resign = ResignMessage { operators: operators.clone(), resign, proofs: proofs.clone() };
    let reshare = Reshare {
        validator,
        old_operators: operators.clone(),
        new_operators: operators,
        old_threshold: 3,
        new_threshold: 3,
        fork,
        withdrawal_credentials,
        owner,
        nonce,
        amount,
        registry,
    };
    let reshare = ReshareMessage { reshare, proofs };
    let signature = fits(ByteList::new(vec![6; 65]));
    vec![
        init.as_ssz_bytes(),
        SignedByOwner { messages: fits(List::new(vec![resign])), signature: signature.clone() }
            .as_ssz_bytes(),
        SignedByOwner { messages: fits(List::new(vec![reshare])), signature }.as_ssz_bytes(),
    ]
}

fn signed() -> Vec<SignedTransport> {
    let bundle =
        BundleMessage { kind: Kind::DEALS, data: fits(ByteList::try_from(DEALS.trim_end().as_bytes())) };
    let exchange = Exchange { key: fits(ByteList::new(vec![7; 48])), commitments: ByteList::empty() };
    let output = Output {
        operator: OperatorId(1),
        ceremony: CeremonyId([1; 24]),
        deposit_signature: SignatureBytes([2; 96]),
        nonce_signature: SignatureBytes([3; 96]),
        proof: proof(),
        share_proof: None,
    };
    let proven = Output { share_proof: Some(SignatureBytes([4; 96])), ..output.clone() };
    let data = [
        (Kind::KYBER, bundle.as_ssz_bytes()),
        (Kind::EXCHANGE, exchange.as_ssz_bytes()),
        (Kind::OUTPUT, output.as_ssz_bytes()),
        (Kind::OUTPUT, proven.as_ssz_bytes()),
    ];
    let requests = [Kind::INIT, Kind::RESIGN, Kind::RESHARE].into_iter().cycle().zip(requests());
    let sign = |(kind, data)| SignedTransport {
        message: Transport {
            kind,
            identifier: CeremonyId([1; 24]),
            data: fits(ByteList::new(data)),
            version: fits(ByteList::try_from(b"v3.1.0".as_slice())),
        },
        signer: fits(ByteList::new(vec![b'L'; 612])),
        signature: fits(ByteList::new(vec![8; 256])),
    };
    data.into_iter().chain(requests).map(sign).collect()
}

pub fn messages() -> Vec<Vec<u8>> {
    signed().iter().map(Encode::as_ssz_bytes).collect()
}

pub fn rounds() -> Vec<Vec<u8>> {
    let messages = fits(List::new(signed()));
    vec![Round { identifier: CeremonyId([1; 24]), messages, signature: ByteList::empty() }.as_ssz_bytes()]
}

pub fn texts() -> Vec<Vec<u8>> {
    let proof = serde_json::to_vec(&proof()).expect("a proof can be written");
    vec![DEALS.as_bytes().to_vec(), COMPLAINT.as_bytes().to_vec(), nothing_to_deal(), proof]
}
