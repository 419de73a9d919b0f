//! Keeps a leader whose beacon nodes have stalled from proposing their old head.
//!
//! The other operators compare only the epochs of a beacon vote, so they would sign it, and lose the rewards
//! for the head and the sync committee. The second round still comes before the slot's aggregates. The third
//! does not, so only the first is given up. To QBFT this is a lost message, which does not affect safety.

use duty::AnyBeaconVote;
use types::{Decode, QbftMessage, QbftMessageType, Root, Round, RunnerRole};

use crate::committee::{DutyId, EffectExecutor};

impl EffectExecutor {
    /// Returns the head that our `message` proposes in the first round of a committee duty, if our beacon
    /// nodes have stalled at it and the next leader is online. Such a message is not to be sent.
    pub(crate) fn stalled_head(&self, id: DutyId, message: &qbft::UnsignedMessage) -> Option<Root> {
        if id.role() != RunnerRole::Committee {
            return None;
        }
        let (context, forks) = (&self.context, self.context.clock.rules().forks_at(id.slot));
        let head = AnyBeaconVote::decode(&message.full_data, forks.beacon.is_gloas())?.beacon.block_root;
        let QbftMessage { msg_type, round, .. } = QbftMessage::from_ssz_bytes(&message.message.data).ok()?;
        let (last_duty, attested) = self.decided.decided_head_roots().pop()?;
        let directory = context.directory.load();
        let members = &directory.committee(self.committee)?.members;
        let next_leader = types::leader(forks.ssv, members, id.slot, Round::FIRST.next())?;
        let is_withheld = (msg_type, round) == (QbftMessageType::Proposal, Round::FIRST)
            // If our beacon nodes know the block that was attested to last, it is the others that are behind.
            && context.beacon.slot_of(attested).is_none()
            && context.is_head_stuck_at(head, members, &self.decided)
            // Not being silent is too little, since that takes many slots to show.
            && context.monitors.quorums.has_sent_since(self.committee, next_leader, last_duty);
        is_withheld.then_some(head)
    }
}
