//! Replaces what tells where a node runs and who runs it, in reports that are made to be passed on. Equal
//! things get equal labels, such as `host-1` or `ip-2`, so that a reader can still follow them.
//!
//! Addresses, peer ids and node records are found by their form, and hosts by their place in a URL. Names
//! elsewhere in a sentence are found only if they were added first.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

use common::urls;
use daemon::api_access::machine_name;

/// What the labels stand for, as a report says it.
pub(super) const REPLACED: &str = "IP addresses, host names, peer ids, node records, and the names of users, \
    directories and machines";

/// Words that tell nothing, though hosts and files are often named so.
const GENERIC: &str = "all anchor api app beacon besu bin builder capstan ceremonies checkpoint client config \
    consensus credentials data dev dkg erigon etc etcd events execution geth grandine history home lib \
    lighthouse local localhost lodestar mnt nats nethermind network nimbus node operator operators opt prysm \
    reth run secrets shm signer srv ssv ssv-node teku tmp users usr var webhook capstan.toml network.key \
    network.toml operator.json operator.pass subscribers.toml api.token";
/// Shorter names would match ordinary words.
const MIN_NAME: usize = 3;
/// What precedes a host: in a URL, a multiaddress, and a TLS error.
const BEFORE_A_HOST: [&str; 6] = ["://", "/dns/", "/dns4/", "/dns6/", "/dnsaddr/", "DnsName(\""];
const BEFORE_A_USER: [&str; 2] = ["/home/", "/Users/"];
/// How the id of a peer with a secp256k1 or an Ed25519 key begins.
const PEER_IDS: [&str; 2] = ["16Uiu2", "12D3Koo"];

/// A text to replace.
struct Known {
    /// With ASCII letters in lower case.
    text: String,
    label: String,
    /// Whether it may be an ordinary word, which counts only alone, in quotes or in a path.
    is_ambiguous: bool,
}

/// The labels of one report.
#[derive(Default)]
pub(super) struct Pseudonyms {
    /// By kind and text.
    labels: HashMap<&'static str, HashMap<String, String>>,
    /// Longest first.
    known: Vec<Known>,
}

impl Pseudonyms {
    /// Adds the names of this machine, of its user, and of the directories that commands work in.
    pub(super) fn add_this_machine(&mut self) {
        machine_name().iter().for_each(|name| self.add_host(name));
        for path in [std::env::home_dir(), std::env::current_dir().ok(), Some(std::env::temp_dir())] {
            path.iter().for_each(|path| self.add_path(path));
        }
    }

    /// Adds the host of an address, which may lack its scheme.
    pub(super) fn add_address(&mut self, address: &str) {
        if let Some(host) =
            url::Url::parse(&urls::with_scheme(address)).ok().as_ref().and_then(url::Url::domain)
        {
            self.add_host(host);
        }
    }

    pub(super) fn add_host(&mut self, host: &str) {
        if host.parse::<IpAddr>().is_err() {
            self.add("host", host.trim_end_matches('.'), false);
        }
    }

    /// Adds the name of a machine.
    pub(super) fn add_name(&mut self, name: &str) {
        self.add("name", name, false);
    }

    /// Adds a name that is often an ordinary word.
    pub(super) fn add_word(&mut self, word: &str) {
        let is_ambiguous = word.bytes().all(|byte| byte.is_ascii_lowercase()) || word.parse::<u64>().is_ok();
        self.add("name", word, is_ambiguous);
    }

    /// Adds each part of a path: a user's name can be in any.
    pub(super) fn add_path(&mut self, path: &Path) {
        path.iter().for_each(|part| self.add_word(&part.to_string_lossy()));
    }

    fn add(&mut self, kind: &'static str, text: &str, is_ambiguous: bool) {
        let text = text.trim().to_ascii_lowercase();
        if text.len() < MIN_NAME || GENERIC.split(' ').any(|word| word == text) {
            return;
        }
        if let Some(known) = self.known.iter_mut().find(|known| known.text == text) {
            known.is_ambiguous &= is_ambiguous;
            return;
        }
        let label = self.label(kind, &text);
        let place = self.known.partition_point(|known| known.text.len() >= text.len());
        self.known.insert(place, Known { text, label, is_ambiguous });
    }

    fn label(&mut self, kind: &'static str, text: &str) -> String {
        let labels = self.labels.entry(kind).or_default();
        let number = labels.len().saturating_add(1);
        labels.entry(text.to_owned()).or_insert_with(|| format!("{kind}-{number}")).clone()
    }

    /// The text with a label in place of each personal detail.
    pub(super) fn hide(&mut self, text: &str) -> String {
        let is_part = |letter: char| letter.is_alphanumeric() || ".-_:".contains(letter);
        let mut shown = String::with_capacity(text.len());
        for piece in text.split_inclusive(|letter| !is_part(letter)) {
            let (word, end) = piece.split_at(piece.trim_end_matches(|letter| !is_part(letter)).len());
            self.push_word(&mut shown, word);
            shown.push_str(end);
        }
        self.hide_known(&shown)
    }

