//! Decoders come back from any bytes, and what they accept is written again as it was read.

use super::*;
use crate::bundle::{Deals, Responses};
use crate::message::{
    ErrorText, Exchange, Init, Output, Pong, ReshareMessage, ResignMessage, ResultData, Round, SignedByOwner,
    SignedTransport, join_replies, split_replies,
};
use crate::proof::SignedProof;
use proptest::prelude::*;
use types::{Decode, Encode};

fn again<T: Decode + Encode>(bytes: &[u8]) {
    if let Ok(value) = T::from_ssz_bytes(bytes) {
        assert_eq!(value.as_ssz_bytes(), bytes);
    }
}

fn every_container(bytes: &[u8]) {
    again::<SignedTransport>(bytes);
    again::<Round>(bytes);
    again::<ErrorText>(bytes);
    again::<Exchange>(bytes);
    again::<Pong>(bytes);
    again::<ResultData>(bytes);
    again::<Init>(bytes);
    again::<Output>(bytes);
    again::<SignedProof>(bytes);
    again::<SignedByOwner<ResignMessage>>(bytes);
    again::<SignedByOwner<ReshareMessage>>(bytes);
}

fn every_text(text: &[u8]) {
    if let Ok(deals) = Deals::from_json(text) {
        assert_eq!(Deals::from_json(&deals.to_json()).as_ref(), Ok(&deals));
    }
    if let Ok(responses) = Responses::from_json(text) {
        assert_eq!(Responses::from_json(&responses.to_json()).as_ref(), Ok(&responses));
    }
    drop(serde_json::from_slice::<SignedProof>(text));
}

proptest! {
    #[test]
    fn any_bytes(bytes in proptest::collection::vec(any::<u8>(), 0..600)) {
        every_container(&bytes);
        every_text(&bytes);
        if let Some(replies) = split_replies(&bytes) {
            let owned: Vec<_> = replies.into_iter().map(<[u8]>::to_vec).collect();
            prop_assert_eq!(join_replies(&owned), bytes);
        }
    }

    /// Valid messages with some bytes changed get much further.
    #[test]
    fn changed_messages(changes in proptest::collection::vec((any::<usize>(), any::<u8>()), 1..6), cut in any::<usize>()) {
        let init = Asked::init(&signer(0), committee(&[1, 2, 3, 4]), plain(terms(0)), CeremonyId::default()).unwrap().1;
        let text = include_str!("fixtures/complaint.json").trim_end().as_bytes().to_vec();
        for mut bytes in [init, text] {
            let len = bytes.len();
            changes.iter().for_each(|(at, value)| bytes[at % len] = *value);
            bytes.truncate(if cut % 3 == 0 { cut % len } else { len });
            every_container(&bytes);
            every_text(&bytes);
        }
    }
}
