use crypto::bls::SecretKey;
use serde_json::{Value, json};

use super::*;

const ETHER: u64 = 1_000_000_000;
const HOODI: ForkVersion = ForkVersion([0x10, 0, 9, 0x10]);
const LOCAL: ForkVersion = ForkVersion([0, 0, 0, 1]);
const HEX: [&str; 6] = [
    "pubkey",
    "withdrawal_credentials",
    "signature",
    "deposit_message_root",
    "deposit_data_root",
    "fork_version",
];

fn credentials() -> Root {
    Terms::credentials(Address::repeat_byte(0xab), true)
}

fn secret() -> SecretKey {
    SecretKey::from_be_bytes(&[7; 32]).unwrap()
}

/// The form of the launchpad, which the deposit tools, Wagyu, Lighthouse and ssv-dkg write.
fn launchpad(credentials: Root, gwei: u64, fork: ForkVersion) -> Value {
    let (terms, key) = (terms(credentials, gwei, fork), secret().public_key().to_bytes());
    json!(terms.deposit(key, bls::sign(&secret(), terms.deposit_signing_root(key)), "hoodi"))
}

/// A deposit with these fields set, and without those that are null.
fn changed(deposit: &Value, changes: &Value) -> Value {
    let mut fields = deposit.as_object().unwrap().clone();
    fields.extend(changes.as_object().unwrap().clone());
    fields.retain(|_, value| !value.is_null());
    Value::Object(fields)
}

fn with_hex(deposit: &Value, change: impl Fn(&str) -> String) -> Value {
    let changes = HEX.map(|name| (name.to_owned(), json!(change(deposit[name].as_str().unwrap()))));
    changed(deposit, &Value::Object(changes.into_iter().collect()))
}

fn verdict(deposit: &Value, fork: ForkVersion) -> Result<(), String> {
    parse(&json!([deposit]).to_string()).unwrap()[0].verify(fork)
}

#[test]
fn the_forms_of_all_tools_are_read_alike() {
    let plain = launchpad(credentials(), 32 * ETHER, HOODI);
    let labels =
        json!({ "network_name": null, "deposit_cli_version": null, "account": "Keys/1", "version": 3 });
    let ethdo = changed(&with_hex(&plain, |hex| format!("0x{hex}")), &labels);
    let early =
        json!({ "amount": null, "value": 32 * ETHER, "fork_version": null, "deposit_message_root": null });
    let early = changed(&ethdo, &early);
    for form in [
        changed(&plain, &json!({ "network_name": null, "eth2_network_name": "hoodi" })),
        changed(&plain, &json!({ "network_name": "unknown", "amount": "32000000000" })),
        changed(&plain, &json!({ "deposit_message_root": "", "deposit_data_root": null })),
        changed(&early, &json!({ "value": "32000000000" })),
        with_hex(&plain, |hex| format!("0X{}", hex.to_uppercase())),
        plain,
        ethdo,
        early,
    ] {
        for text in [json!([form]).to_string(), format!("\n{form:#}")] {
            let [entry] = &parse(&text).unwrap()[..] else { panic!("{text}") };
            let expected = (secret().public_key().to_bytes(), credentials(), 32 * ETHER, Ok(()));
            assert_eq!((entry.key, entry.credentials, entry.gwei, entry.verify(HOODI)), expected, "{text}");
        }
    }
}

#[test]
fn any_amount_from_one_ether_and_any_credentials_verify() {
    for (credentials, gwei) in
        [(credentials(), ETHER), (credentials(), 4000 * ETHER), (Root::ZERO, ETHER + 1)]
    {
        assert_eq!(verdict(&launchpad(credentials, gwei, HOODI), HOODI), Ok(()));
    }
    assert!(
        verdict(&launchpad(credentials(), ETHER - 1, HOODI), HOODI)
            .unwrap_err()
            .contains("minimum deposit of 1 ETH")
    );
}

