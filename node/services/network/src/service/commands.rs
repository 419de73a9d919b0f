//! Handles commands from the handle.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU8;
use std::time::Instant;

use bytes::Bytes;
use futures::future::OptionFuture;
use libp2p::swarm::dial_opts::DialOpts;
use libp2p::{Multiaddr, PeerId};
use tracing::{debug, info};
use types::SsvFork;

use super::Service;
use crate::drops::DropReason;
use crate::event::{Receipt, Urgency, Verdict};
use crate::gossip::message_id::Id;
use crate::gossip::params::MAX_PUBLISH_BYTES;
use crate::gossip::score;
use crate::handle::{Command, CommandError, Publication, PublishError};
use crate::peers::table::{DisconnectReason, TopicPeers};
use crate::reach::upnp::Forwarding;
use crate::topic::Topic;

impl Service {
    pub(super) fn publish(&mut self, publication: Publication) {
        let Publication { messages, can_wait, is_repeat, reply } = publication;
        let now = Instant::now();
        if is_repeat {
            messages.iter().for_each(|(topic, data)| self.router.lock().forget(*topic, data));
        }
        let send = |(topic, data)| {
            let outcome = self.send(topic, data, now);
            if outcome == Err(PublishError::NoPeers) {
                self.drops.count(DropReason::NoPeerOnTopic);
            }
            outcome
        };
        let outcomes = messages.into_iter().map(send).collect();
        if can_wait {
            self.flush_soon(now);
        } else {
            self.router.lock().flush();
        }
        // The caller may have stopped waiting.
        let _ = reply.send(outcomes);
    }

    /// Publishes a message. If the topic has no peer, stores it with `since` as its start time.
    fn send(&mut self, topic: Topic, data: Bytes, since: Instant) -> Result<Id, PublishError> {
        if data.len() > MAX_PUBLISH_BYTES {
            return Err(PublishError::TooLarge(data.len()));
        }
        let outcome = self.router.lock().publish(topic, &data, Instant::now());
        if outcome == Err(PublishError::NoPeers) {
            self.unsent.keep(topic, data, since);
        }
        outcome
    }

    /// Publishes the messages that awaited a peer on `topic`.
    pub(super) fn send_unsent(&mut self, topic: Topic) {
        for (since, data) in self.unsent.take(topic, Instant::now()) {
            match self.send(topic, data, since) {
                Ok(_) => self.router.lock().flush(),
                Err(error) => debug!(?topic, %error, "dropped a message that was waiting for a peer"),
            }
        }
    }

    pub(super) fn command(&mut self, command: Command) {
        match command {
            Command::Verdict(receipt, verdict) => self.verdict(&receipt, verdict),
            Command::TurnAway(receipt) => self.router.lock().turn_away(&receipt),
            Command::Subscribe(topics, reply) => {
                let _ = reply.send(self.subscribe(topics));
            }
            Command::Load(load) => {
                self.load = load;
                self.rescore();
            }
            Command::Prefer(subnets) => self.peers.preferred = subnets,
            Command::Fork(fork, reply) => {
                let _ = reply.send(self.set_fork(fork));
            }
            Command::Dial(peer, address) => self.dial(peer, vec![address]),
            Command::Peers(reply) => {
                let _ = reply.send(self.peers.records(self.gossip_view()));
            }
            Command::Topics(reply) => {
                let _ = reply.send(self.topic_peers());
            }
            Command::Seek(topics) => self.seek(topics),
            Command::Traffic(reply) => {
                let _ = reply.send(self.router.lock().with_message_counts(self.traffic));
            }
            Command::Known(reply) => {
                let _ = reply.send(self.known());
            }
            Command::Meet(records) => {
                for enr in records.iter().filter_map(|record| record.parse().ok()) {
                    self.meet(&enr);
                }
            }
            Command::Withdraw => self.withdraw(),
            Command::Shutdown(done) => self.stopping = Some(done),
        }
    }

    fn topic_peers(&self) -> BTreeMap<Topic, TopicPeers> {
        let (router, counts) = (self.router.lock(), self.peers.subnet_counts());
        let of = |topic: &Topic| TopicPeers {
            serving: counts.get(topic.subnet) as usize,
            meshed: router.mesh(*topic).len(),
        };
        self.topics.iter().map(|topic| (*topic, of(topic))).collect()
    }

