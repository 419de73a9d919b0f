import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import http from "node:http";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { BeaconApi } from "../lib/beacon-api.mjs";
import { waitFor } from "../lib/wait.mjs";
import { Yardstick } from "../scenarios/default/yardstick.mjs";

const WAIT = { deadlineMillis: 60_000 };

test("the yardstick measures at the first head event of each slot of its window, and at no other", async (t) => {
  const dir = mkdtempSync(path.join(os.tmpdir(), "yardstick-"));
  const server = http.createServer().listen(0, "127.0.0.1");
  const yardstick = new Yardstick();
  t.after(() => {
    yardstick.stop();
    server.close();
    server.closeAllConnections();
    rmSync(dir, { recursive: true });
  });
  await once(server, "listening");
  const asked = once(server, "request", { signal: AbortSignal.timeout(WAIT.deadlineMillis) });
  const beaconUrl = `http://127.0.0.1:${server.address().port}`;
  const network = { layout: { dir, beaconUrl }, beacon: new BeaconApi(beaconUrl) };
  await yardstick.start(network);
  yardstick.measureIn(network, { from: 7, to: 9 });
  const [, stream] = await asked;
  const questions = [];
  server.on("request", (request, response) => {
    questions.push(new URL(request.url, beaconUrl).searchParams.get("slot"));
    response.end("{}");
  });
  const measuredAfter = async (slots, count) => {
    stream.write(slots.map((slot) => `event: head\ndata: {"slot":"${slot}"}\n\n`).join(""));
    await waitFor("a sample", () => yardstick.samples.length >= count, WAIT);
    return yardstick.samples.map(({ slot }) => slot);
  };

  assert.deepEqual(await measuredAfter([6, 7, 7], 1), [7]);
  assert.deepEqual(await measuredAfter([7, 10, 9], 2), [7, 9]);
  assert.deepEqual(questions, ["7", "9"]);
});
