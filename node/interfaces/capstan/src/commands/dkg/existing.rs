//! `capstan dkg resign` and `capstan dkg reshare`: ceremonies on the keys of an earlier one.

use std::fmt;
use std::path::{Path, PathBuf};

use ::dkg::envelope::{owner_hash, text_to_sign};
use ::dkg::initiator::{reshare_message, resign_message};
use ::dkg::proof::SignedProof;
use ::dkg::terms::{Agreement, Terms};
use alloy_primitives::{Address, Bytes};
use anyhow::{Context, bail};
use api_client::ErrorCode;
use clap::Args;
use common::{parse_errors, text};
use keyshares::nonce;
use schemars::JsonSchema;
use serde::Serialize;
use staking::chain::accounts::Accounts;
use staking::chain::signer_key;
use types::rules::ShareLayout;
use types::{Encode, OperatorId};

use super::args::{Prepared, ReachArgs, TermsArgs, TrustArgs, prepare};
use crate::chain::args::committee;
use crate::exit::{coded, usage};
use crate::output::Output;

/// Max bytes of a proofs file. A hundred validators with 13 operators take 2 MB.
const MAX_PROOFS: u64 = 64 * 1024 * 1024;
/// Max validators that one owner signature covers.
const MAX_VALIDATORS: usize = 100;

/// The owner's proofs and signature.
#[derive(Debug, Clone, Args)]
pub struct OwnedArgs {
    /// The proofs.json of the ceremony that generated the keys, for one or many validators
    #[arg(long, value_name = "FILE")]
    pub proofs: PathBuf,
    /// The owner's signature of the text that this command prints when run without a signature
    #[arg(long, value_name = "HEX", conflicts_with = "signer_key_file")]
    pub signature: Option<Bytes>,
    /// File with the owner's secret key, to sign with: 32 bytes in hex, mode 0600
    #[arg(long, value_name = "FILE")]
    pub signer_key_file: Option<PathBuf>,
}

/// Arguments shared by resign and reshare.
#[derive(Debug, Args)]
pub struct RequestArgs {
    /// Proofs, signature.
    #[command(flatten)]
    pub owned: OwnedArgs,
    /// The validators' parameters.
    #[command(flatten)]
    pub terms: TermsArgs,
    /// How to reach the operators.
    #[command(flatten)]
    pub reach: ReachArgs,
}

/// `capstan dkg resign`
#[derive(Debug, Args)]
pub struct ResignArgs {
    /// Ids of the operators that have the shares
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', required = true)]
    pub operators: Vec<OperatorId>,
    /// Shared arguments.
    #[command(flatten)]
    pub request: RequestArgs,
}

/// `capstan dkg reshare`
#[derive(Debug, Args)]
pub struct ReshareArgs {
    /// Ids of the operators that have the shares
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', required = true)]
    pub operators: Vec<OperatorId>,
    /// Ids of the 4, 7, 10 or 13 new operators
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', required = true)]
    pub new_operators: Vec<OperatorId>,
    /// Shared arguments.
    #[command(flatten)]
    pub request: RequestArgs,
    /// Whether unverified keys may be used.
    #[command(flatten)]
    pub trust: TrustArgs,
}

/// The text that the owner must sign first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct ToSign {
    #[schemars(with = "api_client::schema::Address")]
    owner: Address,
    text: String,
    first_nonce: u64,
}

impl fmt::Display for ToSign {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { owner, text, first_nonce } = self;
        write!(
            f,
            "{text}\n\
             No operator was contacted yet. Sign the text above as {owner}, as a message (personal_sign, or a Safe message), and run the same command \
             again with --first-nonce {first_nonce} and --signature, or with --signer-key-file"
        )
    }
}

/// Reads the proofs of one validator or of many.
fn read(path: &Path) -> anyhow::Result<Vec<Vec<SignedProof>>> {
    let text = text::read(path, MAX_PROOFS).with_context(|| format!("cannot read {}", path.display()))?;
    let all = SignedProof::of_validators(text.as_bytes()).map_err(|error| {
        let why = parse_errors::json(&error);
        usage(format!("{} is not a valid ceremony proofs.json: {why}", path.display()))
    })?;
    match all.len() {
        0 => Err(usage(format!("no proofs found in {}", path.display()))),
        count if count > MAX_VALIDATORS => Err(usage(format!(
            "too many validators ({count}) in {}: an owner can sign for at most {MAX_VALIDATORS} at once; use the \
             per-validator files, or split the file",
            path.display()
        ))),
        _ => Ok(all),
    }
}

