//! The long help of the commands for stakers and operators' owners, at most 98 columns wide.

pub(crate) const OPERATORS: &str = "\
Fees, privacy and load come from the contract. An operator counts as running if validators that it
already has attest, as the beacon node shows. A committee attests with one operator dead, which
only a node that hears them can tell (STAKING.md). `capstan operator show` lists a whitelist.

Example:
  capstan operators --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --running \\
      --usable-by 0x0123456789abcdef0123456789abcdef01234567 --room 500 --sort fee";

pub(crate) const OPERATOR_SHOW: &str = "\
Examples:
  capstan operator show --network hoodi --execution-url http://127.0.0.1:8545 \\
      --id 7
  capstan operator show --config capstan.toml";

pub(crate) const OPERATOR_FEE: &str = "\
A higher fee is declared, and executed within a window that opens after a waiting period; `capstan
operator show` prints the window. The registry limits each increase. A lower fee needs no waiting.

Examples:
  capstan operator fee declare --network hoodi --execution-url http://127.0.0.1:8545 \\
      --id 7 --fee 0.005eth/year --signer-key-file owner.key
  capstan operator fee execute --network hoodi --execution-url http://127.0.0.1:8545 \\
      --id 7 --signer-key-file owner.key";

pub(crate) const OPERATOR_WITHDRAW: &str = "\
The earnings go to the operator's owner. Without --amount and --asset, registry v2 pays out both
ETH and SSV.

Example:
  capstan operator withdraw --network hoodi --execution-url http://127.0.0.1:8545 \\
      --id 7 --signer-key-file owner.key";

pub(crate) const OPERATOR_PRIVACY: &str = "\
Validators that are already registered are not affected.

Example:
  capstan operator private --network hoodi --execution-url http://127.0.0.1:8545 \\
      --id 7,8 --signer-key-file owner.key";

pub(crate) const OPERATOR_WHITELIST: &str = "\
A whitelist counts only while the operator is private, and only for new registrations.

Example:
  capstan operator whitelist add --network hoodi --execution-url http://127.0.0.1:8545 \\
      --id 7,8 --accounts 0x0123456789abcdef0123456789abcdef01234567 --signer-key-file owner.key";

pub(crate) const OPERATOR_REMOVE: &str = "\
The operator's earnings are paid out. Its id and key cannot be used again. An operator that still
has validators is refused: with --allow-live, their clusters continue with one operator fewer.

Example:
  capstan operator remove --network hoodi --execution-url http://127.0.0.1:8545 \\
      --id 7 --signer-key-file owner.key";

pub(crate) const CLUSTER_CHECK: &str = "\
Costs are for the whole cluster at today's fees. Registry v2 charges by effective balance: give
--effective-balance or --deposit-data, or the costs are the least that they can be. Declared fee
increases are listed, and are not in the costs. The exit code is 1 if the owner cannot register
with these operators, or if too many of them are silent. Operators that are merely not known to
run do not change it.

Example:
  capstan cluster check --network hoodi --execution-url http://127.0.0.1:8545 \\
      --operators 1,2,3,4 --owner 0x0123456789abcdef0123456789abcdef01234567 --validators 80";

pub(crate) const CLUSTER_LIST: &str = "\
The runway is the time until anyone may liquidate the cluster, at today's fees. With --beacon-url
it counts stake that the oracles have not reported yet. LIQUIDATABLE means that no runway is left.
With --json it also gives what a contract call is built from: each owner's nonce, and each cluster's
state and validators (POOLS.md).

Example:
  capstan cluster list --network hoodi --execution-url http://127.0.0.1:8545 \\
      --owner 0x0123456789abcdef0123456789abcdef01234567";

pub(crate) const CLUSTER_DEPOSIT: &str = "\
With --days the command can run on a timer: it pays only once the runway is below --below-days, and
exits with code 3 without paying if the cluster is liquidated. Pass --beacon-url to include stake
that the oracles have not reported yet. If the beacon node fails, the command pays without that
data and exits with code 1.

Example:
  capstan cluster deposit --network hoodi --execution-url http://127.0.0.1:8545 \\
      --operators 1,2,3,4 --days 365 --below-days 90 --beacon-url http://127.0.0.1:5052 \\
      --signer-key-file owner.key";

pub(crate) const CLUSTER_WITHDRAW: &str = "\
A cluster with validators must keep a runway of 30 days, at the effective balance that the beacon
node shows. For validators without a deposit, give --deposit-data or --effective-balance. With
--keep-days nothing is sent if the runway is no longer than that.

Example:
  capstan cluster withdraw --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --operators 1,2,3,4 --keep-days 90 \\
      --signer-key-file owner.key";

pub(crate) const CLUSTER_LIQUIDATE: &str = "\
The owner may do this at any time, anyone else when the balance is below the collateral. The
operators stop signing, and the balance goes to the caller. Your own cluster is refused unless the
beacon node shows that its validators have exited.

Example:
  capstan cluster liquidate --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --operators 1,2,3,4 --signer-key-file owner.key";

pub(crate) const CLUSTER_REACTIVATE: &str = "\
The operators sign again, so the beacon node must show no attestation of these validators in this
epoch or the last. The deposit must buy a runway of 30 days.

Example:
  capstan cluster reactivate --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --operators 1,2,3,4 --days 365 --signer-key-file owner.key";

pub(crate) const CLUSTER_MIGRATE: &str = "\
Registry v2 only. The SSV balance is refunded, and a liquidated cluster is reactivated, with the
checks of `capstan cluster reactivate`. The deposit must buy a runway of 30 days. This cannot be
undone.

Example:
  capstan cluster migrate --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --operators 1,2,3,4 --days 365 --signer-key-file owner.key";

pub(crate) const CLUSTER_UPDATE_BALANCE: &str = "\
Registry v2 only. Anyone may call it with a proof against a root that the oracles have committed.
A cluster that cannot pay for its new balance is liquidated, so a higher balance that leaves less
than 30 days of runway is refused.

Example:
  capstan cluster update-balance --network hoodi --execution-url http://127.0.0.1:8545 \\
      --operators 1,2,3,4 --block 24000000 --effective-balance 96 --proof 0x5c1e...,0x90ab... \\
      --signer-key-file owner.key";

pub(crate) const FEE_RECIPIENT: &str = "\
Until a fee recipient is set, block rewards go to the owner's account.

Example:
  capstan account fee-recipient --network hoodi --execution-url http://127.0.0.1:8545 \\
      --recipient 0x0123456789abcdef0123456789abcdef01234567 --signer-key-file owner.key";

pub(crate) const APPROVE: &str = "\
Seldom needed: a command that pays SSV approves its own amount where the allowance is too small.

Example:
  capstan account approve --network hoodi --execution-url http://127.0.0.1:8545 \\
      --amount 300ssv --signer-key-file owner.key";

pub(crate) const VALIDATOR_MOVE: &str = "\
Checks that the new registration will work, says what the move costs, and lets known proposals pass.
Then it removes the old registration, waits until the beacon node has seen whole epochs without an
attestation, and registers. If the keys run in a validator client outside SSV, stop that client once
the command says `step: waiting`. To change the owner, run the command with each owner's signer.
After an interruption, or with exit code 3, run the same command again. With --out, start the keys
elsewhere only after exit code 0. `capstan validator split --moving` makes the new shares.
To see the cost and send nothing, pass --calldata --max-epochs 0.
A quorum of the new operators must have validators that attest, or be heard by your node.

Example:
  capstan validator move --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --keyshares new.json --days 365 --signer-key-file key";

pub(crate) const VALIDATOR_EXIT: &str = "\
Asks the operators to sign voluntary exits. Keep the validators registered and funded until the
beacon chain shows them as exited; then remove them. A request may be repeated. `capstan validator
status` shows the request's progress, and `capstan validator request exit` needs no operators.

A registration that nodes ignore is refused. To see that, the registrations of all owners are read.

Asks for confirmation when run in a terminal, except with --json.

Example:
  capstan validator exit --network hoodi --execution-url http://127.0.0.1:8545 \\
      --keyshares keyshares.json --safe-batch exit.json";

pub(crate) const VALIDATOR_READY: &str = "\
Checks that each validator is registered with shares that nodes accept, that its cluster is funded,
and that each operator runs, by whether its other validators attest. With --operator-api it also
checks that the operator has synced the registry and can use its share. A check that cannot be run
is reported as unknown, never as passed.

Exit codes: 0 all are ready, 1 some are not, 2 command line, 3 something is unknown

Example:
  capstan validator ready --network hoodi --execution-url http://127.0.0.1:8545 \\
      --keyshares keyshares.json --deposit-data deposit_data.json \\
      --withdrawal 0x0123456789abcdef0123456789abcdef01234567 \\
      --beacon-url http://127.0.0.1:5052";

pub(crate) const VALIDATOR_STATUS: &str = "\
Shows status, balance and withdrawal address, entries in the beacon chain's queues, and requests
that have not reached the beacon chain: exits requested from the operators (with the reason for the
delay), and requests from the withdrawal address. Works for any validator, on SSV or not.
With --owner alone, it shows all validators that the owner has registered.

Example:
  capstan validator status --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --keyshares keyshares.json";

pub(crate) const REQUEST_EXIT: &str = "\
The signer must be the validators' withdrawal address (EIP-7002). Every validator is checked
against the beacon node before the first request is made; those that are exiting are skipped.
Validators have duties until their exit epoch, so keep them registered and funded until then.

Example:
  capstan validator request exit --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --keyshares keyshares.json --safe-batch exit.json";

pub(crate) const REQUEST_WITHDRAWAL: &str = "\
The signer must be the validators' withdrawal address (EIP-7002). At least 32 ETH stay in each
validator. The validator can neither exit nor be consolidated until the withdrawal is paid.

Example:
  capstan validator request withdrawal --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --validator 0xa99a... --amount 8eth \\
      --signer-key-file withdrawal.key";

pub(crate) const REQUEST_COMPOUNDING: &str = "\
The signer must be the validators' withdrawal address (EIP-7251). A 0x02 validator stakes up to
2048 ETH, its rewards included, and can be the target of a consolidation. This cannot be undone.

Example:
  capstan validator request compounding --network hoodi --execution-url http://127.0.0.1:8545 \\
      --beacon-url http://127.0.0.1:5052 --validator 0xa99a... --signer-key-file withdrawal.key";

pub(crate) const REQUEST_CONSOLIDATION: &str = "\
The signer must be the withdrawal address of the source validators (EIP-7251). The sources exit,
and their stake moves to the target. The target's cluster is charged for that stake from the next
oracle report on, and is liquidated if it cannot pay: deposit first. To find that cluster, the
registrations of all owners are read and verified against the blocks. That takes minutes with your
own execution client, and seconds with a registry checkpoint.

Example:
  capstan validator request consolidation --network hoodi \\
      --execution-url http://127.0.0.1:8545 --beacon-url http://127.0.0.1:5052 \\
      --validator 412345,412346 --target 412300 --signer-key-file withdrawal.key";
