//! What one operator signs for the votes of one committee and slot, in the node and through `capstan signer`
//! on this machine.
//!
//! The operator leads the round, which is the most it ever signs: proposal, prepare and commit with the
//! operator key, the votes with the shares, and the message that carries them. The signer is the product's
//! server on threads of its own. Every history is a file in `TMPDIR`.

use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bench::goals;
use bench::main_network::MainNetwork;
use bench::measure::Figure;
use bench::verdict::Verdict;
use bench::yardstick::{DiskTimer, SignatureTimer};
use crypto::bls::SecretKey;
use crypto::rsa::{OperatorPrivateKey, encrypt_share};
use operator::OperatorKey;
use signer::{Client, Endpoint, Listener, RemoteSigner, Service, Target, Tls};
use store::HistoryDb;
use tokio::runtime::Builder;
use tokio_util::sync::{CancellationToken, DropGuard};
use types::beacon::AttestationData;
use types::{
    ByteList, ChainRules, Checkpoint, CommitteeId, CommitteeIndex, Encode, Epoch, List, MessageId, MsgType,
    OperatorId, PartialSignatureMessage, PartialSignatureMessages, PartialSignatureType, PublicKeyBytes,
    QbftMessage, QbftMessageType, Root, Round, RunnerRole, Slot, SsvMessage, ValidatorIndex,
};
use vault::{
    AttestationRequest, EncryptedShare, LoadReason, MAX_SERVED_SHARES, SecretShare, SignerId, SignerVault,
    Vault, WatermarkFloor,
};

/// Validators of the committee, and their votes in one slot.
const SIZES: [(u32, u8); 3] = [(100, 3), (1_000, 31), (3_000, 93)];
const ROUNDS: u64 = 200;
/// The shares were armed long ago, so that each round can have an epoch of its own.
const FLOOR: WatermarkFloor = WatermarkFloor::new_final(Epoch(0), Epoch(0), Slot(0));

const SIGNER: Tls<'_> = Tls {
    authorities: include_str!("../../../../orchestration/signer/certificates/ca.pem"),
    certificate: include_str!("../../../../orchestration/signer/certificates/signer.pem"),
    key: include_str!("../../../../orchestration/signer/certificates/signer.key"),
};
const NODE: Tls<'_> = Tls {
    certificate: include_str!("../../../../orchestration/signer/certificates/node.pem"),
    key: include_str!("../../../../orchestration/signer/certificates/node.key"),
    ..SIGNER
};

struct Node {
    vault: Vault,
    key: OperatorKey,
    _signer: Option<DropGuard>,
}

struct Committee {
    chain: Arc<ChainRules>,
    key: Arc<OperatorPrivateKey>,
    signers: Vec<SignerId>,
}

fn share(number: u8) -> Result<SecretShare> {
    let secret = SecretKey::from_be_bytes(&[number; 32])?;
    Ok(SecretShare { validator: PublicKeyBytes([number; 48]), share: secret.public_key().to_bytes(), secret })
}

impl Committee {
    fn shares(&self) -> Result<Vec<SecretShare>> {
        (1..=u8::try_from(self.signers.len())?).map(share).collect()
    }

    fn vault(&self, folder: &Path) -> Result<Vault> {
        std::fs::create_dir_all(folder)?;
        Ok(Vault::open(HistoryDb::open(folder)?, Arc::clone(&self.chain))?)
    }

    fn local(&self, folder: &Path) -> Result<Node> {
        let vault = self.vault(folder)?;
        vault.load_shares(self.shares()?, FLOOR, LoadReason::Anew)?;
        Ok(Node { vault, key: Arc::clone(&self.key).into(), _signer: None })
    }

    fn remote(&self, folder: &Path, has_tls: bool) -> Result<Node> {
        drop(self.local(folder)?);
        let served = SignerVault::open(HistoryDb::open(folder)?, MAX_SERVED_SHARES)?;
        let network = Arc::clone(&self.chain.network);
        let service =
            Service::new(OperatorPrivateKey::from_pem(&self.key.to_pem())?, served, Arc::clone(&network));
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let (endpoint, listener) = if has_tls {
            let listener = runtime.block_on(Listener::tls("127.0.0.1:0".parse()?, SIGNER.server()?))?;
            (Endpoint::tls(&listener.address(), NODE.client()?).context("the signer's address")?, listener)
        } else {
            let path = folder.join("socket");
            (Endpoint::Unix(path.clone()), runtime.block_on(Listener::unix(&path))?)
        };
        let stop = CancellationToken::new();
        let serve = listener.serve(service, stop.clone());
        std::thread::spawn(move || runtime.block_on(serve));

        let operator = self.key.public_key();
        let target =
            Target { endpoint, operator: operator.clone(), network, timeout: Duration::from_secs(10) };
        let client = Arc::new(Client::new(target, Arc::clone(&self.chain)));
        let vault = self.vault(&folder.join("node"))?.with_remote_signer(Some(Arc::clone(&client) as _));
        let encrypted = |share: &SecretShare| {
            Ok((
                EncryptedShare {
                    signer: share.signer(),
                    ciphertext: encrypt_share(operator, &share.secret)?.to_vec(),
                },
                FLOOR,
            ))
        };
        vault.load_encrypted_shares(
            self.shares()?.iter().map(encrypted).collect::<Result<_>>()?,
            LoadReason::Anew,
        )?;
        while client.maintain() {}
        Ok(Node { vault, key: OperatorKey::Remote(client), _signer: Some(stop.drop_guard()) })
    }

