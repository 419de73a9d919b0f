//! Exposes the decoders that see untrusted input to the fuzz targets. Built only with the feature
//! `strangers`.
//!
//! libp2p and discv5 decode their own layers (noise, yamux, packets) first.

use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use types::{DomainType, NetworkRules, SsvFork, SubnetId};

pub use crate::answers::answer;
use crate::gossip::id_switch::IdSwitch;
use crate::gossip::router::Router;
use crate::gossip::wire;
use crate::handshake::envelope;
use crate::handshake::info::NodeInfo;
use crate::key::NetworkKey;
use crate::record::{self, DOMAIN, NEXT_DOMAIN, SSV, SUBNETS};
use crate::rules::WireRules;
use crate::{Multiaddr, NetworkEvent, PeerId, SubnetBits, Topic, Urgency, Verdict};

/// Parses a handshake's payload, and encodes the result again.
#[must_use]
pub fn node_info(payload: &[u8]) -> Option<Vec<u8>> {
    NodeInfo::decode(payload).ok()?.encode().ok()
}

/// Whether this is a signed handshake.
#[must_use]
pub fn handshake(bytes: &[u8]) -> bool {
    envelope::open(bytes).is_ok()
}

/// A signed handshake with any payload.
#[must_use]
pub fn sealed(payload: Vec<u8>) -> Option<Vec<u8>> {
    envelope::seal_payload(&fixed_key()?.keypair().ok()?, payload).ok()
}

/// The entries parsed from an ENR.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadRecord {
    /// Whether it has the `ssv` entry set.
    pub ssv: bool,
    /// Its domain.
    pub domain: Option<DomainType>,
    /// Its subnets.
    pub subnets: Option<SubnetBits>,
    /// Its peer ID.
    pub peer: Option<PeerId>,
    /// Where to dial it.
    pub address: Option<Multiaddr>,
}

/// Parses an ENR, `enr:...`.
#[must_use]
pub fn record(text: &str) -> Option<ReadRecord> {
    let enr: discv5::Enr = text.parse().ok()?;
    let record::Entries { ssv, domain, subnets, .. } = record::entries(&enr);
    let (peer, address) =
        (record::peer_id(&enr), record::tcp_addresses(&enr, crate::Family::V4).into_iter().next());
    Some(ReadRecord { ssv, domain, subnets, peer, address })
}

/// A signed record that has these bytes as the protocol's entries: `ssv`, domain, next domain, subnets.
#[must_use]
pub fn record_with(entries: [&[u8]; 4]) -> Option<String> {
    let mut builder = discv5::Enr::builder();
    for (name, value) in [SSV, DOMAIN, NEXT_DOMAIN, SUBNETS].into_iter().zip(entries) {
        builder.add_value_rlp(name, bytes::Bytes::copy_from_slice(value));
    }
    Some(builder.build(&fixed_key()?.enr_key().ok()?).ok()?.to_base64())
}

/// A peer's gossip stream with one message on the main network's first topic.
#[must_use]
pub fn gossip_stream(author: Option<PeerId>, signature: Option<&[u8]>, data: &[u8]) -> Vec<u8> {
    let author = &author.map(PeerId::to_bytes).unwrap_or_default();
    let message = wire::Message { author, data, sequence: &[], topic: b"ssv.v2.0", signature };
    let control = [wire::Control::graft("ssv.v2.0"), wire::Control::prune("ssv.v2.1", 9)];
    [wire::subscribe(["ssv.v2.0"], true), message.frame().0, control[0].frame(), control[1].frame()].concat()
}

/// Feeds a gossip stream to a router on that topic; returns the delivered messages' data.
#[must_use]
pub fn gossip(stream: &[u8]) -> Option<Vec<Vec<u8>>> {
    static RULES: LazyLock<Option<WireRules>> =
        LazyLock::new(|| NetworkRules::builtin("mainnet").ok().as_ref().map(WireRules::new));
    let (peer, now) = (fixed_key()?.keypair().ok()?.public().to_peer_id(), Instant::now());
    let ((events, mut handed_up), mut data) = (tokio::sync::mpsc::channel(64), Vec::new());
    let mut router = Router::new(peer, RULES.as_ref()?, events, Arc::default());
    // At the fork, IDs of both versions are read.
    router.ids = IdSwitch::At(Duration::ZERO).at(Duration::ZERO);
    router.join(Topic { fork: SsvFork::Alan, subnet: SubnetId::new(0)? }, now);
    router.add_peer(peer, false, None, now);
    router.pongs.note(peer, Duration::ZERO, now);
    // Messages before an error count.
    let _ = router.receive(&peer, stream, now);
    while let Ok(NetworkEvent::Message(message)) = handed_up.try_recv() {
        router.apply_verdict(&message.receipt, Verdict::Accept, Urgency::Now, now);
        data.push(message.data.to_vec());
    }
    router.heartbeat(now);
    Some(data)
}

fn fixed_key() -> Option<NetworkKey> {
    NetworkKey::from_bytes([7; 32]).ok()
}
