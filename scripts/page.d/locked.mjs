// The page of a running node that has a token.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import path from "node:path";
import { listen } from "../devnet.d/lib/http.mjs";
import { built } from "../devnet.d/lib/programs.mjs";
import { waitFor } from "../devnet.d/lib/wait.mjs";
import { demandText } from "./browser.mjs";
import { lookAgain, lookUntil } from "./demands.mjs";
/** @import { Page } from "playwright-core" */
/** @import { Story } from "./check.mjs" */

const FIRST = "the-first-token-of-this-node";
const SECOND = "the-second-token-of-this-node";

const NETWORK = `name = "local"
preset = "minimal"
chain_id = 31337
contract = "0x00000000000000000000000000000000000c0ffe"
deploy_block = 1
follow_distance = 0
seconds_per_slot = 3
total_ethereum_validators = 1000
discovery_protocol_id = "0x737376647635"
bootnodes = []
domains = { alan = "0x00000402", boole = "0x00000403" }
forks = { alan = 0 }
`;

async function freePort() {
  const server = createServer();
  const { port } = new URL(await listen(server));
  await once(server.close(), "close");
  return port;
}

/** @param {string} clients their address @param {string} port of the API */
const configuration = async (clients, port) => `data_dir = "data"
network.file = "network.toml"
execution.urls = ["${clients}"]
beacon.urls = ["${clients}"]
observer.owners = ["0x${"11".repeat(20)}"]
p2p = { listen = "127.0.0.1", external_address = "127.0.0.1", tcp_port = ${await freePort()}, udp_port = ${await freePort()} }
api = { port = ${port}, token_file = "api.token", require_token = true }
`;

/** @param {Page} page @param {string} token */
async function enter(page, token) {
  await page.locator("#token").fill(token);
  await page.keyboard.press("Enter");
}

/** @param {Parameters<Story>[0]} stage @param {string} url @param {() => void} replaceToken */
async function useToken({ page, picture }, url, replaceToken) {
  await page.goto(`${url}/?slot=7`);
  await demandText(page, "#state", /Token needed.*api\.token_file/s);
  await enter(page, "not-the-token-of-this-node");
  await demandText(page, "#login-refusal", /^The node refused that token\.$/);
  await picture("token");
  await enter(page, "ein Schlüssel");
  await demandText(page, "#login-refusal", /That is no token/);
  await enter(page, ` ${FIRST} `);
  await demandText(page, "h1", /^Not ready$/);
  await page.reload();
  await demandText(page, "h1", /^Not ready$/);
  assert.equal(page.url(), `${url}/?slot=7`);

  replaceToken();
  await lookUntil(page, "#login-refusal", /no longer accepts/);
  let requests = 0;
  page.on("request", () => (requests += 1));
  await lookAgain(page);
  await page.waitForTimeout(500);
  assert.equal(requests, 0, "it goes on asking without a token");
  await enter(page, SECOND);
  await demandText(page, "h1", /^Not ready$/);
}

/** @type {Story} */
async function withToken(stage) {
  const program = built("capstan");
  assert.ok(existsSync(program), `there is no ${program}: run cargo build`);
  const folder = mkdtempSync(path.join(tmpdir(), "capstan-page-"));
  const write = (/** @type {string} */ name, /** @type {string} */ text) => writeFileSync(path.join(folder, name), text, { mode: 0o600 });
  // a node answers before its clients do
  const clients = createServer((_, response) => response.writeHead(503).end());
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  write("network.toml", NETWORK);
  write("api.token", FIRST);
  write("capstan.toml", await configuration(await listen(clients), port));
  const node = spawn(program, ["run", "--config", "capstan.toml"], { cwd: folder, stdio: ["ignore", "ignore", "pipe"] });
  const ended = once(node, "close");
  let log = "";
  node.stderr.on("data", (text) => (log += text));
  const replaceToken = () => {
    write("api.token", SECOND);
    execFileSync(program, ["reload", "--config", "capstan.toml"], { cwd: folder, stdio: "pipe" });
  };
  try {
    await waitFor("the node's API", async () => node.exitCode !== null || (await fetch(`${url}/livez`).then(({ ok }) => ok, () => false)));
    assert.equal(node.exitCode, null, log);
    await useToken(stage, url, replaceToken);
  } finally {
    node.kill("SIGKILL");
    await ended;
    clients.close().closeAllConnections();
    rmSync(folder, { recursive: true });
  }
}

/** @type {Record<string, Story>} */
export const LOCKED = { "a running node's token is asked for, refused and replaced in words": withToken };
