// What proxies write down, as the tests need it.
import { Traffic } from "../network/evidence/traffic.mjs";

export const attestationData = ({ slot = 17, root = "0xaa", source = 1, target = 2 } = {}) => ({
  slot: String(slot),
  index: "0",
  beacon_block_root: root,
  source: { epoch: String(source), root: "0x01" },
  target: { epoch: String(target), root: "0x02" },
});

/** A request that was answered; its body is SSZ (a buffer), JSON as it was cut (a text), or an object. */
export const post = (path, body, { status = 200, micros = 5, ...rest } = {}) => ({
  type: "exchange",
  method: "POST",
  path,
  request_micros: micros,
  status,
  ...(Buffer.isBuffer(body) ? { request_base64: body.toString("base64") } : { request_body: typeof body === "string" ? body : JSON.stringify(body) }),
  ...rest,
});

export const voteBy = (validator, data, rest) => post("/eth/v2/beacon/pool/attestations", [{ attester_index: String(validator), data: attestationData(data) }], rest);

export const aggregateBy = (validator, data, rest) =>
  post("/eth/v2/validator/aggregate_and_proofs", [{ message: { aggregator_index: String(validator), aggregate: { data: attestationData(data) } } }], rest);

/** An operator's traffic with one beacon node. */
export function trafficOf(...entries) {
  const traffic = new Traffic();
  for (const entry of entries) traffic.add(entry, "beacon");
  return traffic;
}
