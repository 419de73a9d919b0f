//! An operator that lies, as a process of its own: it speaks with the key of a registered operator and signs everything badly
//! ([`forger`]). It holds no share, and has no part in consensus but to disturb it, if it is told to ([`spoiler`]).
//!
//! ```text
//! traitor --network network.toml --operator 2 --key operator.json --password operator.pass --network-key network.key
//!         --listen 127.0.0.1 --tcp 13001 --udp 12001 --fork boole --committee 1,2,3,4 [--committee ..] [--bootnode enr:..]
//!         --genesis-millis 1700000000000 --conduct bad-signatures|odd-commits|junk-justifications|junk-data
//! ```

mod forger;
mod signer;
mod spoiler;

use std::error::Error;
use std::fs;
use std::io::Write;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crypto::keystore::{OperatorKeyFile, Password};
use crypto::rsa::OperatorPrivateKey;
use network::{InboundMessage, Network, NetworkConfig, NetworkEvent, NetworkHandle, Topic, Verdict};
use testkit::outsider::{Arguments, network_key};
use tokio::time::Instant;
use types::{Decode, Encode, NetworkRules, OperatorId, Round, SignedSsvMessage, Slot, SsvFork, SubnetId};

use forger::Forger;
use signer::Signer;
use spoiler::Conduct;

type Failure = Box<dyn Error>;

/// How long after peers begin to accept a round change it is sent.
const MARGIN: Duration = Duration::from_millis(30);
/// Rounds asked for in a slot. The committee decides in one of them.
const ROUNDS: u64 = 4;

fn open_key(arguments: &Arguments) -> Result<OperatorPrivateKey, Failure> {
    // What is trimmed from a password file matters to whoever wrote it, not here.
    let password = Password::from_file_text(&fs::read_to_string(arguments.text("password")?)?)?;
    Ok(OperatorKeyFile::parse(&fs::read_to_string(arguments.text("key")?)?)?.open(Some(&password))?)
}

fn fork(name: &str) -> Result<SsvFork, String> {
    SsvFork::ALL
        .into_iter()
        .find(|fork| fork.name() == name)
        .ok_or_else(|| format!("there is no fork {name}"))
}

fn config(arguments: &Arguments, fork: SsvFork) -> Result<NetworkConfig, Failure> {
    let key = network_key(&fs::read_to_string(arguments.text("network-key")?)?)?;
    Ok(NetworkConfig { fork, ..arguments.network_config(key)? })
}

/// The quick rounds of the chain's slots as they go by.
struct Rounds {
    genesis: SystemTime,
    rules: Arc<NetworkRules>,
}

impl Rounds {
    /// The slot, and the highest round that peers let a single operator speak of.
    fn now(&self) -> (Slot, Round) {
        let since = self.genesis.elapsed().unwrap_or_default().as_millis();
        let since = u64::try_from(since).unwrap_or(u64::MAX);
        let slot_millis = self.rules.slot_millis().max(1);
        let (slot, within) = (since.div_euclid(slot_millis), since.rem_euclid(slot_millis));
        (Slot(slot), self.rules.timeouts.estimated_round(within).next())
    }

    /// Until the next round begins.
    fn rest(&self) -> Duration {
        let round = u128::from(self.rules.timeouts.quick_ms.max(1));
        let within = self.genesis.elapsed().unwrap_or_default().as_millis().rem_euclid(round);
        Duration::from_millis(u64::try_from(round.saturating_sub(within)).unwrap_or(1)).saturating_add(MARGIN)
    }
}

async fn publish(network: &NetworkHandle, topic: Topic, message: &SignedSsvMessage) {
    if let Err(error) = network.publish(topic, message.as_ssz_bytes()).await {
        eprintln!("not published: {error}");
    }
}

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let arguments = Arguments::read(std::env::args().skip(1))?;
    let fork = fork(arguments.text("fork")?)?;
    let rules = Arc::new(arguments.rules()?);
    let name = arguments.text("conduct")?;
    let conduct = Conduct::named(name).ok_or_else(|| format!("there is no conduct {name}"))?;
    let genesis = Duration::from_millis(arguments.parse("genesis-millis")?);
    let genesis = UNIX_EPOCH.checked_add(genesis).ok_or("genesis is too far away")?;
    let rounds = Rounds { genesis, rules: Arc::clone(&rules) };
    let signer = Signer { operator: OperatorId(arguments.parse("operator")?), key: open_key(&arguments)? };
    let mut forger = Forger::of(arguments.committees.clone());
    let (network, mut events) = Network::start(config(&arguments, fork)?, Arc::clone(&rules)).await?;
    network.subscribe(arguments.topics(fork)).await?;
    writeln!(std::io::stdout(), "operator {} lies ({name}) as {}", signer.operator, network.peer_id())?;

    let mut next_round = Instant::now().checked_add(rounds.rest()).ok_or("the round is too far away")?;
    loop {
        let event = tokio::select! {
            event = events.recv() => event,
            () = tokio::time::sleep_until(next_round) => {
                next_round = Instant::now().checked_add(rounds.rest()).unwrap_or(next_round);
                let (slot, round) = rounds.now();
                for committee in arguments.committees.iter().filter(|_| round.get() <= ROUNDS.saturating_add(1)) {
                    let at = (rules.domain_at(slot), slot, round);
                    if let Some(message) = conduct.round_change(&signer, committee, at) {
                        let topic = Topic { fork, subnet: SubnetId::of(fork, committee) };
                        publish(&network, topic, &message).await;
                    }
                }
                continue;
            }
        };
        let Some(event) = event else { return Ok(()) };
        let NetworkEvent::Message(InboundMessage { receipt, topic, data, .. }) = event else { continue };
        network.verdict(receipt, Verdict::Accept);
        let Ok(heard) = SignedSsvMessage::from_ssz_bytes(&data) else { continue };
        let commit = conduct.answer(&signer, &arguments.committees, &heard);
        for message in [commit, forger.forge(&signer, &heard)].into_iter().flatten() {
            publish(&network, topic, &message).await;
        }
    }
}
