// What the chart's check cannot do without.
import { spawnSync } from "node:child_process";
import { needsIsolation } from "../devnet.d/lib/isolation.mjs";

export const PARTS = ["templates", "forms", "duties"];
const KUBERNETES = ["kubectl", "kube-apiserver", "kube-controller-manager", "kube-scheduler"];

const isMissing = (/** @type {string} */ tool) => spawnSync("sh", ["-c", 'command -v "$0"', tool]).status !== 0;

/** Throws where these parts cannot run. */
export function needsChartTools(parts = PARTS) {
  const runsPods = parts.some((part) => part !== "templates");
  const missing = ["helm", ...(runsPods ? KUBERNETES : [])].filter(isMissing);
  if (missing.length > 0) {
    throw new Error(`not on PATH: ${missing.join(", ")}. Install them, as with \`micromamba create -p DIR -c conda-forge kubernetes-helm kubernetes-server kubernetes-client\`, and add DIR/bin`);
  }
  if (!runsPods) return;
  if (process.getuid?.() !== 0 || ["buildah", "openssl", "nsenter", "setpriv"].some(isMissing)) {
    throw new Error("pods take root on Linux, and: apt-get install buildah openssl util-linux. The part templates does without");
  }
  needsIsolation();
}
