//! The codes of errors that need no chain. Those of the staking commands are in `staking::errors`.

use serde_json::Value;

use crate::node;
use crate::run::place;
use crate::support::{Ended, Place, nowhere};

/// The command has failed with this code. Returns the error.
#[track_caller]
pub fn assert_error(ended: &Ended, code: &str, is_retryable: bool) -> Value {
    let printed: Value = ended.stdout.parse().unwrap_or_else(|_| panic!("no JSON: {}", ended.stderr));
    let error = &printed["error"];
    assert!(error["code"] == code && error["retryable"] == is_retryable, "not {code}: {printed:#}");
    assert_eq!(error["exit_code"], ended.code);
    error.clone()
}

fn run(place: &Place, words: &str) -> Ended {
    place.run(&words.split(' ').collect::<Vec<_>>())
}

#[test]
fn a_mistake_in_the_arguments_is_an_error_like_any_other() {
    let place = Place::new();
    for (words, named) in [
        ("--json", "command"),
        ("validator --json", "command"),
        ("--json operatr", "operatr"),
        ("status --colour --json", "--colour"),
        ("status --json --json", "--json"),
        ("status --json=true", "true"),
        ("duty soon --json", "soon"),
        ("history export --json", "--out"),
        ("cluster deposit --operators 1,2,3,4 --amount 1eth --days 3 --json", "--days"),
        ("validator register --keyshares absent.json --calldata --json", "absent.json"),
        ("rewards --csv --json", "--csv"),
    ] {
        let error = assert_error(&run(&place, words), "invalid_argument", false);
        let message = error["message"].as_str().unwrap();
        assert!(message.contains(named) && !message.contains('\n'), "{words}: {message}");
        assert_eq!(error["exit_code"], 2);
    }
}

#[test]
fn help_is_no_error_and_a_value_is_not_the_flag() {
    let place = Place::new();
    assert!(run(&place, "status --json --help").stdout.contains("Usage:"));
    for words in ["status --colour", "duty -- --json"] {
        let ended = place.command(&words.split(' ').collect::<Vec<_>>()).output().unwrap();
        assert_eq!((ended.status.code(), ended.stdout.len()), (Some(2), 0), "{words}");
    }
}

#[test]
fn a_misplaced_url_stays_hidden_in_json() {
    let ended = run(&Place::new(), "status https://me:hunter2@node.example --json");
    assert_error(&ended, "invalid_argument", false);
    assert!(!ended.stdout.contains("hunter2"), "{}", ended.stdout);
}

#[test]
fn a_node_that_is_down_is_told_from_one_that_refuses() {
    let place = place(nowhere());
    let status = |url: &str| run(&place, &format!("status --api-url {url} --json"));
    let down = assert_error(&status(nowhere()), "node_unreachable", true);
    assert!(down["message"].as_str().unwrap().contains("no response from the node"), "{down}");
    assert_error(&status(&node::start_refusing(502)), "node_unreachable", true);
    assert_error(&status(&node::start_refusing(429)), "busy", true);
    assert_error(&status(&node::start_refusing(401)), "unauthorized", false);
    assert_error(&status(&node::start_refusing(404)), "unexpected_answer", false);
    assert_error(&status(&node::start_secured()), "tls_failed", false);
    assert_error(&status(&node::start().replace("http:", "https:")), "tls_failed", false);
    for command in ["reload", "drain", "events subscribers", "validators"] {
        assert_error(
            &run(&place, &format!("{command} --config capstan.toml --json")),
            "node_unreachable",
            true,
        );
    }
}

#[test]
fn files_passwords_and_ports_have_their_codes() {
    let place = place(nowhere());
    place.write("wrong.pass", "another password", 0o600);
    let wrong = run(&place, "operator key show --key operator.json --password-file wrong.pass --json");
    let error = assert_error(&wrong, "wrong_password", false);
    assert!(error["message"].as_str().unwrap().contains("wrong password"), "{error}");

    place.write("mistyped.toml", "[beacon]\nurl = 1\n", 0o600);
    assert_error(&run(&place, "run --config mistyped.toml --json"), "invalid_configuration", false);

    assert_error(&run(&place, "checkpoint write --config capstan.toml --out new --json"), "not_synced", true);

    let taken = std::net::TcpListener::bind((place.address, 26000)).unwrap();
    assert_error(&run(&place, "run --config capstan.toml --json"), "address_in_use", true);
    drop(taken);
}

#[test]
fn a_client_that_is_down_at_the_setup_may_be_tried_again() {
    let init = |beacon: &str, execution: &str| {
        run(&Place::new(), &format!("init --beacon-url {beacon} --execution-url {execution} --json"))
    };
    assert_error(&init(&node::start(), nowhere()), "execution_client_unavailable", true);
}
