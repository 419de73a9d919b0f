//! `capstan validators`: how each validator of this operator stands, and why.

use std::fmt;

use api::VALIDATOR_STATES;
use clap::Args;
use clap::builder::PossibleValuesParser;
use common::words::{listed, plural};

use crate::ledger::source::{PlaceArgs, Source};
use crate::output::Output;

/// `capstan validators`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Asks the running node. The states:
  ready            it has duties here
  share_unusable   this operator's share of it cannot sign; the cause says which check failed
  liquidated       its cluster is liquidated
  not_yet_active   the beacon chain has not activated it, or no beacon node has told about it
  exiting          it leaves the beacon chain, has left it, or was slashed
  removed          it was assigned to this operator until lately

Examples:
  capstan validators
  capstan validators --state share_unusable --config capstan.toml
  capstan validators --validator 412345 --json

Exit codes:
  0 told   1 no node answers   2 command line or configuration
  3 a node that does not answer holds the data folder")]
pub struct ValidatorsArgs {
    /// Only those in this state
    #[arg(long, value_name = "STATE", value_parser = PossibleValuesParser::new(VALIDATOR_STATES))]
    pub state: Option<String>,
    /// Only this one, by number or public key
    #[arg(long, value_name = "INDEX|0xKEY")]
    pub validator: Option<String>,
    /// Only those of this owner
    #[arg(long, value_name = "0xADDRESS")]
    pub owner: Option<String>,
    /// Only those whose committee has all of these operators
    #[arg(long, value_name = "1,2,..")]
    pub operators: Option<String>,
    /// Only those with a greater key than this one: the `next` of the page before
    #[arg(long, value_name = "0xKEY")]
    pub after: Option<String>,
    /// How many are listed at most, up to 1000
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
    let source = Source::open(&args.place, out).await?;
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
        for one in validators {
            let index = one.index.map_or_else(|| "-".to_owned(), |index| index.to_string());
            write!(f, "\n{}  {index:>8}  {:<14}  {}", one.public_key, one.state, one.because)?;
            if let Some(owner) = &one.owner {
                write!(f, " (owner {owner}, operators {})", listed(&one.operators))?;
            }
        }
        match next {
            Some(next) => write!(f, "\nmore: --after {next}"),
            None => Ok(()),
        }
    }
}
