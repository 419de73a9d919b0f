//! `capstan operator register`: registers the operator's public key on chain.

use std::fmt;
use std::path::PathBuf;

use alloy_primitives::{Address, B256};
use anyhow::{Context, bail};
use clap::Args;
use contracts_abi::{RegistryEvent, call};
use crypto::keystore::OperatorKeyFile;
use crypto::rsa::OperatorPublicKey;
use daemon::keys::operator_key;
use daemon::keys::password;
use daemon::setup::operator_public_key;
use schemars::JsonSchema;
use serde::Serialize;
use staking::chain::{Action, Caller, Money, Outcome, ShownCall};

use crate::chain::amounts::Fee;
use crate::chain::args::{ChainArgs, SendArgs};
use crate::exit::usage;
use crate::output::Output;

const NO_KEY: &str = "the configuration names no operator key: pass --key";

/// Register the operator on chain
#[derive(Debug, Args)]
pub struct OperatorRegisterArgs {
    /// Network and execution client.
    #[command(flatten)]
    pub chain: ChainArgs,
    /// The operator key file [default: that of the configuration]
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
    /// File with the key's password; prompted for if omitted
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
    /// Fee for each validator of 32 ETH: like 0.005eth/year, or for a block like 1.9gwei or in base units.
    /// Registry v1 takes SSV. A fee of 0 can never be raised
    #[arg(long, value_name = "AMOUNT[/year]")]
    pub fee: Fee,
    /// Accept validators from whitelisted accounts only
    #[arg(long)]
    pub private: bool,
    /// How to send the call.
    #[command(flatten)]
    pub send: SendArgs,
}

/// What the command did, and at which fee.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct OperatorRegistration {
    /// What each validator of 32 ETH pays in a year.
    pub fee_per_year: Money,
    /// Whether only whitelisted accounts can register validators.
    pub is_private: bool,
    /// The call's result.
    #[serde(flatten)]
    pub outcome: OperatorRegistered,
}

impl fmt::Display for OperatorRegistration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lasting = if self.fee_per_year.units.is_zero() { ", which can never be raised" } else { "" };
        writeln!(f, "fee       {} a year for each validator of 32 ETH{lasting}", self.fee_per_year)?;
        let access = match self.is_private {
            true => "private: only whitelisted accounts can register validators",
            false => "public: anybody can register validators",
        };
        writeln!(f, "access    {access}")?;
        self.outcome.fmt(f)
    }
}

/// The result of the call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum OperatorRegistered {
    /// The operator is registered.
    Sent {
        /// The id assigned by the contract.
        operator_id: u64,
        /// The transaction.
        #[schemars(with = "api_client::schema::Hash")]
        transaction_hash: B256,
        /// Its block.
        block: u64,
    },
    /// Nothing was sent.
    Shown(ShownCall),
    /// Nothing was sent; the call is in a file for a Safe.
    Written(Outcome),
}

impl fmt::Display for OperatorRegistered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sent { operator_id, transaction_hash, block } => {
                write!(
                    f,
                    "operator {operator_id} registered in block {block} (transaction {transaction_hash})"
                )
            }
            Self::Shown(call) => call.fmt(f),
            Self::Written(outcome) => outcome.fmt(f),
        }
    }
}

/// Runs the command.
///
/// # Errors
/// Wrong network, contract, key file or password; the contract refuses; the transaction does not get into a
/// block.
pub async fn run(args: &OperatorRegisterArgs, out: Output) -> anyhow::Result<()> {
    let done = register(args, out).await?;
    out.result(&done, &done)
}

/// As [`run`], but returns the result instead of printing it.
///
/// # Errors
/// As [`run`].
pub async fn register(args: &OperatorRegisterArgs, out: Output) -> anyhow::Result<OperatorRegistration> {
    let key = public_key(args, out)?.to_base64();
    let registry = args.chain.registry(out).await?;
    registry.must_know_contract().await?;
    let fee = args.fee.per_block(&registry, out)?;
    // The sender becomes the owner, so `--calldata` can assume any account.
    let mut caller = Caller::open(
        &registry,
        args.send.signing(&args.chain, out)?,
        args.send.calldata.then_some(Address::ZERO),
    )
    .await?;
    let (outcome, events) = caller
        .make(Action::new("register an operator", call::operator::register(&key, fee.units, args.private)))
        .await?;
    caller.finish()?;
    let outcome = match outcome {
        Outcome::Sent { transaction_hash, block } => {
            let Some(operator_id) = events.iter().find_map(|event| registered_id(event, &key)) else {
                bail!("transaction {transaction_hash} was mined, but its logs contain no operator id");
            };
            OperatorRegistered::Sent { operator_id, transaction_hash, block }
        }
        Outcome::Shown(call) => OperatorRegistered::Shown(call),
        Outcome::Written { .. } => OperatorRegistered::Written(outcome),
    };
    Ok(OperatorRegistration { fee_per_year: registry.per_year(fee), is_private: args.private, outcome })
}

fn registered_id(event: &RegistryEvent, key: &str) -> Option<u64> {
    if let RegistryEvent::OperatorAdded { operator_id, public_key, .. } = event
        && public_key == key.as_bytes()
    {
        return Some(*operator_id);
    }
    None
}

/// Returns the operator's public key. An encrypted file is decrypted although it states that key, to be sure
/// that the node can use the registered key.
fn public_key(args: &OperatorRegisterArgs, out: Output) -> anyhow::Result<OperatorPublicKey> {
    let Some(key) = &args.key else {
        let mut config = args
            .chain
            .configuration()?
            .ok_or_else(|| usage("no operator key specified: pass --key or --config"))?;
        config.operator.password_file = args.password_file.clone().or(config.operator.password_file);
        return operator_public_key(&config, out)?.ok_or_else(|| usage(NO_KEY));
    };
    let named = || format!("operator key file {}", key.display());
    let file = operator_key::parse(key)?;
    let password = match &file {
        OperatorKeyFile::Plain(_) => None,
        OperatorKeyFile::Encrypted(_) => {
            Some(password::existing(args.password_file.as_deref(), &named(), "--password-file", out)?)
        }
    };
    Ok(file.open(password.as_ref()).with_context(named)?.public_key().clone())
}
