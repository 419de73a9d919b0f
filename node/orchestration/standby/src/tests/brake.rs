use types::Address;

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_successor_has_the_slashing_brake_and_its_release_before_it_signs() {
    let server = Server::start().await;
    let (old, new) = (server.node(founder(&server).await), server.node(temp_dir()));
    let owner = Address::repeat_byte(1);
    assert!(old.take_over(&server).await.unwrap());
    old.vault.pause_owner(owner, PublicKeyBytes([1; 48]), None);
    block_in_place(|| old.vault.save_pauses()).unwrap();
    assert!(new.take_over(&server).await.unwrap() && new.vault.is_owner_paused(owner, types::Epoch(0)));

    assert!(
        block_in_place(|| old.vault.release_pauses(owner, types::Epoch(0))).is_err()
            && old.vault.is_owner_paused(owner, types::Epoch(0))
    );
    block_in_place(|| new.vault.release_pauses(owner, types::Epoch(0))).unwrap();
    assert!(old.take_over(&server).await.unwrap() && !old.vault.is_owner_paused(owner, types::Epoch(0)));
}
