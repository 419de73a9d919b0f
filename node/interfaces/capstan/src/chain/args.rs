//! Arguments that all contract commands take.

use std::path::{Path, PathBuf};
use std::time::Duration;

use alloy_primitives::Address;
use anyhow::Context;
use clap::{ArgGroup, Args};
use common::address;
use common::files::read_secret;
use common::words::by_count;
use crypto::keystore::decrypt_account_key;
use schemars::JsonSchema;
use serde::Serialize;
pub use staking::chain::committee;
use staking::chain::nodes::parse_url;
use staking::chain::{Action, Caller, Funds, Registry, signer_key};
use staking::{Amount, Asset, Bulk, Funding, Money, Outcome, Runway, Signer, Signing, Sources, Wallet};
use url::Url;

use super::amounts::{gas_price, payment};
use crate::exit::{Exit, reported, usage};
use crate::ledger::endpoint::with_token_file;
use crate::output::Output;
use daemon::keys::operator_key::unreadable;
use daemon::keys::password;

/// Selects the network and its clients.
#[derive(Debug, Clone, Default, Args)]
pub struct ChainArgs {
    /// Configuration of a node, for its network and clients; flags override it. By default the file that
    /// `capstan init` wrote, unless both --network and --execution-url are given
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Name of a built-in network, or a network file
    #[arg(long, value_name = "NAME|FILE")]
    pub network: Option<String>,
    /// JSON-RPC URL of an execution client (http, https, ws or wss)
    #[arg(long, value_name = "URL")]
    pub execution_url: Option<String>,
    /// HTTP API of a beacon node, for validators' indices, stake and attestations, and the date of the next
    /// fork. Only a command that needs it asks it
    #[arg(long, value_name = "URL")]
    pub beacon_url: Option<String>,
    /// Checkpoint to use instead of old events.
    #[command(flatten)]
    pub basis: BasisArgs,
}

/// Sources of a registry checkpoint, so that only later events are read.
#[derive(Debug, Clone, Default, Args)]
pub struct BasisArgs {
    /// API URL of your own node that serves registry checkpoints; trusted without a digest
    #[arg(long, value_name = "URL", conflicts_with = "checkpoint", help_heading = BASIS)]
    pub node_url: Option<String>,
    /// File with that node's API token
    #[arg(long, value_name = "FILE", requires = "node_url", help_heading = BASIS)]
    pub node_token_file: Option<PathBuf>,
    /// Registry checkpoint source: a file, a URL, or a node's API; without a digest, two sources must agree
    #[arg(long, value_name = "FILE|URL", help_heading = BASIS)]
    pub checkpoint: Vec<String>,
    /// Expected digest of the checkpoint
    #[arg(long, value_name = "0xDIGEST", requires = "checkpoint", help_heading = BASIS)]
    pub checkpoint_digest: Option<types::Root>,
}

const BASIS: &str = "Start from a registry checkpoint (takes seconds)";

impl BasisArgs {
    pub(crate) const fn is_given(&self) -> bool {
        self.node_url.is_some() || !self.checkpoint.is_empty()
    }

    /// Adds the checkpoint sources, if any, to `registry`. Parsed here, as clap's errors would print a URL
    /// with its secret.
    pub(crate) fn apply_to(&self, registry: Registry) -> anyhow::Result<Registry> {
        let sources = match &self.node_url {
            Some(url) => {
                let url = parse_url(url).map_err(|why| usage(format!("--node-url: {why}")))?;
                Sources::own_node(with_token_file(url, self.node_token_file.as_deref())?)
            }
            None if self.checkpoint.is_empty() => return Ok(registry),
            None => {
                let refused = |why: &dyn std::fmt::Display| usage(format!("--checkpoint: {why}"));
                let all: Result<_, _> = self.checkpoint.iter().map(|text| text.parse()).collect();
                Sources::new(all.map_err(|why| refused(&why))?, self.checkpoint_digest, 2)
                    .map_err(|why| refused(&why))?
            }
        };
        Ok(registry.with_checkpoint(sources))
    }
}

