//! `capstan account`: calls that concern an owner's account as a whole.

use alloy_primitives::Address;
use clap::Subcommand;
use common::address;
use contracts_abi::call::validator;
use contracts_abi::token;
use staking::chain::{Action, Amount, Asset, Caller};

use super::staking_help as help;
use crate::chain::amounts::payment;
use crate::chain::args::{CallArgs, call_and_print};
use crate::exit::usage;
use crate::output::Output;

/// `capstan account ...`
#[derive(Debug, Subcommand)]
pub enum AccountCommand {
    /// Set the fee recipient for all of the account's validators
    #[command(after_long_help = help::FEE_RECIPIENT)]
    FeeRecipient {
        /// The address that receives block fees and MEV rewards
        #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
        recipient: Address,
        /// Contract call options.
        #[command(flatten)]
        call: CallArgs,
    },
    /// Approve the registry contract to spend the account's SSV tokens
    #[command(after_long_help = help::APPROVE)]
    Approve {
        /// The allowance, such as 300ssv; 0 revokes the approval
        #[arg(long, value_name = "AMOUNT", value_parser = payment)]
        amount: Amount,
        /// Contract call options.
        #[command(flatten)]
        call: CallArgs,
    },
}

/// Runs the command.
///
/// # Errors
/// Wrong network, contract or signer; the transaction does not get into a block.
pub async fn run(command: &AccountCommand, out: Output) -> anyhow::Result<()> {
    let (AccountCommand::FeeRecipient { call, .. } | AccountCommand::Approve { call, .. }) = command;
    let registry = call.chain.registry(out).await?;
    let action = match command {
        AccountCommand::FeeRecipient { recipient, .. } if recipient.is_zero() => {
            return Err(usage(
                "the fee recipient is the zero address, so rewards would be lost: use another --recipient",
            ));
        }
        AccountCommand::FeeRecipient { recipient, .. } => Action::new(
            format!("set the fee recipient to {recipient}"),
            validator::set_fee_recipient(*recipient),
        ),
        AccountCommand::Approve { amount, .. } => {
            let amount = amount.of(Asset::Ssv)?;
            let action = Action::new(
                format!("approve {amount} for the registry"),
                token::approve(registry.address, amount.units),
            );
            Action { to: Some(registry.token().await?), ..action }
        }
    };
    call_and_print(
        Caller::open(&registry, call.send.signing(&call.chain, out)?, None).await?,
        action,
        None,
        out,
    )
    .await
}