    fn verdict(&mut self, receipt: &Receipt, verdict: Verdict) {
        self.router.lock().apply_verdict(receipt, verdict, Urgency::Now, Instant::now());
        if let Verdict::Reject(rule) = verdict {
            debug!(peer = %receipt.from, topic = ?receipt.topic, rule, "a message was rejected");
            if let Some(known) = self.peers.get_mut(&receipt.from) {
                known.rejected = known.rejected.saturating_add(1);
                known.last_rejection = Some(rule);
            }
            self.disconnect_if_bad(receipt.from);
        }
    }

    /// Whether a peer's score is at or below the graylist threshold. Penalties outlive connections until they
    /// decay.
    pub(super) fn is_bad(&self, peer: &PeerId) -> bool {
        self.router.lock().score(peer).is_some_and(|score| score <= score::GRAYLIST)
    }

    /// Disconnects a bad peer.
    pub(super) fn disconnect_if_bad(&mut self, peer: PeerId) {
        if self.is_bad(&peer) {
            self.disconnect(peer, DisconnectReason::BadScore);
        }
    }

    fn subscribe(&mut self, wanted: BTreeSet<Topic>) -> Result<(), CommandError> {
        if let Some(foreign) = wanted.iter().find(|topic| self.rules.topics.wire(**topic).is_none()) {
            return Err(CommandError::UnknownTopic(*foreign));
        }
        let (now, before) = (Instant::now(), self.subnets());
        self.topics.difference(&wanted).for_each(|topic| self.router.lock().leave(*topic, now));
        wanted.difference(&self.topics).for_each(|topic| self.router.lock().join(*topic, now));
        self.topics = wanted;
        (self.topics_known, self.is_withdrawn) = (true, false);
        self.discovery.start_queries();
        self.rescore();
        self.repeat_handshakes(before);
        self.announce();
        Ok(())
    }

    fn withdraw(&mut self) {
        // Only an unknown topic fails.
        let _ = self.subscribe(BTreeSet::new());
        (self.topics_known, self.is_withdrawn) = (false, true);
        self.discovery.stop_queries();
        self.disconnect_all();
    }

    fn disconnect_all(&mut self) {
        let peers: Vec<PeerId> = self.peers.iter().map(|(peer, _)| *peer).collect();
        for peer in peers {
            self.disconnect(peer, DisconnectReason::Shutdown);
        }
    }

    fn set_fork(&mut self, fork: SsvFork) -> Result<(), CommandError> {
        let domains = self.rules.domains(fork).ok_or(CommandError::UnknownFork(fork))?;
        info!(%fork, domain = %domains.current, "announcing this SSV fork's domain type to peers");
        self.identity.domains = domains;
        self.announce();
        Ok(())
    }

    /// Sets the score parameters of every topic we are on.
    fn rescore(&self) {
        for topic in &self.topics {
            let load = self.load.get(topic).map_or(&[][..], Vec::as_slice);
            let cap = score::first_deliveries_cap(&self.rules.chain, load);
            self.router.lock().set_first_deliveries_cap(*topic, cap);
        }
    }

    /// Updates our ENR, limits and dials to match our subnets and domain. Handshakes are always built fresh.
    pub(super) fn announce(&mut self) {
        let subnets = self.subnets();
        self.discovery.update(self.identity.domains, subnets);
        self.refresh_record();
        self.raise_limits();
        self.dial_trusted();
        self.dial_due();
    }

    pub(super) fn dial(&mut self, peer: PeerId, addresses: Vec<Multiaddr>) {
        // Use a new source port for each dial: from the listening port, two nodes that dial each other at
        // once would meet in one TCP connection with two dialers.
        let options = DialOpts::peer_id(peer).addresses(addresses).allocate_new_port();
        // Try one address at a time: of two concurrent connections, each side might keep a different one.
        match self.swarm.dial(options.override_dial_concurrency_factor(NonZeroU8::MIN).build()) {
            Ok(()) => {
                self.dialing.insert(peer);
            }
            Err(error) => debug!(%peer, %error, "not dialled"),
        }
    }

    /// Shuts down in order: topics, connections, discovery, the peers file and the UPnP port mappings.
    pub(super) async fn stop(mut self) {
        self.keep_peers();
        self.disconnect_all();
        self.drain().await;
        let Self { swarm, discovery, kept, file, outside, stopping: done, .. } = self;
        discovery.shutdown().await;
        // Dropping the swarm closes the listener, so that the caller finds both ports free.
        drop(swarm);
        let saved = OptionFuture::from(file.map(|file| file.close(&kept)));
        futures::future::join(saved, OptionFuture::from(outside.forwarding.map(Forwarding::end))).await;
        if let Some(done) = done {
            // The caller may have stopped waiting.
            let _ = done.send(());
        }
    }
}
