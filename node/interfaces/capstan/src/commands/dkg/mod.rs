//! `capstan dkg ...`: distributed validator key generation.

pub mod args;
pub mod existing;
pub mod init;
pub mod operator;
pub mod ping;

use std::fmt;
use std::path::{Path, PathBuf};

use ::dkg::terms::Terms;
use alloy_primitives::Address;
use ceremony::advice::with_remedy;
use ceremony::files::{self, KEYSHARES, ValidatorFiles};
use ceremony::initiator::{Initiator, Results};
use clap::Subcommand;
use common::words::{by_count, plural};
use schemars::JsonSchema;
use serde::Serialize;
use types::{OperatorId, PublicKeyBytes};

use crate::commands::examples;
use crate::output::Output;

/// An earlier deposit for a key, not the deposit data, decides where its stake goes.
const BEFORE_DEPOSIT: &str = "Deposit only after a yes from: capstan validator ready --deposit-data deposit_data.json --withdrawal ...";

/// `capstan dkg ...`
#[derive(Debug, Subcommand)]
pub enum DkgCommand {
    /// Take part in DKG ceremonies as an operator
    #[command(after_long_help = examples::DKG_OPERATOR)]
    Operator(Box<operator::OperatorArgs>),
    /// Generate validator keys that no single machine ever holds
    #[command(after_long_help = examples::DKG_INIT)]
    Init(Box<init::InitArgs>),
    /// Sign again with DKG keys, for a new nonce, withdrawal address or amount
    #[command(after_long_help = examples::DKG_RESIGN)]
    Resign(Box<existing::ResignArgs>),
    /// Reshare DKG keys to other operators
    #[command(after_long_help = examples::DKG_RESHARE)]
    Reshare(Box<existing::ReshareArgs>),
    /// Ask operators whether they are ready for a ceremony
    #[command(after_long_help = examples::DKG_PING)]
    Ping(Box<ping::PingArgs>),
}

/// Runs the command.
///
/// # Errors
/// The subcommand's error.
pub async fn run(command: DkgCommand, out: Output) -> anyhow::Result<()> {
    match command {
        DkgCommand::Operator(args) => operator::run(&args, out).await,
        DkgCommand::Init(args) => init::run(&args, out).await,
        DkgCommand::Resign(args) => existing::resign(&args, out).await,
        DkgCommand::Reshare(args) => existing::reshare(&args, out).await,
        DkgCommand::Ping(args) => ping::run(&args, out).await,
    }
}

/// A ceremony's result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Finished {
    /// The output directory.
    pub folder: PathBuf,
    /// The keyshares file for the registration of all validators.
    pub keyshares: PathBuf,
    /// The validators' owner.
    #[schemars(with = "api_client::schema::Address")]
    pub owner: Address,
    /// The share holders.
    pub operators: Vec<OperatorId>,
    /// The validators, in the order of registration.
    pub validators: Vec<MadeValidator>,
}

/// New validator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct MadeValidator {
    /// Its key.
    pub public_key: PublicKeyBytes,
    /// Owner nonce for its registration.
    pub owner_nonce: u64,
}

/// Which ceremony was held.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Init,
    Resign,
    Reshare,
}

/// Saves a ceremony's files, sends the operators copies and prints the result; or adds a remedy to its error.
async fn finish(
    kind: Kind,
    initiator: &Initiator<'_>,
    parent: &Path,
    results: anyhow::Result<Results>,
    terms: &Terms,
    out: Output,
) -> anyhow::Result<()> {
    let results = results.map_err(|error| with_remedy(error, terms, initiator.versions()))?;
    let made = results.made.as_slice();
    let dir = files::write(parent, made, "")?;
    initiator.hand_over(&results).await?;
    let item = |one: &ValidatorFiles| MadeValidator {
        public_key: one.shares.data.public_key,
        owner_nonce: one.shares.data.owner_nonce,
    };
    let operators = made.first().map(|one| one.shares.payload.operator_ids.clone()).unwrap_or_default();
    let keyshares = match made {
        [one] => {
            let MadeValidator { public_key, owner_nonce } = item(one);
            dir.join(format!("{owner_nonce:06}-{public_key}")).join(KEYSHARES)
        }
        _ => dir.join(KEYSHARES),
    };
    let validators = made.iter().map(item).collect();
    if terms.is_partial() && kind == Kind::Init {
        out.note(
            "note: these partial deposits do not activate a validator; sign the remaining deposit with `capstan dkg resign --partial \
             --amount ...`. Register the key shares from only one of the two ceremonies, and keep those shares",
        );
    }
    let done = Finished { folder: dir, keyshares, owner: terms.owner, operators, validators };
    out.result(&done, format!("{done}\n{}", done.next_step(kind, terms.is_partial())))
}

impl fmt::Display for Finished {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for validator in &self.validators {
            writeln!(f, "nonce {:>5}  {}", validator.owner_nonce, validator.public_key)?;
        }
        let validators = plural(self.validators.len(), "validator");
        write!(
            f,
            "{validators} in {}. Keep the proofs: resigning and resharing need them.",
            self.folder.display()
        )
    }
}

impl Finished {
    fn next_step(&self, kind: Kind, is_partial: bool) -> String {
        let (them, owner) = (by_count(self.validators.len(), "it", "them"), self.owner);
        let file = self.keyshares.display();
        let register = format!("{them} as {owner}: capstan validator register --keyshares {file} ...");
        match kind {
            // A manual remove and register would skip the wait for the old operators.
            Kind::Reshare => format!(
                "If registered, move {them} to the new operators: capstan validator move --keyshares {file} ...\n\
                 Otherwise register {register}"
            ),
            Kind::Resign if is_partial => {
                format!("Register the key shares from only one of the two ceremonies.\n{BEFORE_DEPOSIT}")
            }
            Kind::Init | Kind::Resign => format!("Register {register}\n{BEFORE_DEPOSIT}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_step_fits_the_ceremony_and_the_number_of_validators() {
        let done = Finished {
            folder: "out".into(),
            keyshares: KEYSHARES.into(),
            owner: Address::ZERO,
            operators: Vec::new(),
            validators: vec![MadeValidator { public_key: PublicKeyBytes([1; 48]), owner_nonce: 0 }],
        };
        assert!(done.to_string().contains("1 validator in out."), "{done}");
        assert!(done.next_step(Kind::Init, true).starts_with("Register it as"));
        assert!(done.next_step(Kind::Reshare, false).contains("validator move --keyshares keyshares.json"));
        assert!(!done.next_step(Kind::Resign, true).contains("validator register"));
        for (kind, is_partial) in [(Kind::Init, false), (Kind::Resign, false), (Kind::Resign, true)] {
            assert!(done.next_step(kind, is_partial).contains("validator ready --deposit-data"));
        }
    }
}
