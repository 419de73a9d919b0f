// A test server with web3signer's API, over mutual TLS. It is not web3signer and has no slashing protection; Lodestar reads the objects and computes the roots.
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import path from "node:path";
import { text } from "node:stream/consumers";
import { SecretKey } from "@chainsafe/blst";
import * as params from "@lodestar/params";
import { computeDomain, computeSigningRoot } from "@lodestar/state-transition";
import { ssz } from "@lodestar/types";
import { bytesOf } from "../../lib/hex.mjs";
import { decrypt } from "./secrets.mjs";

/**
 * Each request type with its domain, its SSZ type, and where the object is in the body.
 * @type {Record<string, [Uint8Array, { fromJson(json: unknown): unknown, hashTreeRoot(value: unknown): Uint8Array }, ...string[]]>}
 */
export const REQUESTS = {
  ATTESTATION: [params.DOMAIN_BEACON_ATTESTER, ssz.phase0.AttestationData, "attestation"],
  BLOCK_V2: [params.DOMAIN_BEACON_PROPOSER, ssz.phase0.BeaconBlockHeader, "beacon_block", "block_header"],
  RANDAO_REVEAL: [params.DOMAIN_RANDAO, ssz.Epoch, "randao_reveal", "epoch"],
  AGGREGATION_SLOT: [params.DOMAIN_SELECTION_PROOF, ssz.Slot, "aggregation_slot", "slot"],
  AGGREGATE_AND_PROOF_V2: [params.DOMAIN_AGGREGATE_AND_PROOF, ssz.electra.AggregateAndProof, "aggregate_and_proof", "data"],
  SYNC_COMMITTEE_MESSAGE: [params.DOMAIN_SYNC_COMMITTEE, ssz.Root, "sync_committee_message", "beacon_block_root"],
  SYNC_COMMITTEE_SELECTION_PROOF: [params.DOMAIN_SYNC_COMMITTEE_SELECTION_PROOF, ssz.altair.SyncAggregatorSelectionData, "sync_aggregator_selection_data"],
  SYNC_COMMITTEE_CONTRIBUTION_AND_PROOF: [params.DOMAIN_CONTRIBUTION_AND_PROOF, ssz.altair.ContributionAndProof, "contribution_and_proof"],
  VOLUNTARY_EXIT: [params.DOMAIN_VOLUNTARY_EXIT, ssz.phase0.VoluntaryExit, "voluntary_exit"],
  VALIDATOR_REGISTRATION: [params.DOMAIN_APPLICATION_BUILDER, ssz.bellatrix.ValidatorRegistrationV1, "validator_registration"],
};

/**
 * What Gloas adds or changes.
 * @type {typeof REQUESTS}
 */
export const GLOAS_REQUESTS = {
  AGGREGATE_AND_PROOF_V2: [params.DOMAIN_AGGREGATE_AND_PROOF, ssz.gloas.AggregateAndProof, "aggregate_and_proof", "data"],
  PAYLOAD_ATTESTATION_MESSAGE: [params.DOMAIN_PTC_ATTESTER, ssz.gloas.PayloadAttestationData, "payload_attestation_message", "data"],
  PROPOSER_PREFERENCES: [params.DOMAIN_PROPOSER_PREFERENCES, ssz.gloas.ProposerPreferences, "proposer_preferences", "data"],
};

/**
 * Listens until `close`. `signed` has the request types that it has signed, `errors` what it could not read or found another root for.
 * @param {{ dir: string, port: number }} machine
 * @param {string} genesisVersion
 */
export function startWeb3Signer({ dir, port }, genesisVersion) {
  /** @type {Map<string, SecretKey>} */
  const keys = new Map();
  /** @type {Set<string>} */
  const signed = new Set();
  /** @type {string[]} */
  const errors = [];

  /**
   * @param {string} route
   * @param {string} content
   */
  function answer(route, content) {
    if (route === "GET /upcheck") return "OK";
    if (route === "GET /eth/v1/keystores") return { data: [...keys.keys()].map((key) => ({ validating_pubkey: key })) };
    const body = JSON.parse(content);
    if (route === "POST /eth/v1/keystores") {
      const key = SecretKey.fromBytes(decrypt(JSON.parse(body.keystores[0]).crypto, body.passwords[0]));
      keys.set(key.toPublicKey().toHex(), key);
      return { data: [{ status: "imported" }] };
    }
    const key = keys.get(route.replace("POST /api/v1/eth2/sign/", ""));
    if (!key) return null;
    const gloas = GLOAS_REQUESTS[body.type];
    const isOfGloas = gloas && body[gloas[2]].version === "GLOAS";
    const [kind, type, ...fields] = isOfGloas ? gloas : REQUESTS[body.type];
    const { fork, genesis_validators_root: genesis } = body.fork_info ?? {};
    const domain = body.type === "VALIDATOR_REGISTRATION" ? computeDomain(kind, bytesOf(genesisVersion), Buffer.alloc(32)) : computeDomain(kind, bytesOf(fork.current_version), bytesOf(genesis));
    const root = computeSigningRoot(ssz.Root, type.hashTreeRoot(type.fromJson(fields.reduce((outer, field) => outer[field], body))), domain);
    if (!bytesOf(body.signingRoot).equals(root)) throw new Error(`another signing root for ${body.type}`);
    signed.add(isOfGloas ? `${body.type} of Gloas` : body.type);
    return { signature: key.sign(root).toHex() };
  }

  const [ca, cert, key] = ["ca.pem", "signer.pem", "signer.key"].map((name) => readFileSync(path.join(dir, name)));
  const server = createServer({ ca, cert, key, requestCert: true }, async (request, response) => {
    try {
      const body = answer(`${request.method} ${request.url}`, await text(request));
      response.writeHead(body ? 200 : 404).end(JSON.stringify(body));
    } catch (error) {
      errors.push(String(error));
      response.writeHead(400).end();
    }
  });
  server.listen(port, "127.0.0.1");
  return { signed, errors, close: () => server.close().closeAllConnections() };
}
