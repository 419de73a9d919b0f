//! Nonces, clusters and deposits of registrations.

use alloy_primitives::U256;
use contracts_abi::topic;
use serde_json::json;
use staking::chain::Proof;
use staking::chain::history::History;
use staking::{
    BatchOutcome, Error, Funding, OperatorId, Outcome, Register, Risk, Selected, ShownCall, Signing, Wallet,
};
use test_support::anvil::CONTRACT;

use crate::world::{World, account, secret, signing, unwatched};

const FOUR: [u64; 4] = [1, 2, 3, 4];

#[tokio::test(flavor = "multi_thread")]
async fn nonces_go_on_after_removals_and_finished_work_is_passed_over() {
    let world = World::with_operators(4).await;
    let first = world.split(&[1]).await;
    world.register(&first).await;
    let again = world.register(&first).await;
    assert_eq!((again.already_registered, again.bulk.transactions.len()), (1, 0));

    let staking = world.staking().await;
    let named = [Selected { key: secret(1).public_key().to_bytes(), owner: None, item: None }];
    let remove = || staking.remove_live(&named, signing(1));
    assert!(matches!(remove().await.unwrap().outcome, Some(Outcome::Sent { .. })));
    let unknown = remove().await.unwrap_err().to_string();
    assert!(unknown.contains("is not registered by"), "{unknown}");

    let second = world.split(&[1, 2]).await;
    assert_eq!(second.shares.iter().map(|item| item.data.owner_nonce).collect::<Vec<_>>(), [1, 2]);
    world.register(&second).await;
    let registry = world.registry().await;
    let history = History::read(&registry, account(1), &[], Proof::Whole).await.unwrap();
    assert_eq!(history.next_nonce(), 3);
    assert_eq!(history.cluster(&FOUR.map(OperatorId)).cluster.validator_count, 2);
    assert_eq!(History::read(&registry, account(2), &[], Proof::Whole).await.unwrap().next_nonce(), 0);
}

/// Two clusters in turn, with a deposit: each transaction has the tuple that the one before left, and the
/// deposit goes into each cluster once.
#[tokio::test(flavor = "multi_thread")]
async fn clusters_may_alternate_in_one_file() {
    let world = World::with_operators(5).await;
    let other = [1, 2, 3, 5];
    let registry = world.registry().await;
    let mut items = Vec::new();
    for (number, ids) in [(1, FOUR), (2, FOUR), (3, other), (4, FOUR)] {
        let ids = ids.map(OperatorId);
        let found = History::read(&registry, account(1), &ids, Proof::Whole)
            .await
            .unwrap()
            .operators(&registry, &ids)
            .await
            .unwrap();
        let committee = keyshares::split::Committee {
            owner: account(1),
            operators: &found,
            layout: staking::ShareLayout::Plain,
        };
        items.push(committee.split(&secret(number), u64::from(number) - 1, &mut rand::rng()).unwrap());
    }
    let (shares, staking) = (keyshares::Keyshares::new(items, 0), world.staking().await);

    // The fourth validator is for a cluster that the first call changes.
    let first =
        staking.register(&shares, unwatched(Funding::Nothing), Signing::new(Wallet::Calldata)).await.unwrap();
    let sizes: Vec<_> = first.bulk.transactions.iter().map(|t| t.batch.validators.len()).collect();
    assert_eq!((sizes, first.bulk.remaining), (vec![2, 1], 1));
    assert!(first.to_string().contains("1 validator remains"), "{first}");

    let done = staking.register(&shares, paying(1000), signing(1)).await.unwrap();
    let sizes: Vec<_> = done.bulk.transactions.iter().map(|t| t.batch.validators.len()).collect();
    assert_eq!(sizes, [2, 1, 1]);
    let history = History::read(&registry, account(1), &[], Proof::Whole).await.unwrap();
    let state = |ids: [u64; 4]| {
        let cluster = history.cluster(&ids.map(OperatorId)).cluster;
        (cluster.validator_count, cluster.balance)
    };
    assert_eq!((state(FOUR), state(other)), ((3, U256::from(1000)), (1, U256::from(1000))));
}

fn paying(wei: u64) -> Register {
    unwatched(Funding::Amount(U256::from(wei).into()))
}

/// The number of validators that were ever registered.
async fn added(world: &World) -> usize {
    let topics = vec![vec![topic("ValidatorAdded").unwrap()]];
    world.registry().await.logs(&topics, Proof::Whole).await.unwrap().logs.len()
}

/// A call that is shown is what would be sent: handed in by someone else, it does the same.
#[tokio::test(flavor = "multi_thread")]
async fn shown_calls_do_what_sent_calls_do() {
    let world = World::with_operators(4).await;
    let (shares, staking) = (world.split(&[1]).await, world.staking().await);
    let shown = staking.register(&shares, paying(77), Signing::new(Wallet::Calldata)).await.unwrap();
    let [BatchOutcome { outcome: Outcome::Shown(call), .. }] = &shown.bulk.transactions[..] else {
        panic!("{shown:?}")
    };
    let ShownCall { chain_id, to, value, calldata, refused_now, .. } = call;
    assert_eq!(*refused_now, None);
    assert_eq!((*chain_id, *to, value.as_str()), (31337, CONTRACT, "77"));
    assert_eq!(added(&world).await, 0, "nothing was sent");

    let transaction = json!({ "from": account(1), "to": to, "value": "0x4d", "data": calldata });
    world.anvil.rpc.call("eth_sendTransaction", &json!([transaction]));
    world.anvil.rpc.call("evm_mine", &json!([]));
    assert_eq!(added(&world).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn with_defaults_and_no_beacon_node_nothing_is_registered_or_removed() {
    let world = World::with_operators(4).await;
    let shares = world.split(&[1]).await;
    let staking = world.staking().await;
    let ways = || [signing(1), Signing::new(Wallet::Calldata)];
    for signing in ways() {
        let error = staking.register(&shares, Register::new(Funding::Days(365)), signing).await.unwrap_err();
        assert!(matches!(error, Error::Unchecked { risk: Risk::SecondSigner, .. }), "{error}");
    }
    assert_eq!(added(&world).await, 0);
    world.register(&shares).await;
    for signing in ways() {
        let error = staking.remove(&Selected::all(&shares), signing).await.unwrap_err();
        assert!(matches!(error, Error::Unchecked { risk: Risk::NoSigner, .. }), "{error}");
    }
}
