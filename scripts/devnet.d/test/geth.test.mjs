import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { capture } from "../lib/command.mjs";
import { repository } from "../lib/layout.mjs";
import { clusterValidators } from "../lib/plans.mjs";

process.env.LODESTAR_PRESET = "minimal";
const { checkBlobs } = await import("../network/beacon/blobs.mjs");
const { accountProposals } = await import("../judge/proposals.mjs");
const { GETH } = await import("../scenarios/geth/run.mjs");

/** The commitment of the empty blob, and its well-known hash. */
const COMMITMENT = `0xc0${"00".repeat(47)}`;
const BLOB = "0x010657f37554c781402a22917dee2f75def7ab966d7b770905398eba3c444014";
const FULU = { version: "fulu", message: { body: { execution_payload: { block_hash: "0xaa" }, blob_kzg_commitments: [COMMITMENT] } } };
const GLOAS = { version: "gloas", message: { body: { signed_execution_payload_bid: { message: { block_hash: "0xaa", blob_kzg_commitments: [COMMITMENT] } } } } };
const PAYLOAD = { hash: "0xaa", coinbase: "owner", plain: 1, blobs: [BLOB], slotNumber: null, gained: 5n };
const BID = { type: "bid", slot: 7, hash: "0xaa", wei: "100" };

/** The names of the lists that the one proposal is in. */
function listsOf({ block = FULU, payload = {}, bids = [] }) {
  const account = accountProposals({
    duties: [{ slot: 7, recipient: "owner" }],
    blocks: new Map(block ? [[7, block]] : []),
    payloads: new Map(payload ? [[7, { ...PAYLOAD, ...payload }]] : []),
    bids,
  });
  return Object.keys(account).filter((name) => account[name].includes(7));
}

const GOOD = ["landed", "local", "laden", "paid", "ofItsFork"];
const goodBut = (name) => GOOD.filter((each) => each !== name);

test("a proposal has landed when geth has the payload that its block names", () => {
  assert.deepEqual(listsOf({}), GOOD);
  assert.deepEqual(listsOf({ block: GLOAS, payload: { slotNumber: 7 } }), GOOD);
  for (const lost of [{ block: null }, { payload: null }, { payload: { hash: "0xbb" } }]) assert.deepEqual(listsOf(lost), []);
});

test("a payload without transactions, without blobs or with other blobs is not laden", () => {
  for (const payload of [{ plain: 0 }, { blobs: [] }, { blobs: ["0x01"] }, { blobs: [BLOB, BLOB] }]) assert.deepEqual(listsOf({ payload }), goodBut("laden"));
});

test("a local payload pays its tips to the recipient", () => {
  for (const payload of [{ coinbase: "stranger" }, { gained: 0n }]) assert.deepEqual(listsOf({ payload }), goodBut("paid"));
  assert.deepEqual(listsOf({ payload: { plain: 0, blobs: [], gained: 0n } }), goodBut("laden"));
});

test("Amsterdam comes with Gloas", () => {
  assert.deepEqual(listsOf({ payload: { slotNumber: 7 } }), goodBut("ofItsFork"));
  assert.deepEqual(listsOf({ block: GLOAS }), goodBut("ofItsFork"));
});

test("a bid has won when its payload is in the chain, and must then be paid whole", () => {
  assert.deepEqual(listsOf({ bids: [BID], payload: { coinbase: "builder", gained: 100n } }), [...goodBut("local"), "offered", "won"]);
  assert.ok(!listsOf({ bids: [BID], payload: { gained: 99n } }).includes("paid"));
  assert.deepEqual(listsOf({ bids: [{ ...BID, hash: "0xbb" }] }), [...GOOD, "offered"]);
});

test("the beacon node refuses blobs or proofs that a proposer lost or changed", () => {
  const built = { blobs: [Buffer.of(1), Buffer.of(2)], kzgProofs: [Buffer.of(3)] };
  checkBlobs({ ...built }, built);
  for (const changed of [{ blobs: [] }, { blobs: built.blobs.toReversed() }, { kzgProofs: [Buffer.of(4)] }]) assert.throws(() => checkBlobs({ ...built, ...changed }, built), /not those/);
});

test("the chain on geth cannot finalize without Capstan", () => {
  assert.ok(clusterValidators(GETH).length > GETH.validators / 3);
});

test("without geth, or with a Go that cannot build it, the script names the remedy", async (t) => {
  const clone = mkdtempSync(path.join(os.tmpdir(), "geth-"));
  t.after(() => rmSync(clone, { recursive: true }));
  const script = path.join(clone, "scripts", "geth");
  mkdirSync(path.dirname(script));
  copyFileSync(path.join(repository, "scripts", "geth"), script);
  const absent = await capture(script, ["version"]);
  assert.equal(absent.code, 1);
  assert.match(absent.stderr, /run scripts\/setup --geth/);

  const install = (version, toolchain) => {
    writeFileSync(path.join(clone, "go"), `#!/bin/sh\ncase $1 in version) echo go version go${version} linux/amd64;; env) echo ${toolchain};; esac\n`, { mode: 0o755 });
    return capture(script, ["--install"], { env: { PATH: `${clone}:${process.env.PATH}` } });
  };
  assert.match((await install("1.19.8", "")).stderr, /Go 1\.19 is too old\. Put Go 1\.25 or newer/);
  assert.match((await install("1.24.4", "local")).stderr, /GOTOOLCHAIN=local/);
  assert.equal((await install("1.24.4", "auto")).code, 0);
  assert.equal((await install("1.25.0", "local")).code, 0);
});
