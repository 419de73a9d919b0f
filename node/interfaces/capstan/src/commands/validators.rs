//! `capstan validators`: the state of each of this operator's validators.

use std::collections::BTreeMap;
use std::fmt;

use clap::Args;
use clap::builder::PossibleValuesParser;
use common::table::{WIDTH, wrap};
use common::words::{listed, plural};
use types::status::ValidatorCondition;

use crate::exit::usage;
use crate::ledger::source::{PlaceArgs, Source};
use crate::output::Output;
use crate::selection::at_node::named_validators;
use crate::selection::{Named, NamingArgs};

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
  0 done   1 no node responds   2 command line or configuration
  3 the data directory is locked by an unresponsive node")]
pub struct ValidatorsArgs {
    /// Only validators in this state
    #[arg(long, value_name = "STATE", value_parser = PossibleValuesParser::new(ValidatorCondition::ALL.map(ValidatorCondition::name)))]
    pub state: Option<String>,
    /// Only these validators
    #[command(flatten)]
    pub validators: NamingArgs,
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
    let named = args.validators.read()?;
    let source = Source::answering(&args.place).await?;
    let mut filters = vec![("state", args.state.clone()), ("subclusters", args.operators.clone())];
    let mut owners = args.owner.clone();
    if let Named::Cluster(cluster) = &named {
        let [(_, owner), committee] = cluster.parameters();
        if owner.is_some() && owners.is_some() {
            return Err(usage("--cluster names its owner already: omit --owner"));
        }
        owners = owners.or(owner);
        filters.push(committee);
    }
    filters.push(("owners", owners));
    let found = match named {
        Named::List(names) => page(named_validators(&source, &names, &filters).await?, args),
        Named::Nothing | Named::Cluster(_) => {
            filters.extend([("after", args.after.clone()), ("limit", Some(args.limit.to_string()))]);
            source.validators(&filters).await?
        }
    };
    out.result(&found, Listed(&found))
}

/// The page that `args` ask for, of validators that may have taken several requests.
fn page(mut validators: Vec<api::Validator>, args: &ValidatorsArgs) -> api::Validators {
    let total = validators.len();
    let after = args.after.as_deref().unwrap_or_default().to_ascii_lowercase();
    validators.retain(|one| one.public_key > after);
    let has_more = validators.len() > args.limit;
    validators.truncate(args.limit);
    let next = validators.last().filter(|_| has_more).map(|last| last.public_key.clone());
    api::Validators { validators, total, next }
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