#[test]
fn a_deposit_that_is_wrong_says_in_what() {
    let (good, local) = (launchpad(credentials(), ETHER, HOODI), launchpad(credentials(), ETHER, LOCAL));
    let mainnet = launchpad(credentials(), ETHER, ForkVersion([0; 4]));
    let bare = json!({ "fork_version": null, "deposit_message_root": null, "deposit_data_root": null });
    let other = "ff".repeat(32);
    for (deposit, why) in [
        (changed(&mainnet, &bare), "another chain (fork version 0x00000000): the stake would be lost"),
        (
            changed(&local, &json!({ "fork_version": good["fork_version"] })),
            "the deposit signature is invalid",
        ),
        (changed(&local, &bare), "the deposit signature is invalid"),
        (local, "another chain (fork version 0x00000001)"),
        (changed(&good, &json!({ "fork_version": "00000001" })), "fork_version does not match"),
        (changed(&good, &json!({ "deposit_message_root": other })), "deposit_message_root does not match"),
        (changed(&good, &json!({ "deposit_data_root": other })), "deposit_data_root does not match"),
        (changed(&good, &json!({ "deposit_data_root": "ff" })), "deposit_data_root is not valid hex"),
        (
            changed(&good, &json!({ "withdrawal_credentials": "01" })),
            "withdrawal_credentials is not valid hex",
        ),
        (changed(&good, &json!({ "signature": "" })), "signature is not valid hex"),
        (changed(&good, &json!({ "signature": "00".repeat(96) })), "the deposit signature is invalid"),
        (
            changed(&changed(&good, &bare), &json!({ "amount": 2 * ETHER })),
            "the deposit signature is invalid",
        ),
        (
            changed(&changed(&good, &bare), &json!({ "withdrawal_credentials": other })),
            "the deposit signature is invalid",
        ),
    ] {
        let said = verdict(&deposit, HOODI).unwrap_err();
        assert!(said.contains(why), "{why}: {said}");
    }
}

/// The pairing of these two holds for every message.
#[test]
fn the_point_at_infinity_signs_nothing() {
    let (mut key, mut signature) = (PublicKeyBytes([0; 48]), SignatureBytes([0; 96]));
    (key.0[0], signature.0[0]) = (0xc0, 0xc0);
    assert!(!is_signed(&key, credentials(), ETHER, &signature, HOODI));
}

#[test]
fn a_file_that_is_none_is_refused_with_cause_and_remedy() {
    let dir = tempfile::tempdir().unwrap();
    let files = [dir.path().join("first.json"), dir.path().join("second.json")];
    let good = launchpad(credentials(), ETHER, HOODI);
    let list = |changes| json!([good, changed(&good, &changes)]).to_string();
    std::fs::write(&files[0], list(json!({}))).unwrap();
    assert!(matches!(read(&files), Err(Error::File(FileError::Io { .. }))));
    for (text, cause, remedy) in [
        (format!("```json\n[{good}]\n```"), "not valid JSON", "copy the file again"),
        (format!("// secret\n[{good}]"), "at line 1 column 1", "give another file"),
        (format!("[{good}"), "is truncated", "copy the file again"),
        (
            r#"[{"voting_keystore_password": "secret"}]"#.to_owned(),
            "missing field `pubkey`",
            "give another file",
        ),
        (r#"["secret"]"#.to_owned(), "expected a deposit", "give another file"),
        (r#"["0x2289511800"]"#.to_owned(), "calldata", "without --raw"),
        (list(json!({ "value": 1 })), "duplicate field `amount`", "give another file"),
        (list(json!({ "pubkey": "secret" })), "deposit 2, the pubkey", "regenerate the file"),
        (list(json!({ "amount": "32 Ether" })), "deposit 2, the amount", "regenerate the file"),
        (list(json!({ "amount": -1 })), "deposit 2, the amount", "regenerate the file"),
    ] {
        std::fs::write(&files[1], &text).unwrap();
        let Err(Error::Argument(why)) = read(&files) else { panic!("{text}") };
        assert!(why.contains("second.json is not a deposit_data file"), "{why}");
        assert!(why.contains(cause) && why.contains(remedy) && !why.contains("secret"), "{why}");
    }
    std::fs::write(&files[1], good.to_string()).unwrap();
    assert_eq!(read(&files).unwrap().len(), 3);
}
