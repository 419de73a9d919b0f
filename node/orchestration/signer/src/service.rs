//! Request handling of `capstan signer`. A node is authenticated, but may be faulty or compromised.

use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::time::unix_millis;
use crypto::bls::SecretKey;
use crypto::rsa::OperatorPrivateKey;
use parking_lot::Mutex;
use ssz::Decode;
use types::{
    ByteList, ChainRules, DomainType, MsgType, NetworkRules, PartialSignatureMessages, QbftMessage, Signable,
    Slot, SsvMessage,
};
use vault::{HistoryError, Request, SecretShare, Session, SignRefusal, SignerId, SignerVault, Watermarks};

use crate::wire::{
    Batch, Ciphertext, Load, PROTOCOL, ShareToLoad, SignRequest, SignerInfo, Text, Verdict, WireRequest,
    WireResponse, batch,
};

/// Every failed decryption is padded to this time, far above its real cost.
const FAILED_DECRYPTION: Duration = Duration::from_millis(10);
/// Pinned: a node that claimed a later genesis could lower a new signer's watermarks.
const GENESIS_TIMES: [(&str, u64); 3] =
    [("mainnet", 1_606_824_023), ("hoodi", 1_742_213_400), ("sepolia", 1_655_733_600)];
const NOT_UNDERSTOOD: &str = "unknown request: upgrade the signer to the node's version";

type Refusal = Box<dyn Error>;

/// The signer: operator key, shares and signing history.
pub struct Service {
    key: OperatorPrivateKey,
    vault: SignerVault,
    network: Arc<NetworkRules>,
    signs_exits: bool,
    instance: u64,
    /// Locked for each decryption.
    failed_decryptions: Mutex<u64>,
}

impl Service {
    /// Creates an operator's signer.
    #[must_use]
    pub fn new(key: OperatorPrivateKey, vault: SignerVault, network: Arc<NetworkRules>) -> Self {
        Self {
            key,
            vault,
            network,
            signs_exits: true,
            instance: rand::random(),
            failed_decryptions: Mutex::default(),
        }
    }

    /// Refuses every voluntary exit.
    #[must_use]
    pub fn without_exits(self) -> Self {
        Self { signs_exits: false, ..self }
    }

    pub(crate) fn has_failed_history(&self) -> bool {
        self.vault.database_failure().is_some() || self.vault.disabled_share_count() > 0
    }

    pub(crate) const fn vault(&self) -> &SignerVault {
        &self.vault
    }

    /// Handles one request; blocks the thread.
    pub(crate) fn respond(&self, session: &mut Option<Session>, request: &[u8]) -> WireResponse {
        self.try_respond(session, request).unwrap_or_else(|why| {
            let why = Text::new(why);
            tracing::warn!("request refused: {}", why.read());
            WireResponse::Refused(why)
        })
    }

    fn try_respond(&self, session: &mut Option<Session>, request: &[u8]) -> Result<WireResponse, Refusal> {
        let begun = session.as_ref().ok_or("the node has not identified its chain");
        Ok(match WireRequest::from_ssz_bytes(request).map_err(|_| NOT_UNDERSTOOD)? {
            WireRequest::Status(PROTOCOL) => WireResponse::Status(self.info()),
            WireRequest::Status(other) => {
                return Err(format!(
                    "the node speaks protocol {other} and the signer {PROTOCOL}: run the same version on both"
                )
                .into());
            }
            WireRequest::Chain(chain) => {
                *session = self.session(chain.rules(&self.network)?)?;
                WireResponse::Accepted(session.is_some())
            }
            WireRequest::Check(ciphertext) => WireResponse::Accepted(self.decrypt(&ciphertext).is_some()),
            WireRequest::Load(load) => self.load(begun?, &load)?,
            WireRequest::Unload(shares) => {
                shares.into_iter().for_each(|share| self.vault.unload(share.into()));
                tracing::info!(held = self.vault.ready_share_count(), "shares unloaded");
                WireResponse::Accepted(true)
            }
            WireRequest::Sign(requests) => self.sign(begun?, requests)?,
            WireRequest::SignMessage(message) => self.sign_message(&message)?,
            WireRequest::KnowsDomain(domain) => WireResponse::Accepted(self.knows(domain)),
        })
    }

    /// Opens a session; `None` on a wrong chain.
    fn session(&self, chain: ChainRules) -> Result<Option<Session>, HistoryError> {
        let claimed = chain.beacon.genesis.genesis_time;
        if GENESIS_TIMES.iter().any(|&(name, time)| self.network.name == name && time != claimed) {
            return Ok(None);
        }
        match self.vault.open_session(Arc::new(chain)) {
            Err(HistoryError::OtherChain { .. } | HistoryError::OtherClock) => Ok(None),
            other => other.map(Some),
        }
    }

    fn info(&self) -> SignerInfo {
        SignerInfo {
            version: Text::new(env!("CARGO_PKG_VERSION")),
            network: Text::new(&self.network.name),
            operator: self.key.public_key().fingerprint().into(),
            instance: self.instance,
            unix_millis: unix_millis(),
            has_failed_history: self.has_failed_history(),
        }
    }

