//! `capstan dkg init`: new validator keys.

use clap::Args;
use keyshares::nonce;
use types::OperatorId;

use super::args::{Prepared, ReachArgs, TermsArgs, TrustArgs, prepare};
use crate::chain::args::committee;
use crate::output::Output;

/// `capstan dkg init`
#[derive(Debug, Args)]
pub struct InitArgs {
    /// Ids of 4, 7, 10 or 13 operators
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', required = true)]
    pub operators: Vec<OperatorId>,
    /// Number of validators; they use consecutive nonces
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=500))]
    pub validators: u16,
    /// The validators' parameters.
    #[command(flatten)]
    pub terms: TermsArgs,
    /// How to reach the operators.
    #[command(flatten)]
    pub reach: ReachArgs,
    /// Whether unverified keys may be used.
    #[command(flatten)]
    pub trust: TrustArgs,
}

/// Runs the command.
///
/// # Errors
/// Something is missing, or an operator did not do its part.
pub async fn run(args: &InitArgs, out: Output) -> anyhow::Result<()> {
    let ids = committee(&args.operators)?;
    let Prepared { operators, first, layout, network, .. } =
        prepare(&args.reach, &args.terms, &ids, &[], Some(&args.trust), out).await?;
    let committee = operators.committee(&ids)?;
    let terms = (0..u64::from(args.validators)).map(|more| {
        let nonce = nonce::later(first.nonce, more);
        ::dkg::terms::Terms { nonce, ..first }
    });
    let initiator = args.reach.initiator(&operators, &committee, layout, network, out).await?;
    let results = initiator.init(&committee, terms.collect()).await;
    super::finish(super::Kind::Init, &initiator, &args.terms.out, results, &first, out).await
}
