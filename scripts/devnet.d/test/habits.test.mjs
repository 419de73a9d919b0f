import assert from "node:assert/strict";
import http from "node:http";
import { test } from "node:test";
import { bodyOf, listen } from "../lib/http.mjs";
import { BEACON_CLIENTS } from "../network/proxy/beacon-habits.mjs";
import { EXECUTION_CLIENTS } from "../network/proxy/execution-habits.mjs";
import { startHabits } from "../network/proxy/habits.mjs";

process.env.LODESTAR_PRESET = "minimal";
const { CLIENTS } = await import("../scenarios/clients/run.mjs");

/** `answer` gives the status and the body of the node behind; returns how to ask the client before it. */
async function before(t, client, answer) {
  const node = http.createServer(async (request, response) => {
    const [status, body] = answer(request, JSON.parse((await bodyOf(request)).toString() || "null"));
    response.writeHead(status).end(JSON.stringify(body));
  });
  const { server, port } = await startHabits(client, Number(new URL(await listen(node)).port));
  t.after(() => [node, server].forEach((one) => one.close().closeAllConnections()));
  return (path, body) => fetch(`http://127.0.0.1:${port}${path}`, body && { method: "POST", body: JSON.stringify(body) });
}

const read = async (asked) => [(await asked).status, await (await asked).json()];

test("the scenario has every client, and each with habits that exist", () => {
  const used = (node) => [...new Set(Object.values(CLIENTS.habits).map((habits) => habits[node]))].sort();
  assert.deepEqual([used("beacon"), used("execution")], [BEACON_CLIENTS, EXECUTION_CLIENTS].map((clients) => Object.keys(clients).sort()));
});

test("a topic that a client lacks is refused, or gives a stream that the node behind knows nothing of", async (t) => {
  const never = () => assert.fail("the node was asked");
  assert.equal((await (await before(t, "nimbus", never))("/eth/v1/events?topics=head,head_v2")).status, 400);
  const silent = await (await before(t, "teku_26_6", never))("/eth/v1/events?topics=head,head_v2");
  assert.equal(silent.status, 200);
  await silent.body.cancel();
});

test("Prysm keeps its first data of a slot, and has none of the slot before", async (t) => {
  let asked = 0;
  const clock = { genesis_time: String(Math.floor(Date.now() / 1000) - 5 * 3600), SECONDS_PER_SLOT: "3600", SLOT_DURATION_MS: "3600000" };
  const ask = await before(t, "prysm", ({ url }) => [200, { data: url.includes("attestation_data") ? ++asked : clock }]);
  const data = (slot) => read(ask(`/eth/v1/validator/attestation_data?slot=${slot}`));
  assert.deepEqual([await data(5), await data(5), (await data(4))[0]], [[200, { data: 1 }], [200, { data: 1 }], 400]);
});

test("refusals and nothing come in the client's form", async (t) => {
  const node = ({ method }) => (method === "POST" ? [400, { failures: [{ index: 1, message: "bad" }] }] : [404, {}]);
  const [teku, nimbus, grandine] = await Promise.all(["teku_26_6", "nimbus", "grandine"].map((client) => before(t, client, node)));
  const aggregates = "/eth/v2/validator/aggregate_and_proofs";
  assert.deepEqual((await read(teku("/eth/v2/beacon/pool/attestations", [1, 2])))[1].failures, [{ index: "1", message: "bad" }]);
  assert.equal((await read(teku(aggregates, [1, 2])))[1].failures, undefined);
  assert.equal((await read(grandine(aggregates, Array(17).fill(1))))[1].message, "invalid JSON body");
  assert.equal((await nimbus("/eth/v1/validator/sync_committee_contribution?slot=3")).status, 400);
  assert.equal((await read(grandine("/eth/v1/validator/sync_committee_contribution?slot=3")))[1].data.aggregation_bits, "0x00");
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
