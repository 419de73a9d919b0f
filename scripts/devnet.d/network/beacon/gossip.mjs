// What beacon nodes of one network tell each other, over their REST layers in place of p2p: everything that one of them
// accepted from an operator goes to the others once, collected for a few milliseconds.
//
// A node can be cut off (SIGUSR2 cuts, and again reconnects): it hears nothing of its peers and refuses blocks, so its
// head stays where it is while it serves on. Reconnected, it fetches what it missed from its first peer.
import { AsyncLocalStorage } from "node:async_hooks";
import { WireFormat, getClient, routes } from "@lodestar/api";
import { messageOf } from "../../lib/errors.mjs";
/** @import { BeaconChain } from "../../node_modules/@lodestar/beacon-node/lib/chain/index.js" */
/** @import { INetwork } from "../../node_modules/@lodestar/beacon-node/lib/network/index.js" */
/** @import { ApiClient } from "@lodestar/api" */
/** @import { BeaconApiMethods } from "@lodestar/api/beacon/server" */
/** @import { BeaconConfig } from "@lodestar/config" */
/** @import { SignedAggregateAndProof, SignedBeaconBlock, SingleAttestation, altair, gloas, phase0 } from "@lodestar/types" */
/** @import { Logger } from "@lodestar/utils" */
/** @import { FastifyInstance } from "fastify" */

const RELAYED = "x-relayed";
/** Objects of one kind that come within this time go in one request. */
const COLLECT_MILLIS = 5;
/**
 * What nodes tell each other, by kind.
 * @typedef {object} Messages
 * @property {SignedBeaconBlock} block
 * @property {SingleAttestation} attestation
 * @property {SignedAggregateAndProof} aggregate
 * @property {altair.SyncCommitteeMessage} syncMessage
 * @property {altair.SignedContributionAndProof} contribution
 * @property {phase0.SignedVoluntaryExit} exit
 * @property {gloas.SignedExecutionPayloadEnvelope} envelope
 * @property {gloas.PayloadAttestationMessage} payloadAttestation
 * @property {gloas.SignedProposerPreferences} preferences
 */

/** @typedef {{ assertOk(): void }} Answer */

/** @type {Set<keyof Messages>} */
const URGENT = new Set(["block", "envelope"]);
const KNOWN = "ALREADY_KNOWN";
const BLOCKS = /^\/eth\/v\d\/beacon\/(blinded_)?blocks/;

