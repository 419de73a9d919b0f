//! `capstan validator split`: keystores to key shares.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::Address;
use clap::Args;
use common::address;
use common::words::{by_count, plural};
use daemon::keys::password;
use keyshares::batches::{self, BatchFile};
use keyshares::file::{PLAIN_VERSION, PROVEN_VERSION, has_proofs, version_of};
use schemars::JsonSchema;
use serde::Serialize;
use staking::{ShareLayout, Shares, Split, Staking, ValidatorKey};
use types::{OperatorId, PublicKeyBytes};

use crate::chain::args::{ChainArgs, committee};
use crate::chain::stake_args::StakeArgs;
use crate::exit::usage;
use crate::keystores::keystore_files;
use crate::output::Output;

/// Split validator keys among operators
#[derive(Debug, Args)]
pub struct ValidatorSplitArgs {
    /// Network and execution client.
    #[command(flatten)]
    pub chain: ChainArgs,
    /// The account that will register the validators
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    pub owner: Address,
    /// Ids of 4, 7, 10 or 13 operators
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', required = true)]
    pub operators: Vec<OperatorId>,
    /// An additional committee; may be repeated. The validators are divided evenly among all committees
    #[arg(long, value_name = "ID,ID,..")]
    pub spread: Vec<String>,
    /// EIP-2335 keystores, or directories of keystores (sorted by name); they use consecutive nonces in this
    /// order
    #[arg(long, value_name = "FILE|FOLDER", num_args = 1.., required = true)]
    pub keystore: Vec<PathBuf>,
    /// File with the password of the keystores
    #[arg(long, value_name = "FILE")]
    pub password_file: PathBuf,
    /// Nonce of the first validator, if other files of this owner will be registered first. By default the
    /// owner's next nonce
    #[arg(long, value_name = "N")]
    pub first_nonce: Option<u16>,
    /// The shares are for `capstan validator move`, so the validators may already be registered by the owner
    #[arg(long)]
    pub moving: bool,
    /// Version to write in the file: by default v1.2.0 before the fork Glamsterdam, and v2.0.0 from it on.
    /// v1.1.0 is v1.2.0 for ssv-keys 1.1, which reads only its own version
    #[arg(long, value_name = "VERSION", value_parser = ["v1.1.0", PLAIN_VERSION, PROVEN_VERSION])]
    pub file_version: Option<String>,
    /// The keyshares file to write. If several transactions are needed, one numbered file per transaction is
    /// also written
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
}

/// What the command did.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ValidatorsSplit {
    /// The keyshares file.
    pub file: PathBuf,
    /// The file split by transaction, in registration order; empty if one transaction is enough.
    #[schemars(with = "Vec<BatchSchema>")]
    pub batches: Vec<BatchFile>,
    /// The validators' owner.
    #[schemars(with = "api_client::schema::Address")]
    pub owner: Address,
    /// The first committee.
    pub operators: Vec<OperatorId>,
    /// The file's validators, in registration order.
    pub validators: Vec<SplitValidator>,
    /// Number of the owner's registrations that must come first.
    pub registrations_before: u64,
    /// Blocks that may hold a registration of the owner which the execution client left out.
    pub unchecked_blocks: u64,
    /// The shares are for `validator move`.
    pub is_moving: bool,
}

/// A numbered keyshares file, which one transaction registers.
#[derive(JsonSchema)]
#[schemars(rename = "BatchFile")]
#[expect(dead_code, reason = "it describes the type of `keyshares`, which has no schemas")]
struct BatchSchema {
    file: PathBuf,
    validators: usize,
    first_nonce: u64,
}

/// One validator of the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SplitValidator {
    /// Its key.
    pub public_key: PublicKeyBytes,
    /// Owner nonce for its registration.
    pub owner_nonce: u64,
    /// Its committee.
    pub operators: Vec<OperatorId>,
}

impl fmt::Display for ValidatorsSplit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for validator in &self.validators {
            writeln!(f, "nonce {:>5}  {}", validator.owner_nonce, validator.public_key)?;
        }
        let count = self.validators.len();
        let them = by_count(count, "it", "them");
        write!(f, "{} in {}: ", plural(count, "validator"), self.file.display())?;
        match self.is_moving {
            true => write!(f, "move {them} with `capstan validator move`, for {} ", self.owner)?,
            false => write!(f, "register {them} as {} ", self.owner)?,
        }
        match self.registrations_before {
            0 => f.write_str("before any other registration by this account")?,
            before => write!(f, "after exactly {} by this account", plural(before, "other registration"))?,
        }
        if self.batches.is_empty() {
            return Ok(());
        }
        let count = self.batches.len();
        if self.is_moving {
            // Whoever registers the numbered files with another tool skips the wait for the old signer.
            return write!(
                f,
                "\nThe move registers them in {count} transactions, from this one file, and needs no numbered file."
            );
        }
        write!(
            f,
            "\nThis takes {count} transactions, which `capstan validator register` sends from this one file. For tools that \
             send one transaction per file, the same validators are in these files; register them in this order:"
        )?;
        for BatchFile { file, validators, first_nonce } in &self.batches {
            write!(
                f,
                "\n{}: {}, nonces from {first_nonce}",
                file.display(),
                plural(*validators, "validator")
            )?;
        }
        Ok(())
    }
}

