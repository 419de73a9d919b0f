//! Messages of consensus that are meant to keep the committee from deciding or to fill its memory.

use types::message::full_data_root;
use types::{
    BeaconVote, ByteList, CommitteeId, Decode, DomainType, Encode, List, MessageId, MsgType, OperatorId,
    QbftMessage, QbftMessageType, Root, Round, RunnerRole, SignedSsvMessage, Slot,
};

use crate::signer::Signer;

/// Two of these are as much as gossip lets a round change have.
const JUNK_JUSTIFICATION_BYTES: usize = 24_000;
/// Some of these are more than a duty has room for. Gossip must not relay them.
const JUNK_DATA_BYTES: usize = 3 << 19;

/// What the traitor does beside signing badly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Conduct {
    /// Nothing.
    BadSignatures,
    /// Its commits are to the right value, and differ from everybody else's in their data round.
    OddCommits,
    /// Its round changes say that it has prepared a value, and carry justifications that mean nothing.
    JunkJustifications,
    /// Its round changes have prepared nothing, and carry full data that mean nothing.
    JunkData,
}

impl Conduct {
    /// By its name on the command line.
    pub fn named(name: &str) -> Option<Self> {
        Some(match name {
            "bad-signatures" => Self::BadSignatures,
            "odd-commits" => Self::OddCommits,
            "junk-justifications" => Self::JunkJustifications,
            "junk-data" => Self::JunkData,
            _ => return None,
        })
    }

    /// The commit that answers another operator's proposal in a duty of `committees`. It comes before all honest ones, which wait for a
    /// quorum of prepares.
    pub fn answer(
        self,
        signer: &Signer,
        committees: &[Vec<OperatorId>],
        heard: &SignedSsvMessage,
    ) -> Option<SignedSsvMessage> {
        let id = heard.ssv_message.msg_id;
        let is_mine = committees.iter().any(|all| CommitteeId::of(all) == id.committee_id());
        if self != Self::OddCommits || heard.ssv_message.msg_type != MsgType::Consensus || !is_mine {
            return None;
        }
        let proposal = QbftMessage::from_ssz_bytes(&heard.ssv_message.data).ok()?;
        if proposal.msg_type != QbftMessageType::Proposal {
            return None;
        }
        let commit = QbftMessage {
            data_round: Round(7),
            ..bare(QbftMessageType::Commit, id, proposal.height, proposal.round, proposal.root)
        };
        signer.sign(MsgType::Consensus, id, commit.as_ssz_bytes())
    }

    /// The round change to `round` for the vote of this committee.
    pub fn round_change(
        self,
        signer: &Signer,
        committee: &[OperatorId],
        (domain, slot, round): (DomainType, Slot, Round),
    ) -> Option<SignedSsvMessage> {
        let id = MessageId::committee(domain, RunnerRole::Committee, &CommitteeId::of(committee));
        let change = bare(QbftMessageType::RoundChange, id, slot, round, Root::ZERO);
        match self {
            Self::BadSignatures | Self::OddCommits => None,
            Self::JunkJustifications => {
                let junk = signer.sign(MsgType::Consensus, id, vec![0; JUNK_JUSTIFICATION_BYTES])?;
                let junk = ByteList::new(junk.as_ssz_bytes()).ok()?;
                let round_change_justification = List::new(vec![junk.clone(), junk]).ok()?;
                let full_data = ByteList::new(vec![0; BeaconVote::SSZ_LEN]).ok()?;
                let root = full_data_root(&full_data);
                let change = QbftMessage { round_change_justification, root, data_round: Round(1), ..change };
                let signed = signer.sign(MsgType::Consensus, id, change.as_ssz_bytes())?;
                Some(SignedSsvMessage { full_data, ..signed })
            }
            Self::JunkData => {
                // Each its own, so that nobody can hold them once for all.
                let mut junk = vec![0; JUNK_DATA_BYTES];
                junk.splice(..16, [slot.get().to_le_bytes(), round.get().to_le_bytes()].concat());
                let full_data = ByteList::new(junk).ok()?;
                let change = QbftMessage { root: full_data_root(&full_data), ..change };
                let signed = signer.sign(MsgType::Consensus, id, change.as_ssz_bytes())?;
                Some(SignedSsvMessage { full_data, ..signed })
            }
        }
    }
}

fn bare(msg_type: QbftMessageType, id: MessageId, height: Slot, round: Round, root: Root) -> QbftMessage {
    QbftMessage {
        msg_type,
        height,
        round,
        identifier: ByteList::try_from(id.as_ref()).unwrap_or_default(),
        root,
        data_round: Round::NONE,
        round_change_justification: List::empty(),
        prepare_justification: List::empty(),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failing test panics")]
mod tests {
    use super::*;
    use crypto::rsa::OperatorPrivateKey;

    const AT: (DomainType, Slot, Round) = (DomainType([0, 0, 4, 3]), Slot(40), Round(2));

    fn signer(operator: u64) -> Signer {
        Signer { operator: OperatorId(operator), key: OperatorPrivateKey::generate().unwrap() }
    }

    fn inner(message: &SignedSsvMessage) -> QbftMessage {
        let inner = QbftMessage::from_ssz_bytes(&message.ssv_message.data).unwrap();
        message.validate().unwrap();
        inner
    }

    #[test]
    fn a_proposal_is_answered_by_a_commit_to_its_root() {
        let committee = [1, 2, 3, 4].map(OperatorId).to_vec();
        let id = MessageId::committee(AT.0, RunnerRole::Committee, &CommitteeId::of(&committee));
        let proposal = bare(QbftMessageType::Proposal, id, Slot(40), Round(1), Root::repeat_byte(8));
        let heard = signer(1).sign(MsgType::Consensus, id, proposal.as_ssz_bytes()).unwrap();
        let answer = |committees: &[Vec<_>]| Conduct::OddCommits.answer(&signer(2), committees, &heard);
        let commit = inner(&answer(std::slice::from_ref(&committee)).unwrap());
        assert_eq!((commit.msg_type, commit.root), (QbftMessageType::Commit, proposal.root));
        assert!(commit.is_commit_with_data_round());
        assert!(answer(&[[1, 2, 3, 5].map(OperatorId).to_vec()]).is_none());
        assert!(Conduct::JunkData.answer(&signer(2), &[committee], &heard).is_none());
    }

    #[test]
    fn round_changes_are_heavy_and_valid_in_themselves() {
        let committee = [1, 2, 3, 4].map(OperatorId);
        let change = |conduct: Conduct| conduct.round_change(&signer(2), &committee, AT);
        let junk = change(Conduct::JunkJustifications).unwrap();
        assert!(inner(&junk).data_round == Round(1));
        inner(&junk).validate().unwrap();
        assert!((48_000..=QbftMessage::MAX_ROUND_CHANGE_LEN).contains(&junk.ssv_message.data.len()));
        let junk = change(Conduct::JunkData).unwrap();
        assert_eq!(full_data_root(&junk.full_data), inner(&junk).root);
        assert!(change(Conduct::OddCommits).is_none());
    }
}
