//! Ceremonies with operators that behave as those of `ssv-dkg` do: of one version, for whole deposits, and
//! impatient.

use super::*;
use crate::exit::Exit;

const INIT: &str = "init --operators 1,2,3,4 --first-nonce 0";

impl World {
    pub(super) async fn ping(&self, words: &str) -> anyhow::Result<()> {
        self.command(&format!(
            "ping --operators-file {} --insecure {words}",
            self.path("operators.json").display()
        ))
        .await
    }

    /// The arguments by which the owner asks about the one validator of this ceremony.
    pub(super) fn owned(&self, ceremony: &Path) -> String {
        let proofs = dirs(ceremony).remove(0).join("proofs.json");
        format!("--proofs {} --signer-key-file {}", proofs.display(), self.path("owner.key").display())
    }

    pub(super) async fn failure(&self, words: &str) -> String {
        let error = self.run(words, OWNER, "none").await.unwrap_err();
        assert!(Exit::of(&error) == Exit::Failed && !self.path("none").exists(), "{error}");
        error.to_string()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deposit_is_signed_in_two_steps_unless_an_operator_cannot() {
    let world = World::new().await;
    let small = format!("{INIT} --amount 1000000000");
    let unasked = world.run(&small, OWNER, "none").await.unwrap_err();
    assert!(Exit::of(&unasked) == Exit::Usage && unasked.to_string().contains("--partial"), "{unasked}");
    let first = world.run(&format!("{small} --partial"), OWNER, "first").await.unwrap().unwrap();
    let rest = format!(
        "resign --operators 1,2,3,4 --first-nonce 0 --amount 31000000000 --partial {}",
        world.owned(&first)
    );
    let second = world.run(&rest, OWNER, "second").await.unwrap().unwrap();
    let [first, second] = [first, second].map(|dir| made(&dirs(&dir)[0]).deposit);
    assert_eq!((first.amount, second.amount), (1_000_000_000, 31_000_000_000));
    assert_eq!((first.pubkey, first.withdrawal_credentials), (second.pubkey, second.withdrawal_credentials));
    assert_eq!(world.kept(1), 2);

    let world = World::with("server", Some((3, Conduct::SsvDkg(VERSION)))).await;
    let error = world.failure(&format!("{small} --partial")).await;
    assert!(
        error.starts_with("operator 3 refused") && error.contains("do not sign deposits below 32"),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_operator_is_asked_in_its_version_and_ping_agrees_with_the_ceremony() {
    let world = World::with("server", Some((3, Conduct::SsvDkg("v4.0.0")))).await;
    world.ping("").await.unwrap();
    let owned = world.owned(&world.run(INIT, OWNER, "first").await.unwrap().unwrap());
    for (words, out) in [("resign", "again"), ("reshare --new-operators 2,3,4,5", "others")] {
        let words = format!("{words} --operators 1,2,3,4 --first-nonce 1 {owned}");
        world.run(&words, OWNER, out).await.unwrap().unwrap();
    }

    let world = World::with("server", Some((3, Conduct::SsvDkg("v4.1.0")))).await;
    assert_eq!(world.ping("").await.unwrap_err().to_string(), "1 operator is not ready for a ceremony");
    world.ping("--operators 3 --protocol-version v4.1.0").await.unwrap();
    let error = world.failure(INIT).await;
    assert!(error.contains("local v4.1.0") && error.contains("--protocol-version"), "{error}");
    assert!(error.contains("dkg.protocol_version"), "{error}");

    let world = World::with("server", Some((5, Conduct::Secretive("v4.1.0")))).await;
    let error = world
        .failure(&format!("reshare --new-operators 2,3,4,5 --operators 1,2,3,4 --first-nonce 1 {owned}"))
        .await;
    assert!(error.contains("operator 5 uses protocol version v4.1.0, expected v4.0.0-hoodi.0"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_version_that_all_report_is_taken_unless_one_is_given() {
    let world = World::of("server", |_| Some(Conduct::SsvDkg("v4.2.0"))).await;
    world.ping("").await.unwrap();
    world.run(INIT, OWNER, "first").await.unwrap().unwrap();
    assert!(world.ping("--protocol-version v4.0.0").await.is_err());
    let error = world.failure(&format!("{INIT} --protocol-version v4.0.0")).await;
    assert!(error.contains("remote v4.0.0 local v4.2.0"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_that_tells_its_version_only_by_refusing_is_asked_again() {
    let world = World::with("server", Some((3, Conduct::Unpingable("v4.0.0")))).await;
    world.run(INIT, OWNER, "first").await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_that_is_away_for_a_moment_spoils_nothing() {
    let world = World::with("server", Some((2, Conduct::Away("/dkg", 1)))).await;
    let dir = world.run(&format!("{INIT} --validators 2"), OWNER, "first").await.unwrap().unwrap();
    assert_eq!((dirs(&dir).len(), world.kept(2)), (2, 2));
    let error = World::with("server", Some((2, Conduct::Away("/init", 3)))).await.failure(INIT).await;
    assert_eq!(error, "operator 2 did not respond: HTTP 502 Bad Gateway");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_that_is_gone_at_the_end_is_not_waited_for_with_each_validator() {
    let world = World::with("server", Some((2, Conduct::Away("/results", 1)))).await;
    world.run(&format!("{INIT} --validators 2 --at-once 1"), OWNER, "first").await.unwrap().unwrap();
    assert_eq!((world.kept(1), world.kept(2)), (2, 0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_result_is_waited_for_longer_than_other_answers() {
    let world = World::with("server", Some((2, Conduct::Lingers))).await;
    world.run(INIT, OWNER, "first").await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operators_deal_in_few_ceremonies_at_once() {
    let world = World::with("server", Some((2, Conduct::Small))).await;
    let dir = world.run(&format!("{INIT} --validators 8"), OWNER, "first").await.unwrap().unwrap();
    assert_eq!(dirs(&dir).len(), 8);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_that_cannot_be_used_spoils_no_other() {
    let world = World::new().await;
    let file = world.path("operators.json");
    let mut listed: Vec<serde_json::Value> = read(&file);
    listed[4]["ip"] = json!(null);
    listed[5]["ip"] = json!(world.addresses[&6].replace("https", "http"));
    listed[6]["public_key"] = json!("");
    listed.push(listed[0].clone());
    fs::write(&file, serde_json::to_string(&listed).unwrap()).unwrap();
    let unready = world.ping("").await.unwrap_err();
    assert_eq!(unready.to_string(), "3 operators are not ready for a ceremony");
    assert!(Exit::of(&unready) == Exit::Usage);
    world.run(INIT, OWNER, "first").await.unwrap().unwrap();
    let error = world.run("init --operators 1,2,3,5 --first-nonce 0", OWNER, "none").await.unwrap_err();
    assert!(error.to_string().starts_with("operator 5: \"ip\" is missing"), "{error}");
    fs::write(&file, "[]").unwrap();
    assert!(world.ping("").await.unwrap_err().to_string().starts_with("no operators found in"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ceremony_that_fails_is_tried_three_times() {
    let world = World::with("server", Some((2, Conduct::Fails(2)))).await;
    let dir = world.run(INIT, OWNER, "first").await.unwrap().unwrap();
    assert_eq!((made(&dirs(&dir)[0]).shares.data.owner_nonce, world.kept(1)), (0, 1));
    let error = World::with("server", Some((2, Conduct::Fails(3)))).await.failure(INIT).await;
    assert!(
        error.starts_with("operator 2 reported a ceremony failure") && error.contains("--at-once"),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ceremonies_can_be_held_one_by_one() {
    let world = World::with("server", Some((2, Conduct::OneAtATime))).await;
    let dir =
        world.run(&format!("{INIT} --validators 3 --at-once 1"), OWNER, "first").await.unwrap().unwrap();
    assert_eq!(dirs(&dir).len(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_deals_are_not_called_bad() {
    let error = World::with("server", Some((2, Conduct::Overloaded))).await.failure(INIT).await;
    assert!(error.contains("operator 2 took ") && error.contains("too slow: "), "{error}");
    assert!(!error.contains("sent bad deals") && error.contains("--at-once"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_is_taken_in_any_layout_of_its_text() {
    let world = World::new().await;
    let file = world.path("operators.json");
    let key = OperatorPrivateKey::from_pem(&KEYS[0]).unwrap().public_key().clone();
    // Base64 of 459 bytes has no padding: its last four letters are the last two dashes and the line end.
    let (whole, listed) = (key.to_base64(), fs::read_to_string(&file).unwrap());
    let without_line_end = format!("{}LS0=", whole.strip_suffix("LS0K").unwrap());
    fs::write(&file, listed.replace(&whole, &without_line_end)).unwrap();
    let dir = world.run(INIT, OWNER, "first").await.unwrap().unwrap();
    assert_eq!(made(&dirs(&dir)[0]).shares.data.operators[0].operator_key, whole);
}
