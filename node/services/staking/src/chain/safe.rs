//! Batch files for the Transaction Builder of a Safe multisig. One file becomes one Safe transaction.

use std::collections::BTreeMap;

use alloy_primitives::{Address, B256, hex, keccak256};
use contracts_abi::Call;
use serde_json::{Value, json};

/// Builds the batch file for these calls of `safe`.
pub fn batch(chain_id: u64, safe: Address, name: &str, calls: &[(Address, Call)], unix_millis: u64) -> Value {
    let transaction = |(to, call): &(Address, Call)| json!({ "to": to.to_string(), "value": call.value.to_string(), "data": hex::encode_prefixed(&call.calldata) });
    let mut file = json!({
        "version": "1.0",
        "chainId": chain_id.to_string(),
        "createdAt": unix_millis,
        "meta": { "name": name, "description": name, "createdFromSafeAddress": safe.to_string() },
        "transactions": calls.iter().map(transaction).collect::<Vec<_>>(),
    });
    file["meta"]["checksum"] = json!(checksum(file.clone()));
    file
}

/// Computes the checksum that the Transaction Builder checks. It omits the name, so that a batch can be
/// renamed.
fn checksum(mut file: Value) -> B256 {
    file["meta"]["name"] = Value::Null;
    keccak256(canonical(&file))
}

/// Checksum encoding: an object's sorted keys, then each value and a comma.
fn canonical(value: &Value) -> String {
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(canonical).collect::<Vec<_>>().join(",")),
        Value::Object(members) => {
            let sorted: BTreeMap<_, _> = members.iter().collect();
            let values: String = sorted.values().map(|value| canonical(value) + ",").collect();
            format!("{{{}{values}}}", json!(sorted.keys().collect::<Vec<_>>()))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use alloy_primitives::U256;

    use super::*;

    /// The expected value was computed by the Transaction Builder's own `addChecksum`.
    #[test]
    fn the_checksum_is_the_transaction_builders() {
        let call =
            |byte| (Address::repeat_byte(byte), Call { calldata: vec![byte, 2], value: U256::from(byte) });
        let file =
            batch(1, Address::repeat_byte(0x33), "two calls", &[call(0x11), call(0x22)], 1_700_000_000_000);
        assert_eq!(
            file["meta"]["checksum"],
            "0x79ce0ac0788c56df3283ceb2a92294892c3d0083a4fd1ca0731ce21958b884a7"
        );
    }
}