/// Whether to sign and send a call, or export it for a wallet.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Signing", group = ArgGroup::new("way").required(true))]
pub struct SendArgs {
    /// File with the secret key of the signing account: 32 bytes in hex, mode 0600
    #[arg(long, value_name = "FILE", group = "way")]
    pub signer_key_file: Option<PathBuf>,
    /// Keystore of the signing account, in the format of geth and wallets
    #[arg(long, value_name = "FILE", group = "way")]
    pub signer_keystore: Option<PathBuf>,
    /// File with the keystore's password; prompted for if omitted
    #[arg(long, value_name = "FILE", requires = "signer_keystore")]
    pub signer_password_file: Option<PathBuf>,
    /// JSON-RPC URL of a remote signer that supports eth_signTransaction
    #[arg(long, value_name = "URL", group = "way")]
    pub signer_url: Option<String>,
    /// Send nothing; print the contract address, the value and the calldata
    #[arg(long, group = "way")]
    pub calldata: bool,
    /// Send nothing; write a file for Safe's Transaction Builder, or numbered files for several calls
    #[arg(long, value_name = "FILE", group = "way")]
    pub safe_batch: Option<PathBuf>,
    /// The calling account, if there is no signer key and the caller is not the owner
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    pub from: Option<Address>,
    /// How long to wait for a transaction to be mined
    #[arg(long, value_name = "SECONDS", default_value_t = 180)]
    pub wait_seconds: u64,
    /// Maximum gas price, base fee plus tip; 100gwei by default
    #[arg(long, value_name = "AMOUNT", value_parser = gas_price)]
    pub max_gas_price: Option<Amount>,
    /// Maximum tip (priority fee) per gas; 10gwei by default
    #[arg(long, value_name = "AMOUNT", value_parser = gas_price)]
    pub max_tip: Option<Amount>,
    /// Number of blocks to wait after the transaction's block, watching for a reorg
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=1_000), conflicts_with_all = ["calldata", "safe_batch"])]
    pub confirmations: u64,
    /// Replace (and so cancel) the account's pending transaction instead of waiting for it
    #[arg(long, conflicts_with_all = ["calldata", "safe_batch"])]
    pub replace_pending: bool,
    /// Send only if this is the account's next nonce: the safe way to repeat a dropped transaction
    #[arg(long, value_name = "N", conflicts_with_all = ["calldata", "safe_batch"])]
    pub if_nonce: Option<u64>,
}

impl SendArgs {
    /// How long to wait for a transaction.
    #[must_use]
    pub const fn wait(&self) -> Duration {
        Duration::from_secs(self.wait_seconds)
    }

    /// Builds the signing options and key for calls on `chain`.
    pub(crate) fn signing(&self, chain: &ChainArgs, out: Output) -> anyhow::Result<Signing> {
        chain.tell_default(out)?;
        let mut signing = Signing::new(if let Some(file) = &self.signer_key_file {
            Wallet::Key(signer_key::read(file)?)
        } else if let Some(file) = &self.signer_keystore {
            let signer = open_keystore(file, self.signer_password_file.as_deref(), out);
            Wallet::Key(signer.with_context(|| format!("signer keystore {}", file.display()))?)
        } else if let Some(url) = &self.signer_url {
            Wallet::Remote(url.clone())
        } else {
            self.safe_batch.clone().map_or(Wallet::Calldata, Wallet::Safe)
        });
        (signing.from, signing.wait) = (self.from, self.wait());
        (signing.confirmations, signing.replace_pending) = (self.confirmations, self.replace_pending);
        signing.if_nonce = self.if_nonce;
        for (given, ceiling) in
            [(self.max_gas_price, &mut signing.max_gas_price), (self.max_tip, &mut signing.max_tip)]
        {
            if let Some(amount) = given {
                *ceiling = amount.of(Asset::Eth)?.units.saturating_to();
            }
        }
        Ok(signing)
    }
}

/// The calling account, if it is known without asking a remote signer.
pub(crate) fn account_of(signing: &Signing) -> Option<Address> {
    if let Wallet::Key(signer) = &signing.wallet { Some(signer.address()) } else { signing.from }
}

fn open_keystore(file: &Path, password_file: Option<&Path>, out: Output) -> anyhow::Result<Signer> {
    let text = read_secret(file)?.text;
    let password = password::existing(password_file, "the signer keystore", "--signer-password-file", out)?;
    let key = decrypt_account_key(&text, &password).map_err(unreadable)?;
    Ok(Signer::from_key(&key)?)
}

