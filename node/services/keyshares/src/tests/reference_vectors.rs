//! Against the files that `ssv-keys` 1.2 and `ssv-dkg` 3.1 published.

use std::path::PathBuf;

use test_support::vectors;

use super::*;

/// A published example.
fn example(name: &str) -> PathBuf {
    vectors::find(&format!("keyshares/{name}"))
}

fn item(name: &str) -> Result<Item, serde_json::Error> {
    serde_json::from_str(&std::fs::read_to_string(example(name)).unwrap())
}

#[test]
fn files_of_the_existing_tools_are_read_and_pass() {
    for (name, validators) in [
        ("ssv-keys/multi-shares.json", 1),
        ("ssv-keys/old-shares.json", 1),
        ("ssv-dkg/ceremony-4/keyshares.json", 1),
        ("ssv-dkg/ceremony-13/keyshares.json", 1),
        ("ssv-dkg/ceremony-bulk-3/keyshares.json", 3),
        ("ssv-dkg/validator-invalid/keyshares--valid.json", 1),
    ] {
        let path = example(name);
        let file = Keyshares::read(&path).unwrap();
        assert_eq!(file.shares.len(), validators, "{name}");
        for item in &file.shares {
            item.verify().unwrap_or_else(|error| panic!("{name}: {error}"));
        }
    }
}

/// Same members, same order, same texts; the owner's address is written with its checksum.
#[test]
fn what_is_written_has_the_form_of_the_existing_tools() {
    let path = example("ssv-keys/multi-shares.json");
    let theirs = std::fs::read_to_string(&path).unwrap();
    let ours = serde_json::to_string(&Keyshares::read(&path).unwrap()).unwrap();
    let compact: String = theirs.split_whitespace().collect();
    assert!(compact.contains("0x81592c3de184a3e2c0dcb5a261bc107bfa91f494"));
    assert_eq!(ours, compact.replace("0x81592c3de184a3e2c0dcb5a261bc107bfa91f494", &OWNER.to_checksum(None)));
}

#[test]
fn bad_examples_are_refused_for_their_reason() {
    let path = example("ssv-keys/multi-shares-invalid-struct.json");
    assert!(matches!(Keyshares::read(&path), Err(FileError::Json { .. })));
    for name in ["ssv-keys/item-empty.json", "ssv-keys/item-with-wrong-operator-id.json"] {
        let item = item(name);
        assert!(item.is_err(), "{name}");
    }
    type Expected = fn(&VerifyError) -> bool;
    let items: [(&str, Expected); 2] = [
        ("ssv-keys/item-with-duplicated-operator-key.json", |e| {
            matches!(e, VerifyError::SameOperatorKey(..))
        }),
        ("ssv-keys/item-with-missed-operator-key.json", |e| matches!(e, VerifyError::OperatorKey(_))),
    ];
    for (name, expected) in items {
        let item = item(name);
        let error = item.unwrap().verify().unwrap_err();
        assert!(expected(&error), "{name}: {error}");
    }
    for (name, expected) in [
        ("ssv-dkg/validator-invalid/keyshares--duplicate-payload-operator.json", VerifyError::OtherOperators),
        ("ssv-dkg/validator-invalid/keyshares--duplicate-data-operator.json", VerifyError::NotAscending),
    ] {
        let path = example(name);
        assert_eq!(Keyshares::read(&path).unwrap().shares[0].verify(), Err(expected), "{name}");
    }
}
