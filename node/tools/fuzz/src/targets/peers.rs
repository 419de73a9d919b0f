//! What peers say of themselves, in discovery and at the handshake, and the fields of what they gossip.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use network::strangers::{self, ReadRecord};
use network::{PeerId, SubnetBits};

/// Some peer: the SHA-256 multihash of nothing in particular.
fn somebody() -> PeerId {
    let bytes = [&[0x12, 0x20][..], &[7; 32]].concat();
    PeerId::from_bytes(&bytes).expect("a multihash is a peer's id")
}

/// Author and signature, as the first byte says, then the data.
pub fn author(bytes: &[u8]) {
    let Some((how, data)) = bytes.split_first() else { return };
    let (has_author, has_signature) = (how & 1 == 1, how & 2 == 2);
    let author = has_author.then(|| PeerId::from_bytes(data).unwrap_or_else(|_| somebody()));
    let stream = strangers::gossip_stream(author, has_signature.then_some(data), data);
    let passed = strangers::gossip(&stream).expect("the main network is built in");
    let expected = (!has_signature).then_some(data);
    assert_eq!(passed, expected.as_slice(), "what was sent, if it has no signature");
    if let Some(id) = validation::claimed_id(data) {
        assert!(data.windows(types::MessageId::LEN).any(|window| window == id.0));
    }
}

/// The RPCs of a gossip stream.
pub fn rpcs(bytes: &[u8]) {
    for data in strangers::gossip(bytes).expect("the main network is built in") {
        assert!(
            data.is_empty() || bytes.windows(data.len()).any(|window| window == data),
            "data that was not sent"
        );
    }
}

/// Gossip streams with a subscription, a message and control messages.
pub fn rpc_seeds() -> Vec<Vec<u8>> {
    let stream = |signature| strangers::gossip_stream(Some(somebody()), signature, b"data");
    vec![stream(None), stream(Some(b"signature"))]
}

/// A handshake before its signature is checked.
pub fn handshake(bytes: &[u8]) {
    let _ = strangers::handshake(bytes);
    // With a good signature, any payload is read.
    if let Some(sealed) = strangers::sealed(bytes.to_vec()) {
        assert_eq!(strangers::handshake(&sealed), strangers::node_info(bytes).is_some());
    }
}

/// The payload of a handshake; what is understood of it is understood again.
pub fn node_info(bytes: &[u8]) {
    if let Some(written) = strangers::node_info(bytes) {
        assert_eq!(strangers::node_info(&written).as_ref(), Some(&written));
    }
}

/// A record as text, and as the bytes inside the text.
pub fn record(bytes: &[u8]) {
    if let Ok(text) = str::from_utf8(bytes) {
        let _ = strangers::record(text);
    }
    let _ = strangers::record(&format!("enr:{}", URL_SAFE_NO_PAD.encode(bytes)));
}

/// The protocol's entries of a signed record: four pieces, cut where the first three bytes say.
pub fn record_entries(bytes: &[u8]) {
    let Some((cuts, mut rest)) = bytes.split_first_chunk::<3>() else { return };
    let mut take = |cut: u8| {
        let (piece, left) = rest.split_at(rest.len().min(usize::from(cut)));
        rest = left;
        piece
    };
    let [first, second, third] = cuts.map(&mut take);
    let pieces = [first, second, third, rest];
    let Some(text) = strangers::record_with(pieces) else { return };
    // What cannot be read as a whole is nobody's record.
    let Some(ReadRecord { ssv, domain, subnets, peer, .. }) = strangers::record(&text) else { return };
    assert!(peer.is_some(), "the key is good");
    assert!(!ssv || first == [1], "only `true` is true");
    assert!(domain.is_none() || second.len() > 4);
    assert!(subnets.is_none_or(|bits| SubnetBits::from_wire(&bits.to_wire()) == bits));
}
