// A chain that begins with deposits of others than the interop validators.
import assert from "node:assert/strict";
import { test } from "node:test";

process.env.LODESTAR_PRESET = "minimal";
const { createGenesis } = await import("../network/beacon/genesis.mjs");
const { interopDeposits } = await import("../node_modules/@lodestar/beacon-node/lib/node/utils/interop/deposits.js");
const { ssz } = await import("@lodestar/types");

const chain = { genesisTime: 1_700_000_000, secondsPerSlot: 3, fuluEpoch: 0, gloasEpoch: Infinity, shardCommitteePeriod: 64 };
const hex = (bytes) => Buffer.from(bytes).toString("hex");
const keys = ({ state }) => state.validators.getAllReadonly().map(({ pubkey }) => hex(pubkey));

/** The last of `count` interop deposits, in the form of a ceremony's file. */
function depositOf(config, count) {
  const { pubkey, withdrawalCredentials, amount, signature } = interopDeposits(config, ssz.phase0.DepositDataRootList.defaultViewDU(), count).at(-1).data;
  return { pubkey: hex(pubkey), withdrawal_credentials: hex(withdrawalCredentials), amount, signature: hex(signature) };
}

test("the first validators are those of the deposits, the others stay where they are", () => {
  const plain = createGenesis({ validators: 16, ...chain });
  const deposit = depositOf(plain.config, 20);
  const changed = createGenesis({ validators: 16, deposits: [deposit], ...chain });
  assert.deepEqual(keys(changed), [deposit.pubkey, ...keys(plain).slice(1)]);
  assert.ok(changed.state.validators.getAllReadonly().every(({ activationEpoch }) => activationEpoch === 0));
});

test("a deposit whose signature is wrong makes no validator", () => {
  const { config } = createGenesis({ validators: 16, ...chain });
  const deposit = { ...depositOf(config, 20), signature: depositOf(config, 19).signature };
  assert.throws(() => createGenesis({ validators: 16, deposits: [deposit], ...chain }), /1 deposits are not valid/);
});

test("a sync committee that is named has its members' keys in turn", () => {
  const genesis = createGenesis({ validators: 16, syncMembers: [3, 9], ...chain });
  const seats = genesis.state.currentSyncCommittee.pubkeys.getAllReadonly().map(hex);
  assert.deepEqual(seats, seats.map((_key, seat) => keys(genesis)[seat % 2 === 0 ? 3 : 9]));
});
