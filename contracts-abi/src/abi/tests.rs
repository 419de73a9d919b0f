//! The compiler does not hold a call to its signature, so this does.

use std::collections::BTreeMap;

use alloy_primitives::hex;
use ethers_core::abi::{Function, StateMutability};

use super::*;
use crate::call::validator::Assignment;
use crate::call::{cluster, operator, validator};
use crate::view::accounting::{self, Books};
use crate::{Call, Cluster, ClusterRef, Generation, operator_key, token, view, whitelist};

const OWNER: Address = Address::repeat_byte(1);
const OTHER: Address = Address::repeat_byte(2);
const ID: u64 = 3;
const AMOUNT: U256 = U256::from_limbs([4, 0, 0, 0]);

/// What [`calls`] passes for a parameter. The values differ, so that two arguments in the wrong order show.
fn argument(function: &str, parameter: &str) -> Token {
    let number = |n: u64| Token::Uint(n.into());
    let (key, shares) = (Token::Bytes(vec![7; 48]), Token::Bytes(vec![8; 100]));
    let other = Token::Address([2; 20].into());
    match parameter {
        "owner" | "clusterOwner" => Token::Address([1; 20].into()),
        "account" | "spender" | "feeRecipientAddress" | "whitelistingContract" => other,
        "whitelistAddresses" => Token::Array(vec![other]),
        "operatorId" => number(3),
        "amount" | "tokenAmount" | "fee" => number(4),
        "operatorIds" => Token::Array(vec![number(5), number(6)]),
        "publicKey" if function == "registerOperator" => Token::Bytes(operator_key::wrap("text")),
        "publicKey" => key,
        "publicKeys" => Token::Array(vec![key]),
        "sharesData" if function == "bulkRegisterValidator" => Token::Array(vec![shares]),
        "sharesData" => shares,
        "cluster" => Token::Tuple(vec![number(9), number(10), number(11), Token::Bool(true), number(12)]),
        "blockNum" => number(13),
        "effectiveBalance" => number(14),
        "merkleProof" => Token::Array(vec![Token::FixedBytes(vec![15; 32])]),
        "setPrivate" => Token::Bool(true),
        _ => panic!("no value for {parameter} of {function}"),
    }
}

