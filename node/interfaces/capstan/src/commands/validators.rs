//! `capstan validators`: the state of each of this operator's validators.

use std::collections::BTreeMap;
use std::fmt;

use api::VALIDATOR_STATES;
use clap::Args;
use clap::builder::PossibleValuesParser;
use common::table::{WIDTH, wrap};
use common::words::{listed, plural};

use crate::ledger::source::{PlaceArgs, Source};
use crate::output::Output;

/// `capstan validators`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Queries the running node. The states:
  ready            this node performs the validator's duties
  share_unusable   this operator's share cannot sign; the cause says which check failed
  liquidated       the validator's cluster is liquidated
  not_yet_active   not active on the beacon chain, or no beacon node has reported its status
  exiting          exiting, exited or slashed
  removed          recently removed from this operator

Examples:
  capstan validators
  capstan validators --state share_unusable --config capstan.toml
  capstan validators --validator 412345 --json

Exit codes:
  0 done   1 no node answers   2 command line or configuration
  3 the data directory is locked by an unresponsive node")]
pub struct ValidatorsArgs {
    /// Only validators in this state
    #[arg(long, value_name = "STATE", value_parser = PossibleValuesParser::new(VALIDATOR_STATES))]
    pub state: Option<String>,
    /// Only this validator, by index or public key
    #[arg(long, value_name = "INDEX|0xKEY")]
    pub validator: Option<String>,
    /// Only validators of this owner
    #[arg(long, value_name = "0xADDRESS")]
    pub owner: Option<String>,
    /// Only validators whose committee includes all of these operators
    #[arg(long, value_name = "1,2,..")]
    pub operators: Option<String>,
    /// Only validators whose public key sorts after this key: the `next` value of the previous page
    #[arg(long, value_name = "0xKEY")]
    pub after: Option<String>,
    /// Maximum number of validators to list, up to 1000
    #[arg(long, value_name = "N", default_value_t = 100)]
    pub limit: usize,
    /// Which node
    #[command(flatten)]
    pub place: PlaceArgs,
}

/// Runs `capstan validators`.
///
/// # Errors
/// No node can be asked, or it refuses the filters.
pub async fn run(args: &ValidatorsArgs, out: Output) -> anyhow::Result<()> {
    let source = Source::answering(&args.place).await?;
    let query = [
        ("state", args.state.clone()),
        ("validator", args.validator.clone()),
        ("owners", args.owner.clone()),
        ("subclusters", args.operators.clone()),
        ("after", args.after.clone()),
        ("limit", Some(args.limit.to_string())),
    ];
    let found = source.validators(&query).await?;
    out.result(&found, Listed(&found))
}

struct Listed<'a>(&'a api::Validators);

impl fmt::Display for Listed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let api::Validators { validators, total, next } = self.0;
        f.write_str(&plural(*total, "validator"))?;
        // A key leaves no room for the rest of its line, so what validators share is said once, above them.
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for one in validators {
            groups.entry((&one.state, &one.because, &one.owner, &one.operators)).or_default().push(one);
        }
        for ((state, because, owner, operators), members) in groups {
            let whose =
                owner.as_ref().map(|owner| format!(" (owner {owner}, operators {})", listed(operators)));
            let heading = format!("{state}: {because}{}", whose.unwrap_or_default());
            write!(f, "\n\n{}", wrap(&heading, WIDTH).join("\n"))?;
            for one in members {
                let index = one.index.map_or_else(|| "-".to_owned(), |index| index.to_string());
                write!(f, "\n  {}  {index:>8}", one.public_key)?;
            }
        }
        match next {
            Some(next) => write!(f, "\n\nmore: --after {next}"),
            None => Ok(()),
        }
    }
}
