import assert from "node:assert/strict";
import http from "node:http";
import { test } from "node:test";
import { bodyOf, listen } from "../lib/http.mjs";
import { BEACON_CLIENTS } from "../network/proxy/beacon-habits.mjs";
import { EXECUTION_CLIENTS } from "../network/proxy/execution-habits.mjs";
import { startHabits } from "../network/proxy/habits.mjs";

process.env.LODESTAR_PRESET = "minimal";
const { CLIENTS } = await import("../scenarios/clients/run.mjs");

const PAYLOADS = "/eth/v1/beacon/execution_payload_envelopes";

/** `answer` gives the status and the body of the node behind; returns how to ask the client before it. */
async function before(t, client, answer) {
  const node = http.createServer(async (request, response) => {
    const sent = await bodyOf(request);
    const [status, body] = answer(request, request.url === PAYLOADS ? sent : JSON.parse(sent.toString() || "null"));
    response.writeHead(status).end(JSON.stringify(body));
  });
  const { server, port } = await startHabits(client, Number(new URL(await listen(node)).port));
  t.after(() => [node, server].forEach((one) => one.close().closeAllConnections()));
  return (path, body) => fetch(`http://127.0.0.1:${port}${path}`, body && { method: "POST", body: Buffer.isBuffer(body) ? body : JSON.stringify(body) });
}

const read = async (asked) => [(await asked).status, await (await asked).json()];
/** Genesis and configuration of a chain that is so many slots of an hour old. */
const clockAt = (slots) => ({ genesis_time: String(Math.floor(Date.now() / 1000 - slots * 3600)), SECONDS_PER_SLOT: "3600" });

test("the scenario has the current release of every client, and each with habits that exist", () => {
  const used = (node) => [...new Set(Object.values(CLIENTS.habits).map((habits) => habits[node]))].sort();
  assert.deepEqual(used("beacon"), Object.keys(BEACON_CLIENTS).filter((client) => !BEACON_CLIENTS[client].like).sort());
  assert.deepEqual(used("execution"), Object.keys(EXECUTION_CLIENTS).sort());
});

test("a topic that a client lacks is refused, or gives a stream that the node behind knows nothing of", async (t) => {
  const never = () => assert.fail("the node was asked");
  assert.equal((await (await before(t, "grandine_2", never))("/eth/v1/events?topics=head,head_v2")).status, 400);
  const silent = await (await before(t, "teku_26_6", never))("/eth/v1/events?topics=head,head_v2");
  assert.equal(silent.status, 200);
  await silent.body.cancel();
});

test("Prysm 7.1 keeps its first data of a slot, and has none of the slot before", async (t) => {
  let asked = 0;
  const ask = await before(t, "prysm_7_1", ({ url }) => [200, { data: url.includes("attestation_data") ? ++asked : clockAt(5) }]);
  const data = (slot) => read(ask(`/eth/v1/validator/attestation_data?slot=${slot}`));
  assert.deepEqual([await data(5), await data(5), (await data(4))[0]], [[200, { data: 1 }], [200, { data: 1 }], 400]);
});

test("refusals and nothing come in the client's form", async (t) => {
  const node = ({ method }) => (method === "POST" ? [400, { failures: [{ index: 1, message: "bad" }] }] : [404, {}]);
  const [teku, nimbus, grandine] = await Promise.all(["teku_26_6", "nimbus", "grandine_2"].map((client) => before(t, client, node)));
  const aggregates = "/eth/v2/validator/aggregate_and_proofs";
  assert.deepEqual((await read(teku("/eth/v2/beacon/pool/attestations", [1, 2])))[1].failures, [{ index: "1", message: "bad" }]);
  assert.equal((await read(teku(aggregates, [1, 2])))[1].failures, undefined);
  assert.equal((await read(grandine(aggregates, Array(17).fill(1))))[1].message, "invalid JSON body");
  assert.equal((await nimbus("/eth/v1/validator/sync_committee_contribution?slot=3")).status, 400);
  assert.equal((await read(grandine("/eth/v1/validator/sync_committee_contribution?slot=3")))[1].data.aggregation_bits, "0x00");
});

test("a known block and duties before the fork are answered in the client's way", async (t) => {
  const node = ({ url }) => (url.includes("ptc") ? [400, {}] : [202, { message: "duplicate block" }]);
  const statuses = async (client) => {
    const ask = await before(t, client, node);
    return [(await ask("/eth/v2/beacon/blocks", {})).status, (await ask("/eth/v1/validator/duties/ptc/3", [])).status];
  };
  assert.deepEqual(await Promise.all(["lighthouse", "teku", "grandine"].map(statuses)), [[202, 400], [200, 503], [202, 400]]);
});

test("an early payload and its repetitions fare as with the client", async (t) => {
  // Three offsets, then the signed envelope: an offset, the signature, two offsets, the builder, the block's root.
  const payload = Buffer.alloc(12 + 100 + 80).fill(7, 128, 160);
  payload.writeUInt32LE(12);
  const outcome = async (client) => {
    const has = { block: false, payload: false };
    const ask = await before(t, client, ({ method, url }) => {
      if (method === "GET") return [has.payload && url === `${PAYLOADS}/0x${"07".repeat(32)}` ? 200 : 404, {}];
      has.payload = has.block;
      return has.block ? [200, {}] : [400, { message: "BlockRootUnknown" }];
    });
    const publish = async () => (await ask(PAYLOADS, payload)).status;
    const early = await publish();
    has.block = true;
    return [early, await publish(), await publish(), has.payload];
  };
  assert.deepEqual(await outcome("lighthouse"), [400, 200, 200, true]);
  assert.deepEqual(await outcome("nimbus"), [202, 200, 200, true]);
  assert.deepEqual(await outcome("grandine"), [400, 200, 202, true]);
  assert.deepEqual(await outcome("teku"), [400, 400, 400, false]);
});

test("Prysm tells of a missing payload only when payload attestations are due, and of no other slot", async (t) => {
  const status = async (slots, isPresent, slot = 5) => {
    const data = { payload_present: isPresent, blob_data_available: true };
    const ask = await before(t, "prysm", ({ url }) => [200, { data: url.includes("payload") ? data : clockAt(slots) }]);
    return (await ask(`/eth/v1/validator/payload_attestation_data?slot=${slot}`)).status;
  };
  assert.deepEqual([await status(5.5, true), await status(5.5, false), await status(5.8, false), await status(5.8, true, 4)], [200, 503, 200, 400]);
});

test("an execution client has its limits, lacks its methods and may say at the head that it syncs", async (t) => {
  const node = (_request, { method }) => [200, { result: method === "eth_blockNumber" ? "0x10000" : [] }];
  const [erigon, geth] = await Promise.all(["erigon", "geth"].map((client) => before(t, client, node)));
  const call = (method, ...params) => ({ id: 7, method, params });
  const logs = (toBlock) => call("eth_getLogs", { fromBlock: "0x1", toBlock });
  const { blocks, beyond_head, unknown_method, calls } = EXECUTION_CLIENTS.erigon;
  const [, answers] = await read(erigon("/", [logs("0x2"), logs("0x1000"), logs("0x10001"), call("eth_getHeaderByNumber")]));
  assert.deepEqual(answers.map(({ result, error }) => result ?? error), [[], blocks.error, beyond_head, unknown_method]);
  assert.deepEqual((await read(erigon("/", Array(calls.most + 1).fill(logs("0x2")))))[1], [{ jsonrpc: "2.0", id: 7, error: calls.error }]);
  assert.equal((await read(geth("/", call("eth_syncing"))))[1].result.highestBlock, "0x10000");
});
