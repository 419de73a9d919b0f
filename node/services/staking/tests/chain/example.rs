//! The example against anvil with the local registry. `CAPSTAN_EXAMPLE` names a program to run in its place,
//! such as a copy that was built outside this repository.

#[expect(dead_code, reason = "its `main` is not called")]
#[path = "../../examples/register.rs"]
mod register;

use std::path::Path;

use crypto::keystore::{Kdf, ValidatorKeystore};
use staking::{Error, Password, Selected, Signing, Staking, Wallet};
use test_support::anvil::{KEYS, network_file};
use test_support::beacon_chain::{BeaconChain, Config};

use crate::world::{World, secret};

#[tokio::test(flavor = "multi_thread")]
async fn the_example_splits_registers_and_checks_validators() {
    let (world, dir) = (World::with_operators(4).await, tempfile::tempdir().unwrap());
    let write = |name: &str, text: &str| {
        let path = dir.path().join(name);
        common::files::write_new_secret(&path, text.as_bytes()).unwrap();
        path.display().to_string()
    };
    let (network, account) = (write("network.toml", &network_file(31337, 12)), write("account", KEYS[0]));
    let (rules, signer) =
        (staking::network(&network).unwrap(), || staking::read_account_key(Path::new(&account)).unwrap());
    let beacon = BeaconChain::start(Config::new(31337, 12)).await;
    let mut arguments = vec![
        world.url.clone(),
        beacon.url().to_owned(),
        network,
        account.clone(),
        "1,2,3,4".to_owned(),
        write("password", "for tests"),
    ];
    for number in [1, 2] {
        let password = Password::new("for tests").unwrap();
        let keystore =
            ValidatorKeystore::encrypt(&secret(number), &password, Kdf::Pbkdf2, "", &mut rand::rng());
        arguments.push(write(&format!("keystore-{number}"), &keystore.unwrap().to_json().unwrap()));
    }

    let report = match std::env::var_os("CAPSTAN_EXAMPLE") {
        Some(program) => {
            String::from_utf8(std::process::Command::new(program).args(&arguments).output().unwrap().stdout)
                .unwrap()
        }
        // Spawned, so that the library's futures stay `Send`.
        None => tokio::spawn(register::run(arguments.clone())).await.unwrap().unwrap().to_string(),
    };
    for check in ["registered", "funded", "shares"] {
        assert!(
            report.lines().any(|line| line.split_whitespace().take(3).eq(["yes", check, "2"])),
            "{report}"
        );
    }
    assert!(report.contains("ready: unknown (0 yes, 2 unknown, 0 no)"), "no operator runs: {report}");

    let again = register::run(arguments).await.unwrap_err();
    assert!(matches!(again.downcast_ref(), Some(Error::AlreadyRegistered { .. })), "{again}");
    let (staking, signing) =
        (Staking::connect(&world.url, &rules).await.unwrap(), Signing::new(Wallet::Key(signer())));
    let staking = staking.with_beacon_node(beacon.url()).await.unwrap();
    let first = [Selected { key: secret(1).public_key().to_bytes(), owner: None, item: None }];
    let removed = tokio::spawn(async move { staking.remove(&first, signing).await }).await.unwrap().unwrap();
    assert_eq!(removed.validators, [secret(1).public_key().to_bytes()]);
}

/// Pools run these in tasks of their own. It is the compiler that checks this.
#[expect(dead_code, reason = "it is never called")]
fn the_work_can_be_spawned(
    staking: &staking::Staking,
    shares: &staking::Keyshares,
    signing: &staking::Signing,
) -> impl Send {
    let funding = staking::Funding::Nothing;
    async move {
        let (how, named) = (staking::Move::new(funding), staking::Selected::all(shares));
        drop(staking.register(shares, how.register, signing.clone()).await);
        drop(staking.check(&named, &staking::Check::default()).await);
        drop(staking.move_to(shares, how, signing.clone()).await);
        drop(staking.move_out(&named, how, signing.clone()).await);
        drop(staking.top_up(&[], staking::TopUp::new(funding), signing.clone()).await);
        drop(
            staking
                .request(staking::Request::Exit, &[], staking::RequestLimits::default(), signing.clone())
                .await,
        );
    }
}
