import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { listen } from "../lib/http.mjs";
import { Layout } from "../lib/layout.mjs";
import { Context } from "../scenarios/default/context.mjs";

const SLOT_SECONDS = 0.2;
const FINALITY = { current_justified: { epoch: "1" }, finalized: { epoch: "0" } };

/**
 * The driver of a network of two operators that only sit there. One server is the beacon node, whose chain has no blocks, and answers for the
 * operators, whose ledgers have `rows`.
 */
async function networkOf(t, rows = []) {
  const genesis = Date.now() / 1000;
  const answers = {
    "/eth/v1/beacon/genesis": () => ({ data: { genesis_time: String(genesis) } }),
    "/eth/v1/config/spec": () => ({ data: { SECONDS_PER_SLOT: String(SLOT_SECONDS) } }),
    "/eth/v1/node/syncing": () => ({ data: { head_slot: String(Math.floor((Date.now() / 1000 - genesis) / SLOT_SECONDS)) } }),
    "/eth/v1/beacon/states/head/finality_checkpoints": () => ({ data: FINALITY }),
    "/v1/status": () => ({ ready: true }),
    "/v1/duties": () => ({ duties: rows }),
  };
  const server = http.createServer(({ url }, response) => {
    const answer = answers[url.split("?")[0]];
    response.writeHead(answer ? 200 : 404).end(JSON.stringify(answer?.() ?? {}));
  });
  const url = await listen(server);
  const layout = new Layout({ dir: mkdtempSync(path.join(os.tmpdir(), "network-")), plan: { operators: [1, 2], beacons: ["beacon"] } });
  Object.assign(layout, { beaconUrl: url, apiUrl: () => url });
  for (const operator of layout.plan.operators) {
    mkdirSync(layout.operatorDir(operator), { recursive: true });
    writeFileSync(path.join(layout.operatorDir(operator), "run"), "setInterval(() => {}, 1000);\n"); // what is run is `node run`
  }
  const net = new Context({ layout, program: process.execPath });
  t.after(async () => {
    await net.end();
    server.close();
    server.closeAllConnections();
    rmSync(layout.dir, { recursive: true });
  });
  return net;
}

test("every slot on the way to another is looked at once, in order", async (t) => {
  const net = await networkOf(t);
  await net.open();
  const [goal, passed] = [net.slot + 4, []];
  net.onSlot = async (slot) => void passed.push(slot);
  await net.reach(goal);
  assert.deepEqual(passed, passed.map((_, at) => goal - passed.length + at));
  const { headSlot, justified, finalized } = net.evidence.finality.at(-1);
  assert.deepEqual([headSlot >= goal, justified, finalized], [true, 1, 0]);
});

test("slots count in which every operator runs, from the second one after its start on", async (t) => {
  const net = await networkOf(t);
  await net.open();
  assert.deepEqual(net.processes.running().sort(), ["operator-1", "operator-2"]);
  const first = Math.max(1, Math.max(net.startSlot(1), net.startSlot(2)) + 2);
  assert.deepEqual([first - 1, first].map((slot) => net.isComplete(slot)), [false, true]);
  await net.reach(first + 1);
  await net.stopOperator(2, "SIGKILL");
  const down = net.slot;
  assert.deepEqual([net.isRunning(1), net.isRunning(2), net.isComplete(first), net.isComplete(down)], [true, false, true, false]);
  const back = await net.restartAll();
  assert.deepEqual([down, back - 1, back].map((slot) => net.isComplete(slot)), [false, false, true]);
});

test("what was read of a ledger stays when the operator has lost it", async (t) => {
  const rows = [{ role: "attester", slot: 7, validator_index: 1, outcome: "running" }, { role: "attester", slot: 8, validator_index: 1, outcome: "submitted" }];
  const net = await networkOf(t, rows);
  const outcomes = async () => [...(await net.readLedgers({ from: 7, to: 8 })).values()].map((each) => each.map(({ outcome }) => outcome));
  assert.deepEqual(await outcomes(), [["running", "submitted"], ["running", "submitted"]]);
  rows.splice(0, 2, { ...rows[0], outcome: "failed" });
  assert.deepEqual(await outcomes(), [["failed", "submitted"], ["failed", "submitted"]]);
});
