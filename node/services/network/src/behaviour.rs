//! The swarm's behaviour: the gate and the limits first, so that a refused connection never reaches the
//! protocols.

#![expect(unreachable_code, reason = "`NetworkBehaviour` is derived for parts that have no events")]

use std::sync::Arc;
use std::time::Duration;

use libp2p::identity::Keypair;
use libp2p::request_response::{self, ProtocolSupport};
use libp2p::swarm::NetworkBehaviour;
use libp2p::{Swarm, SwarmBuilder};
use libp2p::{connection_limits, identify};

use crate::config::StartError;
use crate::drops::Drops;
use crate::gossip::protocol::Gossip;
use crate::gossip::router::SharedRouter;
use crate::handshake::codec::{EnvelopeCodec, PROTOCOL};
use crate::peers::gate::Gate;
use crate::peers::trusted::Trusted;
use crate::rules::WireRules;
use crate::transport;

/// Timeout for a dial with its noise handshake, and for each half of the SSV handshake.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Effectively infinite: connections are never closed for being idle.
const IDLE_TIMEOUT: Duration = Duration::from_secs(365 * 24 * 3600);
/// Max connections per peer. Simultaneous dials briefly give two, and a restarted peer must get in before its
/// old connections time out. Replaced connections are closed.
pub(crate) const PER_PEER: u32 = 4;
/// The Go library's identify version; nobody checks it.
const IDENTIFY_VERSION: &str = "ipfs/0.1.0";

#[derive(NetworkBehaviour)]
pub(crate) struct Behaviour {
    pub(crate) gate: Gate,
    /// Trusted peers are exempt.
    pub(crate) limits: connection_limits::Behaviour,
    /// Also limits trusted peers.
    pub(crate) per_peer: connection_limits::Behaviour,
    pub(crate) identify: identify::Behaviour,
    pub(crate) handshake: request_response::Behaviour<EnvelopeCodec>,
    pub(crate) gossip: Gossip,
}

/// What the swarm is built from.
pub(crate) struct Parts<'a> {
    pub rules: &'a WireRules,
    pub agent: String,
    pub limits: connection_limits::ConnectionLimits,
    pub drops: Arc<Drops>,
    pub router: SharedRouter,
    pub trusted: &'a Trusted,
}

pub(crate) fn swarm(key: Keypair, parts: &Parts<'_>) -> Result<Swarm<Behaviour>, StartError> {
    let behaviour = behaviour(&key, parts);
    let transport = transport::build(&key).map_err(StartError::Noise)?;
    let Ok(builder) =
        SwarmBuilder::with_existing_identity(key).with_tokio().with_other_transport(|_| transport);
    let swarm = builder
        .with_behaviour(|_| Ok(behaviour))
        .map_err(|error| StartError::Behaviour(error.to_string()))?
        .with_swarm_config(|config| config.with_idle_connection_timeout(IDLE_TIMEOUT))
        .with_connection_timeout(REQUEST_TIMEOUT)
        .build();
    Ok(swarm)
}

fn behaviour(key: &Keypair, parts: &Parts<'_>) -> Behaviour {
    let identify =
        identify::Config::new(IDENTIFY_VERSION.into(), key.public()).with_agent_version(parts.agent.clone());
    let handshake = request_response::Config::default()
        .with_request_timeout(REQUEST_TIMEOUT)
        .with_max_concurrent_streams(4);
    let mut limits = connection_limits::Behaviour::new(parts.limits.clone());
    parts.trusted.ids().for_each(|peer| limits.bypass_peer_id(&peer));
    let per_peer =
        connection_limits::ConnectionLimits::default().with_max_established_per_peer(Some(PER_PEER));
    Behaviour {
        gate: Gate::new(parts.rules.inbound_capacity, parts.drops.clone()),
        limits,
        per_peer: connection_limits::Behaviour::new(per_peer),
        identify: identify::Behaviour::new(identify),
        handshake: request_response::Behaviour::with_codec(
            EnvelopeCodec,
            [(PROTOCOL, ProtocolSupport::Full)],
            handshake,
        ),
        gossip: Gossip::new(parts.router.clone()),
    }
}