    /// Milliseconds for the votes of this epoch.
    fn vote(&self, node: &Node, epoch: Epoch) -> Result<f64> {
        let slot = self.chain.network.first_slot(epoch);
        let msg_id = MessageId::committee(
            self.chain.network.domain_at(slot),
            RunnerRole::Committee,
            &CommitteeId([1; 32]),
        );
        let say = |msg_type, data: Vec<u8>| {
            anyhow::Ok(node.key.sign(&SsvMessage { msg_type, msg_id, data: ByteList::new(data)? })?)
        };
        // No two runs share a root, whose hash to the curve is cached for the whole process.
        let root = Root::from(rand::random::<[u8; 32]>());
        let (source, target) =
            (Checkpoint { epoch: epoch.saturating_sub(1), root }, Checkpoint { epoch, root });
        let data =
            AttestationData { slot, index: CommitteeIndex(0), beacon_block_root: root, source, target };
        let votes: Vec<_> = self.signers.iter().map(|&signer| AttestationRequest { signer, data }).collect();

        let begun = Instant::now();
        for msg_type in [QbftMessageType::Proposal, QbftMessageType::Prepare, QbftMessageType::Commit] {
            let step = QbftMessage {
                msg_type,
                height: slot,
                round: Round::FIRST,
                identifier: msg_id.as_ssz_bytes().try_into()?,
                root,
                data_round: Round(0),
                round_change_justification: List::empty(),
                prepare_justification: List::empty(),
            };
            say(MsgType::Consensus, step.as_ssz_bytes())?;
        }
        let permits = node.vault.permit_attestations(slot, &votes).into_iter().collect::<Result<_, _>>()?;
        let mut messages = List::empty();
        for (index, signed) in (0..).zip(node.vault.sign_permitted(permits)) {
            let vault::ShareSignature { root, signature, .. } = signed?;
            messages.push(PartialSignatureMessage {
                partial_signature: signature,
                signing_root: root,
                signer: OperatorId(1),
                validator_index: ValidatorIndex(index),
            })?;
        }
        let parts =
            PartialSignatureMessages { msg_type: PartialSignatureType::PostConsensus, slot, messages };
        say(MsgType::PartialSignature, parts.as_ssz_bytes())?;
        Ok(begun.elapsed().as_secs_f64() * 1_000.0)
    }
}

pub fn run(out: &mut impl Write) -> Result<Verdict> {
    let (chain, key) = (Arc::new(MainNetwork::new()?.rules), Arc::new(OperatorPrivateKey::generate()?));
    writeln!(
        out,
        "medians of {ROUNDS} rounds, taken in turns\nvalidators attestations   in the node   unix socket    mutual TLS  disk contention    a signature"
    )?;
    let mut worst = f64::MIN;
    for (validators, votes) in SIZES {
        let signers = (1..=votes).map(|number| Ok(share(number)?.signer())).collect::<Result<_>>()?;
        let committee = Committee { chain: Arc::clone(&chain), key: Arc::clone(&key), signers };
        let folder = tempfile::tempdir()?;
        let place = |name| folder.path().join(name);
        let nodes = [
            committee.local(&place("local"))?,
            committee.remote(&place("unix"), false)?,
            committee.remote(&place("tls"), true)?,
        ];
        let mut times = [const { Vec::new() }; 3];
        let mut signature = SignatureTimer::new()?;
        // Each attestation changes another page of a slashing protection database.
        let mut disk = DiskTimer::new(folder.path(), votes.into())?;
        for epoch in 1..=ROUNDS {
            signature.sample(4);
            disk.sample()?;
            for (node, times) in nodes.iter().zip(&mut times) {
                times.push(committee.vote(node, Epoch(epoch))?);
            }
        }
        let [local, unix, tls] = times.map(|times| Figure::of(times).median);
        writeln!(
            out,
            "{validators:>10} {votes:>12} {local:>10.2} ms {:>+10.2} ms {:>+10.2} ms {:>13.2} ms {:>11.3} ms",
            unix - local,
            tls - local,
            disk.contention_ms(),
            signature.time_ms()
        )?;
        worst = worst.max((unix.max(tls) - local - disk.contention_ms()) / signature.time_ms());
    }
    Ok(Verdict::of(goals::SIGNER_DELAY.judge(worst), []))
}