/// Runs the command.
///
/// # Errors
/// Wrong network or contract; unknown operators; keystores that do not decrypt, are duplicates or are
/// registered.
pub async fn run(args: &ValidatorSplitArgs, out: Output) -> anyhow::Result<()> {
    let done = split(args, out).await?;
    out.result(&done, &done)
}

/// As [`run`], but returns the result instead of printing it.
///
/// # Errors
/// As [`run`].
pub async fn split(args: &ValidatorSplitArgs, out: Output) -> anyhow::Result<ValidatorsSplit> {
    let committees = committees(args)?;
    let paths = keystore_files(&args.keystore, out)?;
    let mut split = Split::new(args.owner, []);
    (split.committees, split.first_nonce, split.is_moving) =
        (committees.clone(), args.first_nonce, args.moving);
    must_be_new(&args.out)?;
    let count = paths.len();
    let password = Arc::new(password::from_file(&args.password_file, out)?);
    let keys = paths.into_iter().map(|path| ValidatorKey::Keystore(path, Arc::clone(&password))).collect();
    args.chain.tell_default(out)?;
    let registry = StakeArgs::default().open_with_fork_date(&args.chain, out).await?;
    // Opening the keystores takes long, so what can fail about the files is tried first.
    let layout = registry.layout_within(Duration::ZERO).await?;
    plan_files(args, &split, count, layout)?;
    let Shares { keyshares, registrations_before, unchecked_blocks, .. } =
        Staking::from(registry).split(&split, keys).await?;
    let (items, owner) = (keyshares.shares, args.owner);
    let layout = items.first().map_or(layout, |item| item.data.layout);
    let (version, parts) = plan_files(args, &split, count, layout)?;
    let validators = items.iter().map(|item| SplitValidator {
        public_key: item.data.public_key,
        owner_nonce: item.data.owner_nonce,
        operators: item.payload.operator_ids.clone(),
    });
    let validators = validators.collect();
    let batches = batches::write(items, version, common::time::unix_millis(), &args.out, &parts)?;
    let file = args.out.clone();
    Ok(ValidatorsSplit {
        file,
        batches,
        owner,
        operators: committees.into_iter().next().unwrap_or_default(),
        validators,
        registrations_before,
        unchecked_blocks,
        is_moving: args.moving,
    })
}

/// The version to write, and the numbered files for so many validators.
fn plan_files<'a>(
    args: &'a ValidatorSplitArgs,
    split: &Split,
    validators: usize,
    layout: ShareLayout,
) -> anyhow::Result<(&'a str, Vec<PathBuf>)> {
    let needed = version_of(layout);
    let version = args.file_version.as_deref().unwrap_or(needed);
    if has_proofs(version) != has_proofs(needed) {
        return Err(usage(format!(
            "nodes would skip shares of --file-version {version}: this network takes {needed} now, so omit the flag"
        )));
    }
    let places = split.places(validators);
    let count = |run: &[usize]| batches::count(run.len(), split.committees[run[0]].len(), layout);
    let parts = batches::numbered(&args.out, places.chunk_by(usize::eq).map(count).sum());
    parts.iter().try_for_each(|part| must_be_new(part))?;
    Ok((version, parts))
}

fn must_be_new(file: &Path) -> anyhow::Result<()> {
    if file.exists() {
        return Err(usage(format!("{} already exists: rename it or use a different --out", file.display())));
    }
    Ok(())
}

/// Parses `--operators`, then each `--spread`.
fn committees(args: &ValidatorSplitArgs) -> anyhow::Result<Vec<Vec<OperatorId>>> {
    let mut all = vec![committee(&args.operators)?];
    let mut seen = BTreeSet::from_iter(all.clone());
    for text in &args.spread {
        let ids: Result<Vec<_>, _> = text.split(',').map(|id| id.trim().parse()).collect();
        let ids = committee(&ids.map_err(|_| {
            usage(format!("--spread {text} is not a list of operator ids, such as 1,2,3,5"))
        })?)?;
        if !seen.insert(ids.clone()) {
            return Err(usage(format!(
                "duplicate committee {text}: committees must differ in at least one operator"
            )));
        }
        all.push(ids);
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_step_is_named_and_in_the_singular_for_one_validator() {
        let one =
            SplitValidator { public_key: PublicKeyBytes([1; 48]), owner_nonce: 1, operators: Vec::new() };
        let done = ValidatorsSplit {
            file: "out.json".into(),
            batches: Vec::new(),
            owner: Address::ZERO,
            operators: Vec::new(),
            validators: vec![one],
            registrations_before: 1,
            unchecked_blocks: 0,
            is_moving: false,
        };
        let text = done.to_string();
        assert!(text.contains("1 validator in out.json: register it as"), "{text}");
        assert!(text.contains("exactly 1 other registration by"), "{text}");
        let text = ValidatorsSplit { is_moving: true, ..done }.to_string();
        assert!(
            text.contains("move it with `capstan validator move`") && !text.contains("register"),
            "{text}"
        );
    }
}