/// Options of a contract call.
#[derive(Debug, Clone, Args)]
pub struct CallArgs {
    /// Network and execution client.
    #[command(flatten)]
    pub chain: ChainArgs,
    /// How to send the call.
    #[command(flatten)]
    pub send: SendArgs,
}

/// Options for work that takes several runs.
#[derive(Debug, Clone, Default, Args)]
pub struct RoundsArgs {
    /// With --calldata, exit with code 0 even if validators remain for a later run
    #[arg(long, help_heading = "Signing")]
    pub in_rounds: bool,
}

impl RoundsArgs {
    /// Fails after the result is printed if validators remain, so that a script that sends the calls knows it
    /// is not done. Safe files go to people, who only get a warning.
    ///
    /// # Errors
    /// Calls were printed and validators left out, and the caller has not said that it runs the command
    /// again.
    pub fn conclude(&self, bulk: &Bulk, out: Output) -> anyhow::Result<()> {
        let count = bulk.remaining;
        if count == 0 || self.in_rounds {
            return Ok(());
        }
        let left = format!(
            "{count} {} not covered yet: run the command again once these calls are mined",
            by_count(count, "validator is", "validators are")
        );
        if bulk.transactions.iter().any(|one| matches!(one.outcome, Outcome::Shown(_))) {
            return Err(reported(
                Exit::Failed,
                format!("{left}. In a script that reruns the command, pass --in-rounds"),
            ));
        }
        out.note(format_args!("warning: {left}"));
        Ok(())
    }
}

/// The waiver of the check of a cluster's runway.
#[derive(Debug, Clone, Default, Args)]
pub struct RunwayArgs {
    /// Go on even if a cluster is left with a runway of less than 30 days, or with an unknown one
    #[arg(long)]
    pub allow_short_runway: bool,
}

/// What to pay into a cluster.
#[derive(Debug, Clone, Default, Args)]
pub struct FundingArgs {
    /// Amount to deposit into the cluster: like 1.5eth (registry v2) or 300ssv (v1), or in base units
    #[arg(long, value_name = "AMOUNT", value_parser = payment, conflicts_with = "days")]
    pub amount: Option<Amount>,
    /// Deposit enough for a runway of this many days
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub days: Option<u32>,
}

impl FundingArgs {
    /// The deposit for a cluster with these funds; 0 if none was asked for.
    ///
    /// # Errors
    /// The amount is in the other asset (exit code 2).
    pub fn deposit(&self, registry: &Registry, funds: &Funds) -> anyhow::Result<Money> {
        Ok(self.funding().deposit(registry, funds)?)
    }

    pub(crate) fn funding(&self) -> Funding {
        self.amount.map(Funding::Amount).or(self.days.map(Funding::Days)).unwrap_or_default()
    }
}

/// The node to ask about operators' recent activity.
#[derive(Debug, Clone, Default, Args)]
pub struct ListenerArgs {
    /// HTTP API of a node or observer that hears these operators. By default that of the configuration, if it
    /// is running
    #[arg(long, value_name = "URL", value_parser = parse_url)]
    pub api_url: Option<Url>,
    /// File with that node's API token
    #[arg(long, value_name = "FILE", requires = "api_url")]
    pub token_file: Option<PathBuf>,
}

impl ListenerArgs {
    /// The API URL, with the token added.
    pub(crate) fn url(&self) -> anyhow::Result<Option<Url>> {
        self.api_url.clone().map(|url| with_token_file(url, self.token_file.as_deref())).transpose()
    }
}

/// The result of a command that makes one call.
#[derive(Serialize, JsonSchema)]
pub(crate) struct CallResult {
    action: String,
    #[schemars(with = "api_client::schema::Address")]
    from: Address,
    #[serde(skip_serializing_if = "Option::is_none")]
    runway: Option<Runway>,
    #[serde(flatten)]
    outcome: Outcome,
}

/// Makes a command's only call and prints the result.
pub(crate) async fn call_and_print(
    mut caller: Caller<'_>,
    action: Action,
    runway: Option<Runway>,
    out: Output,
) -> anyhow::Result<()> {
    let (what, from) = (action.what.clone(), caller.account);
    let (outcome, _) = caller.make(action).await?;
    caller.finish()?;
    let done = CallResult { action: what, from, runway, outcome };
    out.result(&done, format_args!("{}: {}", done.action, done.outcome))
}
