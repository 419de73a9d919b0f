// What subscribes to a node: the files that the handbook prints, and the secrets beside them.
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { repository } from "../lib/layout.mjs";
/** @import { Network } from "./network.mjs" */

/** How an operator is started with the files of `subscribe`. */
export const SUBSCRIBED = { env: { CAPSTAN__EVENTS__SUBSCRIBERS_FILE: "subscribers.toml", CAPSTAN__API__TOKEN_FILE: "api.token" } };

/**
 * The block of the handbook whose first line names this file.
 * @param {string} name
 */
export const printed = (name) => ["EVENTS.md", "WEBHOOKS.md"].map((page) => readFileSync(path.join(repository, "deploy/manual", page), "utf8")).join("").split(`\n# ${name}\n`)[1].split("```")[0];

/**
 * Restarts an operator with these subscribers.
 * @param {Network} net
 * @param {number} operator
 * @param {string} subscribers
 */
export async function subscribe(net, operator, subscribers) {
  const files = { "subscribers.toml": subscribers, "webhook.secret": randomBytes(32).toString("base64"), "api.token": randomBytes(32).toString("hex") };
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(net.layout.operatorDir(operator), name), `${text}\n`, { mode: 0o600 });
  await net.stopOperator(operator);
  await net.restart(operator, SUBSCRIBED);
}

/**
 * Runs a `capstan events` command that needs the token.
 * @template T
 * @param {Network} net
 * @param {number} operator
 * @param {string} command
 * @returns {Promise<T>}
 */
export const act = ({ capstan, layout }, operator, command) =>
  capstan.json("events", command, "--api-url", layout.apiUrl(operator), "--token-file", path.join(layout.operatorDir(operator), "api.token"));
