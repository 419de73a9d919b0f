//! What signs transactions: a key in this process, or a remote signer.

use std::path::Path;

use alloy_primitives::{Address, Bytes, U64, U128};
use anyhow::Context;
use common::files::read_secret;
use contracts_abi::{Fees, SignedTransaction, Signer, Transaction};
use crypto::keystore::decrypt_account_key;
use jsonrpsee::rpc_params;
use serde::Deserialize;
use serde_json::json;

use super::args::SendArgs;
use super::error::ChainError;
use super::rpc::Rpc;
use super::{eth, signer_key};
use crate::exit::usage;
use crate::keystores::unreadable;
use crate::output::Output;
use crate::password;

/// An account and the means to sign for it.
pub(super) enum Wallet {
    Local(Signer),
    Remote { rpc: Box<Rpc>, account: Address },
}

/// The answer of `eth_signTransaction`: the bytes alone, or in an object as geth sends them.
#[derive(Deserialize)]
#[serde(untagged)]
enum Signed {
    Bare(Bytes),
    Wrapped { raw: Bytes },
}

impl Wallet {
    /// The signer that the arguments name, if any. `account` chooses among those of a remote signer.
    pub async fn open(
        args: &SendArgs,
        account: Option<Address>,
        out: Output,
    ) -> anyhow::Result<Option<Self>> {
        if let Some(file) = &args.signer_key_file {
            return Ok(Some(Self::Local(signer_key::read(file)?)));
        }
        if let Some(file) = &args.signer_keystore {
            let signer = open_keystore(file, args.signer_password_file.as_deref(), out);
            return Ok(Some(Self::Local(
                signer.with_context(|| format!("signer keystore {}", file.display()))?,
            )));
        }
        let Some(url) = &args.signer_url else { return Ok(None) };
        let rpc = Box::new(Rpc::connect(url).await.map_err(of_the_signer)?);
        let held: Vec<Address> = rpc.ask("eth_accounts", rpc_params![]).await.map_err(of_the_signer)?;
        let account = match (account, held.as_slice()) {
            (Some(account), _) if held.contains(&account) => account,
            (Some(account), _) => return Err(usage(format!("the remote signer has no key of {account}"))),
            (None, [only]) => *only,
            (None, _) => {
                return Err(usage(format!(
                    "the remote signer has {} accounts: name one with --from",
                    held.len()
                )));
            }
        };
        Ok(Some(Self::Remote { rpc, account }))
    }

    pub fn address(&self) -> Address {
        match self {
            Self::Local(signer) => signer.address(),
            Self::Remote { account, .. } => *account,
        }
    }

    pub async fn sign(&self, transaction: &Transaction) -> Result<SignedTransaction, ChainError> {
        let (rpc, account) = match self {
            Self::Local(signer) => {
                return signer.sign(transaction).map_err(|error| ChainError::Signer(error.to_string()));
            }
            Self::Remote { rpc, account } => (rpc, *account),
        };
        let mut request = eth::request(account, transaction.to.unwrap_or_default(), &transaction.call);
        request["chainId"] = json!(U64::from(transaction.chain_id));
        request["nonce"] = json!(U64::from(transaction.nonce));
        request["gas"] = json!(U64::from(transaction.gas_limit));
        match transaction.fees {
            Fees::Legacy { gas_price_wei } => request["gasPrice"] = json!(U128::from(gas_price_wei)),
            Fees::Dynamic { max_fee_wei, max_priority_fee_wei } => {
                request["maxFeePerGas"] = json!(U128::from(max_fee_wei));
                request["maxPriorityFeePerGas"] = json!(U128::from(max_priority_fee_wei));
            }
        }
        let (Signed::Bare(raw) | Signed::Wrapped { raw }) =
            rpc.ask("eth_signTransaction", rpc_params![request]).await.map_err(of_the_signer)?;
        transaction.signed_by(account, &raw).ok_or_else(|| {
            ChainError::Signer(
                "it returned another transaction than it was given, which is not sent: check its chain id"
                    .to_owned(),
            )
        })
    }
}

fn open_keystore(file: &Path, password_file: Option<&Path>, out: Output) -> anyhow::Result<Signer> {
    let text = read_secret(file)?.text;
    let password = password::existing(password_file, "the signer keystore", "--signer-password-file", out)?;
    let key = decrypt_account_key(&text, &password).map_err(|error| unreadable(&text, error))?;
    Ok(Signer::from_key(&key)?)
}

/// The errors of a connection speak of an execution client; here the signer is meant.
#[expect(clippy::wildcard_enum_match_arm, reason = "a connection raises only these")]
fn of_the_signer(error: ChainError) -> ChainError {
    ChainError::Signer(match error {
        ChainError::Url { .. } => {
            "--signer-url must start with http://, https://, ws:// or wss://".to_owned()
        }
        ChainError::Unreachable { url, method, cause } => {
            format!("no usable answer from {url} to {method}: {cause}. Check --signer-url")
        }
        ChainError::NotServed { url, .. } => {
            format!("{url} serves no JSON-RPC, or denies access. Check --signer-url")
        }
        ChainError::Refused { method, code, message } => {
            format!("it refused {method}: {message} (code {code})")
        }
        other => other.to_string(),
    })
}
