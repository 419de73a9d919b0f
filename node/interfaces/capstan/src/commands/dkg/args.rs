//! Arguments of the commands that start a ceremony.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use ::dkg::committee::Committee;
use ::dkg::protocol::Protocol;
use ::dkg::terms::{LEAST_STAKE, Terms, chain_of};
use alloy_primitives::{Address, U256};
use ceremony::client::{self, Entry, Operators, Trust};
use ceremony::files;
use ceremony::initiator::Initiator;
use ceremony::pace::AT_ONCE;
use ceremony::versions::check_given;
use clap::Args;
use common::address;
use common::time::unix_seconds;
use staking::chain::history::{History, RegisteredOperator};
use staking::chain::{Amount, Asset, ChainError, layout};
use types::rules::ShareLayout;
use types::{ForkVersion, NetworkRules, OperatorId};

use crate::chain::args::{BasisArgs, ChainArgs};
use crate::chain::stake_args::StakeArgs;
use crate::exit::usage;
use crate::output::Output;

/// Which operators, and how to reach them.
#[derive(Debug, Clone, Args)]
pub struct ReachArgs {
    /// Operators with their keys and URLs: the operators_info.json of ssv-dkg
    #[arg(long, value_name = "FILE", required_unless_present = "operator_url")]
    pub operators_file: Option<PathBuf>,
    /// An operator's URL; its key is read from the chain. Repeat for each
    #[arg(long, value_name = "ID=URL", value_parser = parse_operator_url)]
    pub operator_url: Vec<(OperatorId, String)>,
    /// Configuration of a node, for its network and execution clients; flags override it. By default the file
    /// that `capstan init` wrote, unless the flags give everything
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// JSON-RPC URL of an execution client, to read operator keys and the owner's next nonce from the chain
    #[arg(long, value_name = "URL")]
    pub execution_url: Option<String>,
    /// HTTP API of a beacon node, to read when the fork Glamsterdam begins
    #[arg(long, value_name = "URL")]
    pub beacon_url: Option<String>,
    /// Checkpoint to use instead of old events.
    #[command(flatten)]
    pub basis: BasisArgs,
    /// PEM file with additional trusted certificates: CAs, or the operators' self-signed certificates
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// Accept any TLS certificate. Operators still sign their messages, but anyone on the network path can
    /// read or block them
    #[arg(long)]
    pub insecure: bool,
    /// Protocol version to announce: of version 3 before the fork Glamsterdam, of version 4 from it on. By
    /// default the one that the operators report
    #[arg(long, value_name = "TEXT")]
    pub protocol_version: Option<String>,
    /// Number of concurrent ceremonies. Lower it if ceremonies fail as too slow
    #[arg(long, value_name = "N", default_value_t = AT_ONCE, value_parser = clap::value_parser!(u8).range(1..=100))]
    pub at_once: u8,
}

/// The waiver of the commands that deal new shares.
#[derive(Debug, Clone, Args)]
pub struct TrustArgs {
    /// Without --execution-url, use the keys in --operators-file unverified. Whoever wrote a false file gets
    /// the validators' keys
    #[arg(long)]
    pub trust_operators_file: bool,
}

/// The validators' parameters.
#[derive(Debug, Clone, Args)]
pub struct TermsArgs {
    /// Name of a built-in network, or a network file
    #[arg(long, value_name = "NAME|FILE")]
    pub network: Option<String>,
    /// Genesis fork version of the beacon chain, in hex. Required with a network file
    #[arg(long, value_name = "HEX")]
    pub fork_version: Option<ForkVersion>,
    /// The account that will register the validators
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    pub owner: Address,
    /// The validators' withdrawal address; cannot be changed after the deposit
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    pub withdrawal: Address,
    /// Use compounding (0x02) withdrawal credentials, for balances above 32 ETH
    #[arg(long)]
    pub compounding: bool,
    /// Deposit amount per validator, from 32 to 2048 ETH: in gwei, or with a unit, as in 64eth
    #[arg(long, value_name = "GWEI", default_value_t = LEAST_STAKE, value_parser = gwei)]
    pub amount: u64,
    /// Sign one step of a two-step deposit: --amount may be as low as 1 ETH. Operators that run ssv-dkg
    /// refuse less than 32
    #[arg(long, requires = "amount")]
    pub partial: bool,
    /// Nonce of the first validator; by default the owner's next nonce on chain
    #[arg(long, value_name = "N")]
    pub first_nonce: Option<u16>,
    /// Parent directory for the ceremony's output
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub out: PathBuf,
}

