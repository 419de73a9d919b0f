//! Registrations that nodes would skip for their layout or for a share key. The tests of the library have the
//! times around the fork.

use crypto::owner_nonce;
use keyshares::{Item, ShareBlob};

use super::ready::expect;
use super::*;

#[test]
fn split_writes_the_version_that_the_network_takes() {
    let chain = Chain::start(&[]);
    let forked = format!("{}[forks]\nglamsterdam = 1\n", network_file(31337, 12));
    let split = chain.splitting(0, "1,2,3,4");
    chain.place.write("network.toml", &forked, 0o600);
    let undated = chain.ends(3, &split).to_string();
    assert!(undated.contains("genesis_time") && undated.contains("--beacon-url"), "{undated}");

    chain.place.write("network.toml", &format!("genesis_time = 0\n{forked}"), 0o600);
    let old = chain.ends(2, &format!("{split} --file-version v1.1.0")).to_string();
    assert!(old.contains("takes v2.0.0"), "{old}");
    chain.ok(&split);
    assert_eq!(Keyshares::read(&chain.place.path("split-0.json")).unwrap().version(), "v2.0.0");
    chain.keyshares("keys", &[FOUR]);
    assert!(chain.ends(3, REGISTER).to_string().contains("the shares have no proofs"));
    chain.ok(&REGISTER.replace("keys ", "split-0.json "));
    chain.ok("validator exit --keyshares split-0.json --signer-key-file owner");
}

/// The shares of the polynomial `a + bx + cx²`. Operator 1 gets `a + b + c`.
fn of_polynomial([a, b, c]: [u64; 3], owner: Address, nonce: u64) -> Item {
    let at = |x: u64| secret(a + b * x + c * x * x - 1);
    let keys = [1, 2, 3, 4].map(|x| at(x).public_key().to_bytes());
    let shares = ShareBlob::join(&owner_nonce::sign(&at(0), &owner, nonce), &keys, &[[0; 256]; 4]);
    let committee = Committee { owner, operators: &OPERATORS[..4], layout: ShareLayout::Plain };
    committee.item(at(0).public_key().to_bytes(), nonce, shares.into())
}

#[test]
fn a_share_key_belongs_to_one_stored_validator() {
    const FIRST: [u64; 3] = [5, 2, 1];
    const SECOND: [u64; 3] = [4, 2, 2];
    let chain = Chain::start(&[]);
    let write = |name, items| Keyshares::new(items, 0).write(&chain.place.path(name)).unwrap();
    write("both", vec![of_polynomial(FIRST, OWNER, 0), of_polynomial(SECOND, OWNER, 1)]);
    chain.refused(&REGISTER.replace("keys ", "both "), "share key already used");

    write("strangers", vec![of_polynomial(FIRST, OPERATOR, 0)]);
    write("keys", vec![of_polynomial(SECOND, OWNER, 0)]);
    chain.ok("validator register --keyshares keys --amount 1eth --safe-batch early.json");
    chain.ok("validator register --keyshares strangers --amount 1eth --signer-key-file operator");
    chain.refused(REGISTER, "share key already used");
    chain.refused(&format!("{REGISTER} {}", chain.checkpoint()), "share key already used");

    assert!(chain.execute("early.json"));
    chain.ok("validator remove --keyshares strangers --signer-key-file operator");
    expect(&chain, 1, "validator ready --keyshares keys", "already used by another validator");
    chain.ok("validator remove --keyshares keys --signer-key-file owner");
    write("again", vec![of_polynomial(SECOND, OWNER, 1)]);
    chain.ok(&REGISTER.replace("keys ", "again "));
    chain.ok("validator exit --keyshares again --signer-key-file owner");
}
