//! What `capstan signer` answers. A node is authenticated, but may be faulty or in an attacker's hands.

use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::sync::Mutex;
use common::time::unix_millis;
use crypto::bls::SecretKey;
use crypto::rsa::OperatorPrivateKey;
use ssz::Decode;
use types::{
    ByteList, ChainRules, DomainType, MsgType, NetworkRules, PartialSignatureMessages, QbftMessage, Slot,
    SsvMessage,
};
use vault::{
    HistoryError, Message, NonSlashable, Request, SecretShare, Session, SignRefusal, SignerId, SignerVault,
    Watermarks,
};

use crate::wire::{
    About, Answer, Batch, Ciphertext, Load, PROTOCOL, Question, ShareToLoad, SignRequest, Text, Verdict,
    batch,
};

/// Every failed decryption takes this long, far longer than the work in it.
const FAILED_DECRYPTION: Duration = Duration::from_millis(10);
/// A node that named a later genesis to a new signer would move its floor into the past.
const GENESIS_TIMES: [(&str, u64); 3] =
    [("mainnet", 1_606_824_023), ("hoodi", 1_742_213_400), ("sepolia", 1_655_733_600)];
const NOT_UNDERSTOOD: &str = "unknown request: upgrade the signer to the node's version";

type Refusal = Box<dyn Error>;

/// The operator key, the shares and the signing history.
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
    /// The signer of one operator on one network.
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

    /// The same, refusing every voluntary exit.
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

    /// Answers one question of a connection. Blocks.
    pub(crate) fn answer(&self, session: &mut Option<Session>, question: &[u8]) -> Answer {
        self.try_answer(session, question).unwrap_or_else(|why| {
            let why = Text::new(why);
            tracing::warn!("request refused: {}", why.read());
            Answer::Refused(why)
        })
    }

    fn try_answer(&self, session: &mut Option<Session>, question: &[u8]) -> Result<Answer, Refusal> {
        let begun = session.as_ref().ok_or("the node has not identified its chain");
        Ok(match Question::from_ssz_bytes(question).map_err(|_| NOT_UNDERSTOOD)? {
            Question::Status(PROTOCOL) => Answer::Status(self.about()),
            Question::Status(other) => {
                return Err(format!(
                    "the node speaks protocol {other} and the signer {PROTOCOL}: run the same version on both"
                )
                .into());
            }
            Question::Chain(chain) => {
                *session = self.session(chain.rules(&self.network)?)?;
                Answer::Accepted(session.is_some())
            }
            Question::Check(ciphertext) => Answer::Accepted(self.decrypt(&ciphertext).is_some()),
            Question::Load(load) => self.load(begun?, &load)?,
            Question::Unload(shares) => {
                shares.into_iter().for_each(|share| self.vault.unload(share.into()));
                tracing::info!(held = self.vault.ready_share_count(), "shares unloaded");
                Answer::Accepted(true)
            }
            Question::Sign(requests) => self.sign(begun?, requests)?,
            Question::SignMessage(message) => self.sign_message(&message)?,
            Question::KnowsDomain(domain) => Answer::Accepted(self.knows(domain)),
        })
    }

    /// `None` for another chain than the signer's.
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

    fn about(&self) -> About {
        About {
            version: Text::new(env!("CARGO_PKG_VERSION")),
            network: Text::new(&self.network.name),
            operator: self.key.public_key().fingerprint().into(),
            instance: self.instance,
            unix_millis: unix_millis(),
            has_failed_history: self.has_failed_history(),
        }
    }

    /// Shares are encrypted with RSA PKCS#1 v1.5: whoever can tell bad padding from a bad plaintext can decrypt them all (Bleichenbacher). So every
    /// failure gives the same answer after the same time, one at a time.
    ///
    /// A key below 2^192 fails too. Its text may be a single digit, which a multiple of a real ciphertext hits by chance, and that "yes" would
    /// tell a byte of the real share. A random share is so small once in 2^62.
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

    fn load(&self, session: &Session, load: &Load) -> Result<Answer, Refusal> {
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
        Ok(Answer::Loaded(batch(load.shares.iter().map(is_loaded))))
    }

    fn sign(&self, session: &Session, requests: Batch<SignRequest>) -> Result<Answer, Refusal> {
        let mut allowed = Vec::new();
        let allow = |request: SignRequest| {
            let request: Request = request.typed(self.network.preset).map_err(|_| NOT_UNDERSTOOD)?;
            if let Message::Object(_, NonSlashable::Exit(exit)) = &request.message {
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
        Ok(Answer::Signed(batch(screened.into_iter().filter_map(|outcome| match outcome {
            Ok(()) => verdicts.next(),
            Err(why) => Some(Verdict::Refused(Text::new(why))),
        }))))
    }

    fn knows(&self, domain: DomainType) -> bool {
        self.network.forks.rows().iter().any(|fork| fork.domain == domain)
    }

    /// The operator key signs consensus messages and partial signatures of this network, and nothing else.
    fn sign_message(&self, message: &SsvMessage) -> Result<Answer, Refusal> {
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
        Ok(Answer::MessageSigned(ByteList::new(self.key.sign(&message.signed_bytes())?.to_vec())?))
    }
}

/// The latest slot that is signed for at this time, and so the floor of a new share. A node's clock may be up to a slot ahead.
fn latest_slot(session: &Session, unix_millis: u64) -> Slot {
    session.chain_rules().slot_at(unix_millis).map_or(Slot(0), Slot::next)
}