fn parse_operator_url(text: &str) -> Result<(OperatorId, String), String> {
    // Errors omit the text: it may hold a password.
    const FORM: &str = "expected ID=https://host:port";
    let (id, url) = text.split_once('=').ok_or(FORM)?;
    let id = id.trim().parse().map_err(|_| FORM)?;
    client::address(url).map_err(|_| FORM)?;
    Ok((id, url.to_owned()))
}

/// The network's rules, and what the chain says if an execution client was given.
struct ChainState {
    rules: NetworkRules,
    next_nonce: Option<u64>,
    layout: Option<ShareLayout>,
    registered: Vec<RegisteredOperator>,
}

/// Everything that a ceremony needs to begin.
pub struct Prepared {
    /// The operators.
    pub operators: Operators,
    /// The first validator's terms; the next ones have the next nonces.
    pub first: Terms,
    /// The layout that their registration will need.
    pub layout: ShareLayout,
    /// The chain's name.
    pub network: String,
    /// The execution clients; none if the ceremony is held without the chain.
    pub execution_urls: Vec<String>,
}

/// Loads the operators and the terms. `ids` will hold shares, and `leaving` only hand theirs over. `trust` is
/// given for a ceremony that deals new shares.
///
/// # Errors
/// An input is unreadable or contradicts another.
pub async fn prepare(
    reach: &ReachArgs,
    terms: &TermsArgs,
    ids: &[OperatorId],
    leaving: &[OperatorId],
    trust: Option<&TrustArgs>,
    out: Output,
) -> anyhow::Result<Prepared> {
    let everybody = [ids, leaving].concat();
    let needs_keys = trust.is_some_and(|trust| !trust.trust_operators_file);
    let clients = ChainArgs {
        config: reach.config.clone(),
        network: terms.network.clone(),
        execution_url: reach.execution_url.clone(),
        beacon_url: reach.beacon_url.clone(),
        basis: reach.basis.clone(),
    };
    let needs_chain = !reach.operator_url.is_empty() || reach.basis.is_given() || reach.beacon_url.is_some();
    let is_complete = terms.network.is_some() && terms.first_nonce.is_some() && !needs_keys && !needs_chain;
    // A default configuration must not make a ceremony depend on a client that it does not need.
    let is_offline = is_complete && reach.config.is_none() && reach.execution_url.is_none();
    let execution_urls = if is_offline { Vec::new() } else { clients.execution_urls()? };
    let rules = match &terms.network {
        Some(network) => common::networks::by_name_or_file(network)?,
        None => clients.rules()?,
    };
    files::can_write(&terms.out)?;
    let mut chain = ChainState { rules, next_nonce: None, layout: None, registered: Vec::new() };
    if needs_chain || !execution_urls.is_empty() {
        clients.tell_default(out)?;
        let registry = Box::pin(StakeArgs::default().open_with_fork_date(&clients, out)).await?;
        chain.layout = Some(registry.layout_for_new_shares().await?);
        let history = History::read_for_shares(&registry, terms.owner, &everybody).await?;
        chain.next_nonce = Some(history.next_nonce());
        chain.registered = history.operators(&registry, ids).await?;
        for id in leaving {
            match history.operators(&registry, &[*id]).await {
                // A main reason to reshare. Nothing is encrypted to it, so the file's key will do.
                Err(staking::chain::ChainError::RemovedOperator { .. }) => {}
                known => chain.registered.extend(known?),
            }
        }
    }
    let first = chain.terms(terms)?;
    let layout = chain.layout.map_or_else(|| layout_by_the_clock(&chain.rules, out), Ok)?;
    check_given(reach.protocol_version.as_deref(), Protocol::of_layout(layout))?;
    let operators = chain.operators(reach, &everybody)?;
    if needs_keys && execution_urls.is_empty() {
        return Err(usage(
            "unverified operator keys: give --execution-url, to check the file's keys against the contract. If you have \
             checked them yourself, pass --trust-operators-file",
        ));
    }
    Ok(Prepared { operators, first, layout, network: chain.rules.name, execution_urls })
}

/// The layout for new shares, where no execution client tells the chain's time.
///
/// # Errors
/// The fork is too near, or its time is not known.
pub fn layout_by_the_clock(rules: &NetworkRules, out: Output) -> anyhow::Result<ShareLayout> {
    let chosen = layout::for_new_shares(rules, unix_seconds()).map_err(ChainError::from)?;
    if let Some(warning) = layout::warning(&rules.layouts()?, chosen) {
        out.note(format_args!("warning: {warning}"));
    }
    Ok(chosen)
}

