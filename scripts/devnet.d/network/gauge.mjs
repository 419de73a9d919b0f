// A process that makes BLS signatures as fast as the machine lets it, for `machine.mjs`. It says when it is ready, and begins when it is told to.
import { SecretKey } from "@chainsafe/blst";
/** @import { Reading } from "./machine.mjs" */

const INTERVALS = 5;
const INTERVAL_MILLIS = 600;

const key = SecretKey.fromKeygen(Buffer.alloc(32, 1));
const root = Buffer.alloc(32, 2);

/** @returns {Reading} */
function read() {
  const [begun, before] = [performance.now(), process.cpuUsage()];
  let signatures = 0;
  do {
    key.sign(root);
    signatures += 1;
  } while (performance.now() - begun < INTERVAL_MILLIS);
  const { user, system } = process.cpuUsage(before);
  return { signatures, seconds: (performance.now() - begun) / 1000, processorSeconds: (user + system) / 1e6 };
}

// The listener keeps it alive until its parent ends it, or is gone.
process.on("message", () => process.send?.(Array.from({ length: INTERVALS }, read)));
process.send?.("ready");
