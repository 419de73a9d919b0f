use operator::Lease as _;
use types::beacon::gloas::preferences::{ProposerPreferences, SignedProposerPreferences};
use types::{Address, SignatureBytes};

use super::*;
use crate::etcd::put;

fn of_slots(slots: impl IntoIterator<Item = u64>) -> Vec<SignedProposerPreferences> {
    let message = |slot| ProposerPreferences {
        dependent_root: Root::repeat_byte(1),
        proposal_slot: Slot(slot),
        validator_index: ValidatorIndex(1),
        fee_recipient: Address::repeat_byte(1),
        target_gas_limit: 36_000_000,
    };
    let signature = SignatureBytes([1; 96]);
    slots.into_iter().map(|slot| SignedProposerPreferences { message: message(slot), signature }).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn signed_preferences_outlive_their_machine_until_their_slot() {
    let server = Server::start().await;
    let (group, first) = (server.group(), server.node(founder(&server).await));
    group.etcd.transact(&[], &[put(&group.key("preferences"), b"damaged", None)]).await.unwrap();
    first.member.exchange_preferences(Slot(10), of_slots([20, 30])).await;
    let first = first.stop();

    let second = server.node(temp_dir());
    let exchange = |now, own| second.member.exchange_preferences(Slot(now), own);
    assert_eq!(exchange(1_000, Vec::new()).await, [], "with a clock that is ahead");
    assert_eq!(exchange(20, Vec::new()).await, of_slots([20, 30]));
    assert_eq!(exchange(21, of_slots([25, 30])).await, of_slots([25, 30]));
    exchange(21, of_slots(21..1_000)).await;
    assert_eq!(exchange(0, Vec::new()).await, of_slots(21..277), "the nearest are kept");

    assert!(dissolve(&group, &db(&first), false).await.unwrap());
    assert_eq!(exchange(21, Vec::new()).await, []);
}
