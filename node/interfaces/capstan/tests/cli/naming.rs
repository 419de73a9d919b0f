//! The commands that ask a node take validators as the staking commands do.

use alloy_primitives::Address;
use api::{NodeView, Status, Validator, ViewError};
use journal::DutyRecord;
use serde_json::{Value, json};
use types::{PublicKeyBytes, Slot};

use crate::duty::record;
use crate::rewards::serve;
use crate::support::Place;

/// More than one request names, and more than one page lists.
const MANY: u16 = 1_200;

/// That of [`record`] for small indices.
fn key(index: u16) -> PublicKeyBytes {
    let [high, low] = index.to_be_bytes();
    let mut key = [low; 48];
    key[47] ^= high;
    PublicKeyBytes(key)
}

/// Validator 7 has a cluster of its own.
struct Node;

impl NodeView for Node {
    async fn status(&self) -> Status {
        Status { slot: 70, ..Status::default() }
    }

    fn validators(&self) -> Vec<Validator> {
        let validator = |index| Validator {
            public_key: key(index).to_string(),
            index: Some(index.into()),
            owner: Some(Address::repeat_byte(1).to_string()),
            operators: vec![1, 2, 3, if index == 7 { 5 } else { 4 }],
            ..Validator::default()
        };
        (0..MANY).map(validator).collect()
    }

    fn duties(&self, slot: Slot) -> Result<Vec<DutyRecord>, ViewError> {
        Ok(vec![record(slot, 6), record(slot, 7)])
    }
}

#[test]
fn a_running_node_is_asked_by_key_index_file_or_cluster() {
    let place = Place::new();
    let (_runtime, url) = serve(Node);
    let run = |words: &str| place.run(&Vec::from_iter(format!("{words} --api-url {url} --json").split(' ')));
    let ask = |words: &str| serde_json::from_str::<Value>(&run(words).stdout).unwrap();
    place.write("seven", &format!("name,pubkey\r\nours,{}\r\n", key(7)), 0o600);
    let owned = format!("--cluster {}:1-2-3-5", Address::repeat_byte(1));
    let by_key = format!("--validator {}", key(7));
    for names in ["--validator 7", &by_key, "--validator-file seven", "--cluster 1,2,3,5", &owned] {
        let listed = ask(&format!("validators {names}"));
        assert_eq!([&listed["total"], &listed["validators"][0]["index"]], [1, 7], "{names}");
        for command in ["duty 40", "duties --from-slot 40 --to-slot 40"] {
            let duties = ask(&format!("{command} {names}"))["duties"].take();
            assert_eq!(
                (duties.as_array().unwrap().len(), &duties[0]["validator_index"]),
                (1, &json!(7)),
                "{names}"
            );
        }
    }
    assert_eq!(ask("duty 40 --cluster 1,2,3,4")["duties"][0]["validator_index"], 6);
    assert_eq!(run("duty 40 --cluster 2,3,4,5").code, 2);

    place.write("all", &json!(Vec::from_iter((0..MANY).map(key))).to_string(), 0o600);
    let first = ask("validators --validator-file all --validator 7 --limit 1000");
    let rest = ask(&format!(
        "validators --validator-file all --limit 1000 --after {}",
        first["next"].as_str().unwrap()
    ));
    assert_eq!((&first["total"], rest["validators"].as_array().unwrap().len()), (&json!(MANY), 200));
    assert!(rest["next"].is_null());
}