export class Gossip {
  #peers;
  #logger;
  /** @type {AsyncLocalStorage<{ isRelayed: boolean }>} */
  #request = new AsyncLocalStorage();
  /** @type {{ [K in keyof Messages]: Set<Messages[K]> }} */
  #waiting = {
    block: new Set(),
    attestation: new Set(),
    aggregate: new Set(),
    syncMessage: new Set(),
    contribution: new Set(),
    exit: new Set(),
    envelope: new Set(),
    payloadAttestation: new Set(),
    preferences: new Set(),
  };
  #toldSlot = -1;
  /** @type {Set<number>} */
  #told = new Set();
  #isCut = false;

  /** @param {{ peers: string[], config: BeaconConfig, logger: Logger }} input */
  constructor({ peers, config, logger }) {
    const globalInit = { requestWireFormat: WireFormat.json, timeoutMs: 5_000, retries: 0, headers: { [RELAYED]: "1" } };
    this.#peers = peers.map((baseUrl) => getClient({ baseUrl, globalInit }, { config }));
    this.#logger = logger;
    /**
     * What the beacon node calls to publish, by name. Contributions and aggregates go as they came, signed.
     * @type {Partial<INetwork>}
     */
    this.publishers = {
      publishBeaconBlock: (signedBlock) => this.#tell("block", signedBlock),
      publishBeaconAttestation: (attestation) => this.#tell("attestation", attestation),
      publishBeaconAggregateAndProof: (signed) => this.#tell("aggregate", signed),
      publishSyncCommitteeSignature: (signature) => this.#tellOnce(signature),
      publishContributionAndProof: (signed) => this.#tell("contribution", signed),
      publishVoluntaryExit: (exit) => this.#tell("exit", exit),
      publishSignedExecutionPayloadEnvelope: (signed) => this.#tell("envelope", signed),
      publishPayloadAttestationMessage: (message) => this.#tell("payloadAttestation", message),
      publishProposerPreferences: (signed) => this.#tell("preferences", signed),
    };
  }

  /** Whether a peer has sent the request that is being served. */
  get isRelayed() {
    return this.#request.getStore()?.isRelayed === true;
  }

  /**
   * Looks at every request of `server`: what a peer sent is not told again, and a node that is cut off hears neither.
   * @param {FastifyInstance} server
   * @param {{ chain: BeaconChain, api: BeaconApiMethods }} node
   */
  listen(server, { chain, api }) {
    server.addHook("onRequest", (request, reply, done) => {
      const isRelayed = request.headers[RELAYED] !== undefined;
      if (this.#isCut && request.method === "POST" && (isRelayed || BLOCKS.test(request.url))) {
        reply.code(503).send({ code: 503, message: "cut off" });
        return;
      }
      this.#request.run({ isRelayed }, done);
    });
    process.on("SIGUSR2", () => {
      this.#isCut = !this.#isCut;
      this.#logger.info(this.#isCut ? "cut off" : "reconnected");
      if (!this.#isCut) this.#catchUp(chain, api).catch((error) => this.#logger.error("cannot catch up", {}, error));
    });
  }

  /**
   * @template {keyof Messages} K
   * @param {K} kind
   * @param {Messages[K]} object
   */
  async #tell(kind, object) {
    if (this.isRelayed || this.#isCut || this.#peers.length === 0) return 0;
    const waiting = this.#waiting[kind];
    // blocks and their payloads do not wait: everything else is about them
    if (waiting.size === 0) setTimeout(() => this.#flush(kind), URGENT.has(kind) ? 0 : COLLECT_MILLIS);
    waiting.add(object);
    return this.#peers.length;
  }

  /**
   * The beacon node takes a sync message as often as it comes, and publishes it each time and to each subnet.
   * @param {altair.SyncCommitteeMessage} signature
   */
  async #tellOnce(signature) {
    if (signature.slot > this.#toldSlot) {
      this.#toldSlot = signature.slot;
      this.#told.clear();
    }
    if (signature.slot === this.#toldSlot && this.#told.has(signature.validatorIndex)) return 0;
    this.#told.add(signature.validatorIndex);
    return this.#tell("syncMessage", signature);
  }

  /**
   * @template {keyof Messages} K
   * @param {K} kind
   */
  #flush(kind) {
    const objects = [...this.#waiting[kind]];
    this.#waiting[kind].clear();
    for (const peer of this.#peers) {
      send[kind](peer, objects)
        .then((answers) => answers.forEach((answer) => answer.assertOk()))
        .catch((error) => {
          // operators publish to every node themselves, and often before a peer tells of it
          const reason = messageOf(error);
          if (!reason.includes(KNOWN)) this.#logger.warn("a peer refused", { kind, reason });
        });
    }
  }

  /**
   * The blocks since the own head, in order.
   * @param {BeaconChain} chain
   * @param {BeaconApiMethods} api
   */
  async #catchUp(chain, api) {
    const [peer] = this.#peers;
    const from = chain.forkChoice.getHead().slot + 1;
    for (let slot = from; slot <= chain.clock.currentSlot; slot++) {
      const answer = await peer.beacon.getBlockV2({ blockId: slot });
      if (!answer.ok) continue; // an empty slot
      await this.#request.run({ isRelayed: true }, () => api.beacon.publishBlockV2({ signedBlockContents: contentsOf(answer.value()), broadcastValidation: routes.beacon.BroadcastValidation.none }));
      if (answer.meta().version !== "gloas") continue;
      const payload = await peer.beacon.getSignedExecutionPayloadEnvelope({ blockId: slot });
      if (!payload.ok) continue; // it never came
      await this.#request.run({ isRelayed: true }, () => api.beacon.publishExecutionPayloadEnvelope({ signedEnvelopeOrContents: envelopeOf(payload.value()) }));
    }
    this.#logger.info("caught up", { from, head: chain.forkChoice.getHead().slot });
  }
}

/**
 * No payload of this network carries blobs.
 * @param {SignedBeaconBlock} signedBlock
 */
const contentsOf = (signedBlock) => ({ signedBlock, kzgProofs: [], blobs: [] });

/** @param {gloas.SignedExecutionPayloadEnvelope} signedExecutionPayloadEnvelope */
const envelopeOf = (signedExecutionPayloadEnvelope) => ({ signedExecutionPayloadEnvelope, kzgProofs: [], blobs: [] });

/**
 * How each kind is sent to a peer: all in one request where the API takes lists.
 * @type {{ [K in keyof Messages]: (peer: ApiClient, objects: Messages[K][]) => Promise<Answer[]> }}
 */
const send = {
  block: (peer, blocks) => Promise.all(blocks.map((block) => peer.beacon.publishBlockV2({ signedBlockContents: contentsOf(block) }))),
  attestation: async (peer, signedAttestations) => [await peer.beacon.submitPoolAttestationsV2({ signedAttestations })],
  aggregate: async (peer, signedAggregateAndProofs) => [await peer.validator.publishAggregateAndProofsV2({ signedAggregateAndProofs })],
  syncMessage: async (peer, signatures) => [await peer.beacon.submitPoolSyncCommitteeSignatures({ signatures })],
  contribution: async (peer, contributionAndProofs) => [await peer.validator.publishContributionAndProofs({ contributionAndProofs })],
  envelope: (peer, envelopes) =>
    Promise.all(envelopes.map((signed) => peer.beacon.publishExecutionPayloadEnvelope({ signedEnvelopeOrContents: envelopeOf(signed) }))),
  payloadAttestation: async (peer, payloadAttestationMessages) => [await peer.beacon.submitPayloadAttestationMessages({ payloadAttestationMessages })],
  preferences: async (peer, signedProposerPreferences) => [await peer.validator.submitProposerPreferences({ signedProposerPreferences })],
  exit: (peer, exits) => Promise.all(exits.map((signedVoluntaryExit) => peer.beacon.submitPoolVoluntaryExit({ signedVoluntaryExit }))),
};