/// Builds one message for each validator, with consecutive nonces.
fn build_messages<T>(
    proofs: Vec<Vec<SignedProof>>,
    first: &Terms,
    layout: ShareLayout,
    message: impl Fn(Vec<SignedProof>, Agreement) -> Result<T, ::dkg::initiator::RequestError>,
) -> anyhow::Result<Vec<T>> {
    (0..)
        .zip(proofs)
        .map(|(more, proofs)| {
            let terms = Terms { nonce: nonce::later(first.nonce, more), ..*first };
            message(proofs, Agreement { terms, layout }).map_err(|error| usage(error.to_string()))
        })
        .collect()
}

/// The owner's signature, or `None` after printing the text to sign.
async fn owner_signature<T: Encode>(
    owned: &OwnedArgs,
    execution_urls: Vec<String>,
    first: &Terms,
    messages: &[T],
    out: Output,
) -> anyhow::Result<Option<Vec<u8>>> {
    let (owner, text) = (first.owner, text_to_sign(messages));
    let signature = match (&owned.signature, &owned.signer_key_file) {
        (Some(signature), _) => signature.to_vec(),
        (None, Some(file)) => signer_key::read(file)?.sign_text(&text)?.to_vec(),
        (None, None) => {
            let to_sign = ToSign { owner, text, first_nonce: first.nonce };
            out.result(&to_sign, &to_sign)?;
            return Ok(None);
        }
    };
    if !execution_urls.is_empty() {
        let accounts = Accounts::new(execution_urls, None);
        if !accounts.signed(owner, owner_hash(messages), &signature).await? {
            bail!(coded(
                ErrorCode::WrongAccount,
                format!(
                    "{owner} did not sign this request: run the command without --signature, and sign the text that it prints"
                )
            ));
        }
    }
    Ok(Some(signature))
}

/// Runs `capstan dkg resign`.
///
/// # Errors
/// Something is missing, or an operator did not do its part.
pub async fn resign(args: &ResignArgs, out: Output) -> anyhow::Result<()> {
    let ids = committee(&args.operators)?;
    let RequestArgs { owned, terms, reach } = &args.request;
    let proofs = read(&owned.proofs)?;
    let Prepared { operators, first, layout, network, execution_urls } =
        prepare(reach, terms, &ids, &[], None, out).await?;
    let committee = operators.committee(&ids)?;
    let messages =
        build_messages(proofs, &first, layout, |proofs, agreed| resign_message(&committee, proofs, agreed))?;
    let Some(signature) = owner_signature(owned, execution_urls, &first, &messages, out).await? else {
        return Ok(());
    };
    let initiator = reach.initiator(&operators, &committee, layout, network, out).await?;
    let results = initiator.resign(&committee, messages, &signature).await;
    super::finish(super::Kind::Resign, &initiator, &terms.out, results, &first, out).await
}

/// Runs `capstan dkg reshare`.
///
/// # Errors
/// As [`resign`].
pub async fn reshare(args: &ReshareArgs, out: Output) -> anyhow::Result<()> {
    let (old, new) = (committee(&args.operators)?, committee(&args.new_operators)?);
    let RequestArgs { owned, terms, reach } = &args.request;
    let proofs = read(&owned.proofs)?;
    let leaving: Vec<_> = old.iter().copied().filter(|id| !new.contains(id)).collect();
    let Prepared { operators, first, layout, network, execution_urls } =
        prepare(reach, terms, &new, &leaving, Some(&args.trust), out).await?;
    let (old, new) = (operators.committee(&old)?, operators.committee(&new)?);
    let messages =
        build_messages(proofs, &first, layout, |proofs, agreed| reshare_message(&old, &new, proofs, agreed))?;
    let Some(signature) = owner_signature(owned, execution_urls, &first, &messages, out).await? else {
        return Ok(());
    };
    let initiator = reach.initiator(&operators, &new, layout, network, out).await?;
    let results = initiator.reshare(messages, &signature).await;
    super::finish(super::Kind::Reshare, &initiator, &terms.out, results, &first, out).await
}
