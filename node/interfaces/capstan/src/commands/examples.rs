//! The long help of the contract commands, at most 98 columns wide.

pub(crate) const OPERATOR_REGISTER: &str = "\
The key file is decrypted first, so that an unusable key is never registered. `capstan operator key
show` prints the same public key and fingerprint.

An operator registered with fee 0 can never charge a fee: the contract allows a fee to be raised in
steps, but never from 0.

Examples:
  capstan operator register --config capstan.toml --fee 0.005eth/year --signer-key-file owner.key
  capstan operator register --network hoodi --execution-url http://127.0.0.1:8545 \\
      --key operator.json --password-file operator.pass --fee 1770000000 --calldata --json
      prints the call for a multisig or a hardware wallet";

pub(crate) const VALIDATOR_SPLIT: &str = "\
Operator keys and the owner's nonce are read from the chain. The output is the standard SSV
keyshares file. Register its validators before the owner registers any other: each share is bound
to the owner's nonce.

From the fork Glamsterdam on, each share has a proof, and the file has version v2.0.0. Shares from
before the fork cannot be registered after it.

One transaction fits 65 validators with 4 operators (40 with 7, 28 with 10, 20 with 13; before the
fork 80, 40, 30 and 20). With more validators, each transaction's batch is also written to a
separate numbered file (keyshares-1.json, keyshares-2.json ...), with consecutive nonces. Give the
whole file to `capstan validator register`, or the numbered files, in order, to tools that send one
transaction per file.

If you create several files before registering the first, their nonces must be consecutive: if the
first file has 20 validators starting at nonce 7, pass --first-nonce 27 for the next.

Examples:
  capstan validator split --network hoodi --execution-url http://127.0.0.1:8545 \\
      --owner 0x0123456789abcdef0123456789abcdef01234567 --operators 1,2,3,4 \\
      --keystore keystore-m_12381_3600_0_0_0.json --password-file keystore.pass \\
      --out keyshares.json";

pub(crate) const VALIDATOR_REGISTER: &str = "\
Several validators of one cluster go into as few transactions as fit: up to 80 with 4 operators, 40
with 7, 30 with 10, 20 with 13. After an interruption run the same command again: it skips what is
registered, and pays --amount again only if the cluster's balance does not cover the rest.

--calldata and --safe-batch prepare one call for each cluster. A second call needs the cluster
state after the first, which depends on its block: run the command again once the calls are
executed. For a single round, give each batch a new cluster with `capstan validator split
--spread`. If --calldata leaves validators for a later run, the exit code is 1, unless you give
--in-rounds.

Before anything is sent or shown, the logs are verified against every block header since the
contract's deployment: if the execution client omitted one of the owner's registrations, the nonce
would be wrong and nodes would reject these validators. This takes minutes with a local client, and
hours with a rate-limited provider. --trust-logs skips the verification.

It refuses validators that are live, and a runway of less than 30 days. Both checks need a beacon
node: without one it refuses too.

Examples:
  capstan validator register --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --keyshares keyshares.json --days 365 \\
      --signer-key-file owner.key
  capstan validator register --config capstan.toml \\
      --keyshares keyshares.json --amount 1.5eth --safe-batch register.json";

pub(crate) const VALIDATOR_REMOVE: &str = "\
The operators stop signing for a removed validator; it stays active on the beacon chain and is
penalised until another client signs for it or it has exited. After an interruption run the same
command again.

It refuses validators that have not exited. That check needs a beacon node: without one it refuses
too.

Examples:
  capstan validator remove --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --keyshares keyshares.json --safe-batch remove.json
  capstan validator remove --config capstan.toml \\
      --validator 0xa99a... --operators 1,2,3,4 --signer-key-file owner.key";

pub(crate) const DKG_OPERATOR: &str = "\
Operators and initiators of ssv-dkg take part in the same ceremonies. The operator stores no
ceremony secrets: its share is in the ceremony's output files, encrypted to the operator key.

Anyone who can reach the port can request new keys. Resign and reshare requests need the owner's
signature, and verifying it requires an execution client.

The node does the same with `[dkg] enabled = true` in its configuration.

Example:
  capstan dkg operator --id 7 --key operator.json --password-file operator.pass \\
      --tls-cert tls.crt --tls-key tls.key --execution-url http://127.0.0.1:8545";

pub(crate) const DKG_INIT: &str = "\
Each operator generates a part of the key and never reveals it. The output is a directory with the
deposit data, the key shares for `capstan validator register`, and the proofs from which the
operators recover their shares. Keep the proofs.

A ceremony takes as long as its slowest operator: almost no time with Capstan, twenty seconds with
ssv-dkg. If an operator fails, the command names that operator and writes no files.

Examples:
  capstan dkg init --network hoodi --operators 1,2,3,4 --operators-file operators_info.json \\
      --owner 0x0123456789abcdef0123456789abcdef01234567 \\
      --withdrawal 0x0123456789abcdef0123456789abcdef01234567 --validators 10 \\
      --execution-url http://127.0.0.1:8545
  capstan dkg init --network hoodi --operators 1,2,3,4 --execution-url http://127.0.0.1:8545 \\
      --operator-url 1=https://one.example:3030 --operator-url 2=https://two.example:3030 \\
      --operator-url 3=https://three.example:3030 --operator-url 4=https://four.example:3030 \\
      --owner 0x0123456789abcdef0123456789abcdef01234567 \\
      --withdrawal 0x0123456789abcdef0123456789abcdef01234567";

pub(crate) const DKG_RESIGN: &str = "\
A registration is signed for one nonce of its owner. If that nonce has been used, or the deposit
data must change, the operators sign again with their existing shares.
That also turns shares from before the fork Glamsterdam into ones that nodes take after it.

Without the owner's signature, the command prints the text to sign and contacts no operator. If the
owner is a contract, the operators ask that contract to validate the signature.

Example:
  capstan dkg resign --network hoodi --operators 1,2,3,4 --operators-file operators_info.json \\
      --proofs proofs.json --owner 0x0123456789abcdef0123456789abcdef01234567 \\
      --withdrawal 0x0123456789abcdef0123456789abcdef01234567 --first-nonce 12 \\
      --signer-key-file owner.key";

pub(crate) const DKG_RESHARE: &str = "\
The validator keeps its key, its deposit and its duties. All new operators must take part, as well
as a quorum of the old operators; at most 13 in total. Afterwards remove the validator from the old
operators and register it with the new key shares: until then the old operators sign. The old
shares stay valid forever: if those operators might collude, exit the validator instead.

Without the owner's signature, the command prints the text to sign and contacts no operator.

Example:
  capstan dkg reshare --network hoodi --operators 1,2,3,4 --new-operators 2,3,4,9 \\
      --operators-file operators_info.json --proofs proofs.json \\
      --owner 0x0123456789abcdef0123456789abcdef01234567 \\
      --withdrawal 0x0123456789abcdef0123456789abcdef01234567 \\
      --execution-url http://127.0.0.1:8545 --signer-key-file owner.key";

pub(crate) const DKG_PING: &str = "\
Each response must be signed with the operator's key from the file. The exit code is 1 when an
operator is not ready.

Example:
  capstan dkg ping --network hoodi --operators-file operators_info.json --operators 1,2,3,4";
