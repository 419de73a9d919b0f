//! The traitor's operator id and key.

use crypto::rsa::OperatorPrivateKey;
use types::{ByteList, List, MessageId, MsgType, OperatorId, SignedSsvMessage, SsvMessage};

/// Signs as a registered operator.
pub struct Signer {
    pub operator: OperatorId,
    pub key: OperatorPrivateKey,
}

impl Signer {
    /// The signed message with this `data`; none if the data is too long.
    pub fn sign(&self, msg_type: MsgType, msg_id: MessageId, data: Vec<u8>) -> Option<SignedSsvMessage> {
        let ssv_message = SsvMessage { msg_type, msg_id, data: ByteList::new(data).ok()? };
        let signature = self.key.sign_digest(&ssv_message.signed_digest()).ok()?;
        Some(SignedSsvMessage {
            signatures: List::new(vec![ByteList::new(signature.to_vec()).ok()?]).ok()?,
            operator_ids: List::new(vec![self.operator]).ok()?,
            ssv_message,
            full_data: ByteList::empty(),
        })
    }
}