    /// Shares are encrypted with RSA PKCS#1 v1.5: whoever can tell bad padding from a bad plaintext can
    /// decrypt them all (Bleichenbacher). So failures run one at a time, and all have the same response and
    /// duration.
    ///
    /// A key below 2^192 fails too. Its text may be a single digit, which a multiple of a real ciphertext
    /// hits by chance; that success would leak a byte of the real share. A random share is so small once in
    /// 2^62.
    fn decrypt(&self, ciphertext: &Ciphertext) -> Option<SecretKey> {
        let mut failed = self.failed_decryptions.lock();
        let begun = Instant::now();
        let secret = self.key.decrypt_share(&ciphertext.bytes, &ciphertext.share).ok();
        let secret =
            secret.map(|(secret, _)| secret).filter(|secret| !secret.to_be_bytes().starts_with(&[0; 8]));
        if secret.is_none() {
            std::thread::sleep(FAILED_DECRYPTION.saturating_sub(begun.elapsed()));
            *failed = failed.saturating_add(1);
            let total = *failed;
            if total.is_power_of_two() {
                tracing::warn!(
                    total,
                    "cannot decrypt a share: either its registration is invalid, or a node is probing the operator key with forged shares"
                );
            }
        }
        secret
    }

    fn load(&self, session: &Session, load: &Load) -> Result<WireResponse, Refusal> {
        let now = unix_millis();
        if now.abs_diff(load.unix_millis) > self.network.slot_millis() {
            return Err("the clocks of node and signer are more than a slot apart: synchronize both".into());
        }
        let open = |&ShareToLoad { validator, ref ciphertext, source, target, slot }: &ShareToLoad| {
            Some((
                SecretShare { validator, share: ciphertext.share, secret: self.decrypt(ciphertext)? },
                Watermarks { source, target, slot },
            ))
        };
        let shares = load.shares.iter().filter_map(open).collect();
        let loaded = session.load(latest_slot(session, now), shares)?;
        tracing::info!(
            offered = load.shares.len(),
            taken = loaded.len(),
            held = self.vault.ready_share_count(),
            "shares loaded"
        );
        let is_loaded = |one: &ShareToLoad| {
            loaded.contains(&SignerId { validator: one.validator, share: one.ciphertext.share })
        };
        Ok(WireResponse::Loaded(batch(load.shares.iter().map(is_loaded))))
    }

    fn sign(&self, session: &Session, requests: Batch<SignRequest>) -> Result<WireResponse, Refusal> {
        let mut allowed = Vec::new();
        let allow = |request: SignRequest| {
            let request: Request = request.into_request(self.network.preset).map_err(|_| NOT_UNDERSTOOD)?;
            if let Signable::Exit(exit) = &request.object {
                tracing::warn!(name: common::NEVER_FOLDED, validator = %exit.validator_index, allowed = self.signs_exits, "a node requested a voluntary exit");
                if !self.signs_exits {
                    return Err("it runs with --refuse-exits");
                }
            }
            allowed.push(request);
            Ok(())
        };
        let screened: Vec<_> = requests.into_iter().map(allow).collect();
        let now = latest_slot(session, unix_millis());
        let mut verdicts =
            allowed.iter().zip(session.sign(now, &allowed)).map(|(request, signed)| match signed {
                Ok(signed) => Verdict::Signed((signed.root, signed.signature)),
                Err(SignRefusal::NotArmed) => Verdict::NotLoaded(request.signer.share),
                Err(refused) => {
                    tracing::warn!(validator = %request.signer.validator, %refused, "not signed");
                    Verdict::Refused(Text::new(refused))
                }
            });
        Ok(WireResponse::Signed(batch(screened.into_iter().filter_map(|outcome| match outcome {
            Ok(()) => verdicts.next(),
            Err(why) => Some(Verdict::Refused(Text::new(why))),
        }))))
    }

    fn knows(&self, domain: DomainType) -> bool {
        self.network.forks.rows().iter().any(|fork| fork.domain == domain)
    }

    /// The operator key signs consensus messages and partial signatures of this network, and nothing else.
    fn sign_message(&self, message: &SsvMessage) -> Result<WireResponse, Refusal> {
        let is_well_formed = match message.msg_type {
            MsgType::Consensus => QbftMessage::from_ssz_bytes(&message.data)
                .is_ok_and(|inner| inner.message_id() == Some(message.msg_id)),
            MsgType::PartialSignature => PartialSignatureMessages::from_ssz_bytes(&message.data).is_ok(),
            MsgType::Dkg | MsgType::Other(_) => false,
        };
        if !is_well_formed {
            return Err("the operator key signs consensus messages and partial signatures only".into());
        }
        if !self.knows(message.msg_id.domain()) {
            return Err(
                "the message is for an unknown network or fork: check the signer's --network and version"
                    .into(),
            );
        }
        Ok(WireResponse::MessageSigned(ByteList::new(self.key.sign(&message.signed_bytes())?.to_vec())?))
    }
}

/// The latest slot that may be signed now, and a new share's first watermark. A node's clock may be up to a
/// slot ahead.
fn latest_slot(session: &Session, unix_millis: u64) -> Slot {
    session.chain_rules().slot_at(unix_millis).map_or(Slot(0), Slot::next)
}
