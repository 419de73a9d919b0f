//! What Go accepts, replayed without Go. The tests of `scripts/go-peers.d/differ` hold both files against its
//! libraries.

use super::answer;
use crate::gossip::message_id::{Id, Version};
use crate::gossip::router::probe::{self, TOPIC};
use crate::gossip::wire::{self, Part};
use crate::protobuf::put_varint;

const ODDITIES: &str = include_str!("../../../../../scripts/go-peers.d/oddities/oddities.txt");
const HANDSHAKES: &str = include_str!("../../../../../scripts/go-peers.d/differ/handshakes.txt");
const DATA: &[u8] = b"data";

fn rows(file: &str) -> Vec<Vec<&str>> {
    let lines = file.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let rows: Vec<_> = lines.map(|line| line.split_whitespace().collect()).collect();
    assert!(rows.len() > 10);
    rows
}

fn sized(bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    put_varint(&mut out, bytes.len() as u64);
    out.extend_from_slice(bytes);
    out
}

fn filled(template: &[&str]) -> Vec<u8> {
    let bytes = |word: &&str| match *word {
        "{from}" => sized(&probe::peer(4).unwrap().to_bytes()),
        "{data}" => sized(DATA),
        "{topic}" => sized(TOPIC.as_bytes()),
        "{message}" => sized(&filled(&["0a", "{from}", "12", "{data}", "22", "{topic}"])),
        word => {
            let (digits, times) = word.split_once('*').unwrap_or((word, "1"));
            hex::decode(digits).unwrap().repeat(times.parse().unwrap())
        }
    };
    template.iter().flat_map(bytes).collect()
}

/// For each message of a stream, whether it has our data and an author that rust-libp2p reads.
fn messages(mut stream: &[u8]) -> Vec<bool> {
    let mut all = Vec::new();
    while let Some((rpc, rest)) = wire::split(stream).unwrap() {
        let note = |part: Part<'_>| {
            if let Part::Message(message) = part {
                all.push(message.data == DATA && libp2p::PeerId::from_bytes(message.author).is_ok());
            }
        };
        wire::read(rpc, note).unwrap();
        stream = rest;
    }
    all
}

#[test]
fn what_go_passes_on_is_taken_and_costs_its_forwarder_nothing() {
    assert_oddities_are_taken(Version::V1);
    assert_oddities_are_taken(Version::V2);
}

fn assert_oddities_are_taken(version: Version) {
    let is_wrong = |row: &Vec<&str>| {
        let [_, kind, ssv, newest, template @ ..] = &row[..] else { panic!("{row:?}") };
        let bytes = filled(template);
        let rpc = if *kind == "message" { [vec![0x12], sized(&bytes)].concat() } else { bytes };
        let heard = probe::hear(&sized(&rpc), version).unwrap();
        let relayed = match ([*ssv, *newest].contains(&"nameless"), version) {
            // Go knows it by another id than we could give it.
            (true, Version::V1) => vec![],
            (true, Version::V2) => vec![false],
            (false, _) => vec![true],
        };
        !heard.keeps_stream
            || heard.is_penalised
            || heard.taken != [(DATA.to_vec(), Id::of(version, TOPIC, DATA))]
            || messages(&heard.sent) != relayed
    };
    let wrong: Vec<_> = rows(ODDITIES).into_iter().filter(is_wrong).map(|row| row[0]).collect();
    assert!(wrong.is_empty(), "{wrong:?}");
}

#[test]
fn a_handshake_that_go_accepts_is_read_as_go_reads_it() {
    let is_wrong = |row: &Vec<&str>| {
        let [_, read, envelope] = row[..] else { panic!("{row:?}") };
        answer(&format!("handshake {envelope}")).unwrap() != read.replace(',', " ")
    };
    let wrong: Vec<_> = rows(HANDSHAKES).into_iter().filter(is_wrong).map(|row| row[0]).collect();
    assert!(wrong.is_empty(), "{wrong:?}");
}