/// Every call and view of this crate, each with the name of the function that it must reach.
fn calls() -> Vec<(&'static str, Call)> {
    let (ids, key) = (|| vec![5, 6], || vec![7; 48]);
    let assignment = || Assignment { public_key: key(), shares: vec![8; 100] };
    let balance = U256::from(12);
    let cluster = Cluster { validator_count: 9, network_fee_index: 10, index: 11, active: true, balance };
    let at = || ClusterRef { operator_ids: ids(), cluster };
    let mut calls = vec![
        ("registerOperator", operator::register("text", AMOUNT, true)),
        ("removeOperator", operator::remove(ID)),
        ("declareOperatorFee", operator::declare_fee(ID, AMOUNT)),
        ("executeOperatorFee", operator::execute_fee(ID)),
        ("cancelDeclaredOperatorFee", operator::cancel_fee(ID)),
        ("reduceOperatorFee", operator::reduce_fee(ID, AMOUNT)),
        ("withdrawOperatorEarnings", operator::withdraw_earnings(ID, Some(AMOUNT))),
        ("withdrawAllOperatorEarnings", operator::withdraw_earnings(ID, None)),
        ("withdrawOperatorEarningsSSV", operator::withdraw_legacy_earnings(ID, Some(AMOUNT))),
        ("withdrawAllOperatorEarningsSSV", operator::withdraw_legacy_earnings(ID, None)),
        ("withdrawAllVersionOperatorEarnings", operator::withdraw_both_earnings(ID)),
        ("setOperatorsPrivateUnchecked", operator::set_privacy(ids(), true)),
        ("setOperatorsPublicUnchecked", operator::set_privacy(ids(), false)),
        ("setOperatorsWhitelists", operator::set_whitelists(ids(), &[OTHER])),
        ("removeOperatorsWhitelists", operator::remove_whitelists(ids(), &[OTHER])),
        ("setOperatorsWhitelistingContract", operator::set_whitelisting_contract(ids(), Some(OTHER))),
        ("removeOperatorsWhitelistingContract", operator::set_whitelisting_contract(ids(), None)),
        ("removeValidator", validator::remove(key(), at())),
        ("bulkRemoveValidator", validator::bulk_remove(vec![key()], at())),
        ("exitValidator", validator::exit(key(), ids())),
        ("bulkExitValidator", validator::bulk_exit(vec![key()], ids())),
        ("setFeeRecipientAddress", validator::set_fee_recipient(OTHER)),
        ("withdraw", cluster::withdraw(at(), AMOUNT)),
        ("liquidate", cluster::liquidate(OWNER, at())),
        ("liquidateSSV", cluster::liquidate_legacy(OWNER, at())),
        ("migrateClusterToETH", cluster::migrate(at(), AMOUNT)),
        ("updateClusterBalance", cluster::update_balance(OWNER, at(), 13, 14, &[B256::repeat_byte(15)])),
        ("approve", token::approve(OTHER, AMOUNT)),
    ];
    for generation in [Generation::V1, Generation::V2] {
        calls.extend([
            ("registerValidator", validator::register(generation, assignment(), at(), AMOUNT)),
            ("bulkRegisterValidator", validator::bulk_register(generation, vec![assignment()], at(), AMOUNT)),
            ("deposit", cluster::deposit(generation, OWNER, at(), AMOUNT)),
            ("reactivate", cluster::reactivate(generation, at(), AMOUNT)),
        ]);
    }
    let views = [
        ("getVersion", view::version_call()),
        ("getOperatorById", view::operator_call(ID)),
        ("getOperatorByIdSSV", view::legacy_operator_call(ID)),
        ("getValidator", view::validator_call(OWNER, &key())),
        ("getBalance", Books::Current.balance_call(OWNER, &at())),
        ("getBalanceSSV", Books::Legacy.balance_call(OWNER, &at())),
        ("getBurnRate", Books::Current.burn_rate_call(OWNER, &at())),
        ("getBurnRateSSV", Books::Legacy.burn_rate_call(OWNER, &at())),
        ("getLiquidationThresholdPeriod", Books::Current.threshold_period_call()),
        ("getLiquidationThresholdPeriodSSV", Books::Legacy.threshold_period_call()),
        ("getMinimumLiquidationCollateral", Books::Current.minimum_collateral_call()),
        ("getMinimumLiquidationCollateralSSV", Books::Legacy.minimum_collateral_call()),
        ("getOperatorEarnings", Books::Current.earnings_call(ID)),
        ("getOperatorEarningsSSV", Books::Legacy.earnings_call(ID)),
        ("getNetworkFee", accounting::network_fee_call()),
        ("getValidatorsPerOperatorLimit", accounting::validator_limit_call()),
        ("getClusterAssetType", accounting::asset_type_call(OWNER, ids())),
        ("getEffectiveBalance", accounting::effective_balance_call(OWNER, &at())),
        ("getOperatorDeclaredFee", accounting::declared_fee_call(ID)),
        ("getWhitelistedOperators", whitelist::admitting_call(ids(), OTHER)),
        ("allowance", token::allowance_call(OWNER, OTHER)),
        ("balanceOf", token::balance_call(OTHER)),
    ];
    calls.extend(views.map(|(name, calldata)| (name, Call::unpaid(calldata))));
    calls
}

#[test]
fn every_function_of_the_files_is_called_as_its_signature_says() {
    let functions = [&SHARED, &V1, &V2, &TOKEN].into_iter().flat_map(|file| file.0.functions());
    let mut uncalled: BTreeMap<_, &Function> =
        functions.map(|f| (hex::encode(f.short_signature()), f)).collect();
    for (name, call) in calls() {
        let function = uncalled.remove(&hex::encode(&call.calldata[..4])).expect(name);
        assert_eq!(function.name, name);
        let arguments: Vec<_> = function.inputs.iter().map(|input| argument(name, &input.name)).collect();
        let calldata = function.encode_input(&arguments).unwrap();
        let value = if function.state_mutability == StateMutability::Payable { AMOUNT } else { U256::ZERO };
        assert_eq!(call, Call { calldata, value }, "{name}");
    }
    assert!(uncalled.is_empty(), "add to `calls`: {uncalled:#?}");
}
