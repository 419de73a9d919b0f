//! Describes how this crate parses untrusted bytes, for `scripts/go-peers.d/differ` to compare with Go. Not
//! part of the node.

#[cfg(test)]
mod tests;

use discv5::Enr;
use hex::encode;

use crate::gossip::message_id::{Author, Version};
use crate::gossip::router::probe;
use crate::gossip::wire::{self, Ids, Message, Part};
use crate::handshake::envelope;
use crate::record;

/// Answers a query with items separated by semicolons; `None` if it is invalid. Bytes are in hex, except for
/// an ENR.
///
/// | Question | Items |
/// |---|---|
/// | `read RPC` | its parts, by kind |
/// | `hear STREAM` | what a router relays and takes; `penalised` for the sender, `ended` for its stream |
/// | `hear-glamsterdam STREAM` | the same after that fork |
/// | `handshake ENVELOPE` | network, version and subnets, unless it is refused |
/// | `record enr:TEXT` | what is learned from it, unless it is refused |
#[must_use]
pub fn answer(question: &str) -> Option<String> {
    let (what, text) = question.split_once(' ')?;
    let items = match (what, hex::decode(text)) {
        ("read", Ok(rpc)) => read(&rpc),
        ("hear", Ok(stream)) => hear(&stream, Version::V1)?,
        ("hear-glamsterdam", Ok(stream)) => hear(&stream, Version::V2)?,
        ("handshake", Ok(bytes)) => handshake(&bytes).into_iter().collect(),
        ("record", _) => text.parse().map(|enr| learned(&enr)).unwrap_or_default(),
        _ => return None,
    };
    Some(items.join(";"))
}

fn read(rpc: &[u8]) -> Vec<String> {
    let listed = |ids: Ids<'_>| ids.iter().map(|id| encode(id.as_bytes())).collect::<String>();
    let mut items = Vec::new();
    let outcome = wire::read(rpc, |part| {
        items.push(match part {
            Part::Subscription { topic, joins } => format!("subscription {} {joins}", encode(topic)),
            Part::Message(Message { author, data, sequence, topic, signature }) => {
                let is_named = Author::read(author) != Author::Nameless;
                let [author, data, sequence, topic] = [author, data, sequence, topic].map(encode);
                format!("message {author} {is_named} {data} {sequence} {topic} {}", signature.is_some())
            }
            Part::IHave { topic, ids } => format!("ihave {} {}", encode(topic), listed(ids)),
            Part::IWant(ids) => format!("iwant {}", listed(ids)),
            Part::IDontWant(ids) => format!("idontwant {}", listed(ids)),
            Part::Graft { topic } => format!("graft {}", encode(topic)),
            Part::Prune { topic, backoff_seconds } => {
                format!("prune {} {}", encode(topic), backoff_seconds.unwrap_or_default())
            }
        });
    });
    items.sort_by(|one, other| one.split(' ').next().cmp(&other.split(' ').next()));
    items.extend(outcome.err().map(|_| "unreadable".to_owned()));
    items
}

fn hear(stream: &[u8], version: Version) -> Option<Vec<String>> {
    let heard = probe::hear(stream, version)?;
    let mut items = vec![format!("sent {}", encode(&heard.sent))];
    items.extend(
        heard.taken.iter().map(|(data, id)| format!("taken {} {}", encode(data), encode(id.as_bytes()))),
    );
    items.extend(heard.is_penalised.then(|| "penalised".to_owned()));
    items.extend((!heard.keeps_stream).then(|| "ended".to_owned()));
    Some(items)
}

fn handshake(bytes: &[u8]) -> Option<String> {
    let info = envelope::open(bytes).ok()?;
    // Go emits a different number of replacement characters for invalid UTF-8.
    let plain = |text: &str| encode(text.replace(char::REPLACEMENT_CHARACTER, ""));
    let version = info.metadata.as_ref().map_or("", |metadata| metadata.node_version.as_str());
    Some(format!("{} {} {}", plain(&info.network_id), plain(version), info.subnets().to_hex()))
}

fn learned(enr: &Enr) -> Vec<String> {
    let entries = record::entries(enr);
    let items = [
        record::peer_id(enr).map(|id| format!("peer {id}")),
        entries.ssv.then(|| "ssv".to_owned()),
        entries.domain.map(|domain| format!("domaintype {}", encode(domain.0))),
        entries.next_domain.map(|domain| format!("next_domaintype {}", encode(domain.0))),
        entries.subnets.map(|subnets| format!("subnets {}", subnets.to_hex())),
    ];
    items
        .into_iter()
        .flatten()
        .chain(record::tcp_sockets(enr).map(|socket| format!("tcp {socket}")))
        .collect()
}