impl ChainState {
    fn terms(&self, args: &TermsArgs) -> anyhow::Result<Terms> {
        let public = chain_of(&self.rules.name);
        let fork = match (args.fork_version, public) {
            (Some(given), Some(public)) if given != public => {
                return Err(usage(format!(
                    "wrong --fork-version: the genesis fork version of {} is {public}",
                    self.rules.name
                )));
            }
            (given, public) => given.or(public).ok_or_else(|| {
                usage(format!("--fork-version is required: {} is not a public network", self.rules.name))
            })?,
        };
        let nonce = match (args.first_nonce.map(u64::from), self.next_nonce) {
            (Some(given), Some(next)) if given < next => {
                return Err(usage(format!(
                    "--first-nonce {given} is already used: the owner's next nonce is {next}"
                )));
            }
            (given, next) => given.or(next).ok_or_else(|| {
                usage("--first-nonce is required, or --execution-url to read the owner's next nonce from the chain")
            })?,
        };
        let terms = Terms {
            fork,
            withdrawal_credentials: Terms::credentials(args.withdrawal, args.compounding),
            owner: args.owner,
            nonce,
            amount: args.amount,
        };
        terms.check().map_err(|error| usage(error.to_string()))?;
        if terms.is_partial() && !args.partial {
            return Err(usage(format!(
                "deposit amount of {} gwei is below the 32 ETH that a validator needs. For one step of a two-step deposit, pass --partial",
                terms.amount
            )));
        }
        if !args.compounding && args.amount > LEAST_STAKE {
            return Err(usage("a deposit above 32 ETH requires --compounding"));
        }
        Ok(terms)
    }

    /// Merges the operators of the file and the flags. Keys must match the chain's: shares are encrypted to
    /// them.
    fn operators(&self, reach: &ReachArgs, ids: &[OperatorId]) -> anyhow::Result<Operators> {
        let mut entries = match &reach.operators_file {
            Some(file) => client::read(file)?,
            None => Vec::new(),
        };
        entries.retain(|entry| ids.contains(&entry.id));
        for operator in &self.registered {
            let url = reach.operator_url.iter().find(|(id, _)| *id == operator.id).map(|(_, url)| url);
            let listed = entries.iter_mut().find(|entry| entry.id == operator.id);
            match (url, listed) {
                (_, Some(entry)) if !operator.has_key(&entry.public_key) => {
                    return Err(usage(format!(
                        "the key of operator {} in the file differs from its key on chain: get an up-to-date file",
                        entry.id
                    )));
                }
                (Some(url), Some(entry)) => entry.ip = Some(url.clone()),
                (Some(url), None) => {
                    entries.push(Entry {
                        id: operator.id,
                        public_key: operator.text.clone(),
                        ip: Some(url.clone()),
                    });
                }
                (None, _) => {}
            }
        }
        reach.open(&entries)
    }
}

impl ReachArgs {
    /// Builds the client for `entries`.
    ///
    /// # Errors
    /// An entry or the CA file is invalid.
    pub fn open(&self, entries: &[Entry]) -> anyhow::Result<Operators> {
        Operators::new(entries, Trust { ca_file: self.ca_file.as_deref(), insecure: self.insecure })
    }

    /// Creates the initiator; `committee` will hold the shares.
    ///
    /// # Errors
    /// Key setup fails.
    pub async fn initiator<'o>(
        &self,
        operators: &'o Operators,
        committee: &Committee,
        layout: ShareLayout,
        network: String,
        out: Output,
    ) -> anyhow::Result<Initiator<'o>> {
        let at_once = NonZeroUsize::new(self.at_once.into()).unwrap_or(NonZeroUsize::MIN);
        let given = self.protocol_version.as_deref();
        Initiator::new(operators, committee, layout, given, at_once, network, Box::new(out)).await
    }
}

/// Parses an amount, in gwei by default as in `ssv-dkg`.
fn gwei(text: &str) -> Result<u64, &'static str> {
    const FORM: &str = "expected a whole number of gwei, or a number with a unit: 32eth";
    if let Ok(gwei) = text.parse() {
        return Ok(gwei);
    }
    let amount = text.parse::<Amount>().ok().filter(|amount| amount.asset.is_some()).ok_or(FORM)?;
    let wei = amount.of(Asset::Eth).map_err(|_| FORM)?.units;
    let (gwei, rest) = wei.div_rem(U256::from(1_000_000_000_u64));
    u64::try_from(gwei).ok().filter(|_| rest.is_zero()).ok_or(FORM)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deposit_is_in_gwei_unless_it_has_a_unit() {
        for text in ["1500000000", "1.5eth", "1.5 ETH", "1500000000gwei"] {
            assert_eq!(gwei(text), Ok(1_500_000_000), "{text}");
        }
        for text in ["1.5", "1ssv", "1wei", "0x10", "99999999999eth", ""] {
            assert!(gwei(text).is_err(), "{text}");
        }
    }
}
