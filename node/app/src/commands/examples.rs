//! What the help of the contract commands shows, at most 98 columns wide.

pub(crate) const OPERATOR_REGISTER: &str = "\
The key file must open: a key that cannot be used later is not registered. The registered form of
the public key and its fingerprint are those of `capstan operator key show`.

An operator that is registered with fee 0 works for nothing for ever: the registry lets a fee be
raised by steps, but never from 0.

Examples:
  capstan operator register --network mainnet --execution-url http://127.0.0.1:8545 \\
      --key operator.json --password-file operator.pass --fee 1770000000 \\
      --signer-key-file owner.key
  capstan operator register --network mainnet --execution-url http://127.0.0.1:8545 \\
      --key operator.json --password-file operator.pass --fee 1770000000 --calldata --json
      prints the call for a multisig or a hardware wallet";

pub(crate) const VALIDATOR_SPLIT: &str = "\
Operator keys and the owner's nonce are read from the chain. The file is the one that the other
tools read and write. Register its validators before the owner registers any other: each share is
bound to the owner's nonce.

One transaction takes 80 validators of 4 operators (40 of 7, 30 of 10, 20 of 13). With more of them,
each transaction's validators are also written to a numbered file of their own (keyshares-1.json,
keyshares-2.json ...), with nonces that follow on. Give the whole file to `capstan validator register`,
or the numbered ones, in their order, to tools that make one transaction of a file.

Files that are split before the first of them is registered need nonces that follow each other:
with 20 validators in the first, and its nonces beginning at 7, give --first-nonce 27 for the next.

Examples:
  capstan validator split --network mainnet --execution-url http://127.0.0.1:8545 \\
      --owner 0x0123456789abcdef0123456789abcdef01234567 --operators 1,2,3,4 \\
      --keystore keystore-m_12381_3600_0_0_0.json --password-file keystore.pass \\
      --out keyshares.json";

pub(crate) const VALIDATOR_REGISTER: &str = "\
Several validators of one cluster go into as few transactions as fit: up to 80 with 4 operators, 40
with 7, 30 with 10, 20 with 13. After an interruption run the same command again: it skips what is
registered, and pays --amount again only if the cluster's balance does not cover the rest.

--calldata and --safe-batch prepare one call for each cluster. A second one carries the state that
the first leaves, which depends on its block: run the command again when they are executed. For a
single round, give each batch a new cluster with `capstan validator split --spread`. If --calldata
leaves validators out, the exit code is 1, unless you give --in-rounds.

Before anything is sent or shown, the header of every block since the contract's deployment is
read, since a registration of the owner that the execution client leaves out of its logs would
make nodes refuse these: minutes with a client of your own, hours with a hosted one that limits
questions. --trust-logs goes without it.

Examples:
  capstan validator register --network mainnet --execution-url http://127.0.0.1:8545 \\
      --keyshares keyshares.json --days 365 --signer-key-file owner.key
  capstan validator register --network mainnet --execution-url http://127.0.0.1:8545 \\
      --keyshares keyshares.json --amount 1.5eth --safe-batch register.json";

pub(crate) const VALIDATOR_REMOVE: &str = "\
The operators stop signing for a removed validator; it stays active on the beacon chain and is
penalised until another client signs for it or it has exited. After an interruption run the same
command again.

Examples:
  capstan validator remove --network mainnet --execution-url http://127.0.0.1:8545 \\
      --keyshares keyshares.json --safe-batch remove.json
  capstan validator remove --network mainnet --execution-url http://127.0.0.1:8545 \\
      --public-key 0xa99a... --operators 1,2,3,4 --signer-key-file owner.key";

pub(crate) const DKG_OPERATOR: &str = "\
Operators and initiators of ssv-dkg take part in the same ceremonies. The operator keeps no secret
of them: its share is in the files of the ceremony, encrypted to its key.

Whoever reaches the port can ask for new keys. What owners ask for keys that are there is held
against their signature, which takes an execution client.

The node does the same with `[dkg] enabled = true` in its configuration.

Example:
  capstan dkg operator --id 7 --key operator.json --password-file operator.pass \\
      --tls-cert tls.crt --tls-key tls.key --execution-url http://127.0.0.1:8545";

pub(crate) const DKG_INIT: &str = "\
Each operator draws a part of the key and never shows it. What comes out is a folder with the
deposit data, the key shares for `capstan validator register`, and the proofs by which the
operators find their shares again. Keep the proofs.

A ceremony takes as long as its slowest operator: at once with Capstan, twenty seconds with
ssv-dkg. If one of them does not do its part, the command names it and leaves nothing behind.

Examples:
  capstan dkg init --network hoodi --operators 1,2,3,4 --operators-file operators_info.json \\
      --owner 0x0123456789abcdef0123456789abcdef01234567 \\
      --withdrawal 0x0123456789abcdef0123456789abcdef01234567 --first-nonce 0 --validators 10
  capstan dkg init --network hoodi --operators 1,2,3,4 --execution-url http://127.0.0.1:8545 \\
      --operator-url 1=https://one.example:3030 --operator-url 2=https://two.example:3030 \\
      --operator-url 3=https://three.example:3030 --operator-url 4=https://four.example:3030 \\
      --owner 0x0123456789abcdef0123456789abcdef01234567 \\
      --withdrawal 0x0123456789abcdef0123456789abcdef01234567";

pub(crate) const DKG_RESIGN: &str = "\
A registration is signed for one nonce of its owner. When the nonce was used otherwise, or the
deposit shall go elsewhere, the operators sign anew with the shares they have.

Without a signature of the owner the command prints the text to sign and asks nobody. An owner
that is a contract signs in its own way; the operators ask the contract.

Example:
  capstan dkg resign --network hoodi --operators 1,2,3,4 --operators-file operators_info.json \\
      --proofs proofs.json --owner 0x0123456789abcdef0123456789abcdef01234567 \\
      --withdrawal 0x0123456789abcdef0123456789abcdef01234567 --first-nonce 12 \\
      --signer-key-file owner.key";

pub(crate) const DKG_RESHARE: &str = "\
The validator keeps its key, its deposit and its duties. All new operators must take part, and of
the old ones as many as it takes to sign; at most 13 at once. Afterwards remove the validator from
the old operators and register it with the new key shares: until then the old ones sign, and their
shares never become worthless. Where they may work together against you, exit the validator
instead.

Without a signature of the owner the command prints the text to sign and asks nobody.

Example:
  capstan dkg reshare --network hoodi --operators 1,2,3,4 --new-operators 2,3,4,9 \\
      --operators-file operators_info.json --proofs proofs.json \\
      --owner 0x0123456789abcdef0123456789abcdef01234567 \\
      --withdrawal 0x0123456789abcdef0123456789abcdef01234567 --first-nonce 12 \\
      --signer-key-file owner.key";

pub(crate) const DKG_PING: &str = "\
Each answer is signed; the key must be the one in the file. The exit code is 1 when an operator is
not ready.

Example:
  capstan dkg ping --operators-file operators_info.json --operators 1,2,3,4";