    fn push_word(&mut self, shown: &mut String, word: &str) {
        if word.starts_with("enr:") {
            shown.push_str("enr:***");
            return;
        }
        // An IPv6 address may end in colons, and so may the sentence that it is in.
        for address in [word, word.trim_end_matches(['.', ':'])] {
            if let Ok(ip) = address.parse::<IpAddr>() {
                shown.push_str(&self.ip_label(ip).unwrap_or_else(|| address.to_owned()));
                shown.push_str(word.split_at(address.len()).1);
                return;
            }
        }
        for piece in word.split_inclusive(':') {
            let (name, end) = piece.split_at(piece.trim_end_matches(['.', ':']).len());
            let label = self.label_by_form(shown, name);
            shown.push_str(label.as_deref().unwrap_or(name));
            shown.push_str(end);
        }
    }

    fn label_by_form(&mut self, before: &str, name: &str) -> Option<String> {
        let follows =
            |starts: &[&str]| !name.is_empty() && starts.iter().any(|start| before.ends_with(start));
        if let Ok(ip) = name.parse::<Ipv4Addr>() {
            self.ip_label(ip.into())
        } else if PEER_IDS.iter().any(|start| name.starts_with(start)) {
            Some(self.label("peer", name))
        } else if follows(&BEFORE_A_HOST) && name != "localhost" {
            Some(self.label("host", &name.to_ascii_lowercase()))
        } else if follows(&BEFORE_A_USER) {
            Some(self.label("name", &name.to_ascii_lowercase()))
        } else {
            None
        }
    }

    /// `None` for an address that every machine has. A label tells whether the internet can reach it.
    fn ip_label(&mut self, ip: IpAddr) -> Option<String> {
        let ip = ip.to_canonical();
        let kind = match ip {
            _ if ip.is_loopback() || ip.is_unspecified() => return None,
            IpAddr::V4(ip) if ip.is_private() || ip.is_link_local() => "private-ip",
            IpAddr::V6(ip) if ip.is_unique_local() || ip.is_unicast_link_local() => "private-ipv6",
            IpAddr::V4(_) => "ip",
            IpAddr::V6(_) => "ipv6",
        };
        Some(self.label(kind, &ip.to_string()))
    }

    fn hide_known(&self, text: &str) -> String {
        let lower = text.to_ascii_lowercase();
        let mut shown = String::with_capacity(text.len());
        let mut done = 0;
        for (at, letter) in text.char_indices() {
            if at < done {
                continue;
            }
            let (before, rest) = lower.split_at(at);
            match self.known.iter().find(|known| known.is_at(before, rest)) {
                Some(known) => {
                    shown.push_str(&known.label);
                    done = at.saturating_add(known.text.len());
                }
                None => shown.push(letter),
            }
        }
        shown
    }
}

impl Known {
    /// Whether `rest` begins with it, as a whole word.
    fn is_at(&self, before: &str, rest: &str) -> bool {
        let Some(after) = rest.strip_prefix(&self.text) else { return false };
        let is_letter = |letter: char| letter.is_alphanumeric() || letter == '_';
        if before.ends_with(is_letter) || after.starts_with(is_letter) {
            return false;
        }
        let is_alone = before.is_empty() && after.is_empty();
        let is_quoted = before.ends_with(['"', '`']) && after.starts_with(['"', '`']);
        !self.is_ambiguous || is_alone || is_quoted || before.ends_with('/') || after.starts_with('/')
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_details_get_equal_labels_and_ordinary_words_stay() {
        let mut names = Pseudonyms::default();
        names.add_address("me:word@Alice.example:5052");
        names.add_address("http://beacon:5052");
        names.add_path(Path::new("/srv/late/Zoë B/data"));
        for (text, shown) in [
            ("no address for alice.example.", "no address for host-1."),
            ("the beacon node http://beacon:5052", "the beacon node http://host-2:5052"),
            ("/dns4/ALICE.example/tcp/1/p2p/16Uiu2HAm4M", "/dns4/host-1/tcp/1/p2p/peer-1"),
            ("192.0.2.7:13001, at:192.0.2.7. 10.0.0.1/8", "ip-1:13001, at:ip-1. private-ip-1/8"),
            (
                "[2001:db8::7]:1 /ip6/2001:db8::/tcp 2001:db8::7: down",
                "[ipv6-1]:1 /ip6/ipv6-2/tcp ipv6-1: down",
            ),
            ("::ffff:192.0.2.7 enr:-Iu4Q_x", "ip-1 enr:***"),
            ("/srv/late/Zoë B/data is late; /home/bob/x", "/srv/name-1/name-2/data is late; /home/name-3/x"),
        ] {
            assert_eq!(names.hide(text), shown);
        }
        let harmless =
            "http://localhost:1 127.0.0.1 [::]:1 0.0.0.0 12:30:01 Geth/v1.2.3.4 api.listen ws://, é";
        assert_eq!(names.hide(harmless), harmless);
    }
}
