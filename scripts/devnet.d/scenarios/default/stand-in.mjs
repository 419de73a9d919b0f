// A process that stands in for an operator in the yardstick: it does the signatures and disk writes of a vote, and nothing else.
// Each byte that it receives names a step; it sends the byte back when the step is done.
import assert from "node:assert/strict";
import { generateKeyPairSync, sign, verify } from "node:crypto";
import fs from "node:fs";
import net from "node:net";
import { SecretKey, aggregateSignatures, fastAggregateVerify } from "@chainsafe/blst";
import { OPERATORS, SLOTS_PER_EPOCH, clusterIndices } from "../../lib/layout.mjs";
import { STEPS } from "./yardstick.mjs";

/** As long as a consensus message. */
const MESSAGE = Buffer.alloc(585, 1);
const ROOT = MESSAGE.subarray(0, 32);

const [port, file] = process.argv.slice(2);
const history = fs.openSync(file, "w");
fs.unlinkSync(file);
const operatorKey = generateKeyPairSync("rsa", { modulusLength: 2048 });
const shares = Array.from({ length: clusterIndices().length / SLOTS_PER_EPOCH }, (_, index) => SecretKey.fromKeygen(Buffer.alloc(32, index)));
const publicKeys = shares.map((share) => share.toPublicKey());
const signVotes = () => shares.map((share) => share.sign(ROOT));
const votes = signVotes();

/** Signs one message and verifies one of each other operator. */
function exchange() {
  const signature = sign("sha256", MESSAGE, operatorKey.privateKey);
  for (const _ of OPERATORS.slice(1)) assert.ok(verify("sha256", MESSAGE, operatorKey.publicKey, signature));
}

function record() {
  fs.writeSync(history, MESSAGE, 0, MESSAGE.length, 0);
  fs.fdatasyncSync(history);
}

/** @type {Record<(typeof STEPS)[number], (() => unknown)[]>} */
const WORK = {
  proposal: [record, exchange],
  prepare: [exchange],
  commit: [exchange],
  signing: [record, signVotes, exchange],
  verification: [() => assert.ok(fastAggregateVerify(ROOT, publicKeys, aggregateSignatures(votes, true)))],
};

// The process ends with its connection, so it never outlives the check.
const socket = net.connect({ port: Number(port), host: "127.0.0.1", noDelay: true });
socket.on("error", () => socket.destroy());
socket.on("data", (/** @type {Buffer} */ step) => {
  for (const work of WORK[STEPS[step[0]]]) work();
  socket.write(step);
});
