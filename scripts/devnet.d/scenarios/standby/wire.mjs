// What the standby groups have sent, as a listening peer heard it.
import { WIRE_ROLE } from "../../judge/listening.mjs";
import { valueOrNew } from "../../lib/maps.mjs";
import { validatorsOf } from "../../lib/plans.mjs";
import { Tail } from "../../lib/tail.mjs";
import { slotsOf } from "../../lib/window.mjs";
import { listenerLog } from "../../network/setup/testkit.mjs";
import { GROUPS } from "./plan.mjs";
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** @typedef {{ slot: number, role: number, kind: string, operators?: number[], validators: number[], step: string, roots: string[] }} Line */

const READ_EVERY_MILLIS = 200;
const CONSENSUS_ROLES = [WIRE_ROLE.committee, WIRE_ROLE.proposer, WIRE_ROLE.aggregatorCommittee];

export class Wire {
  /**
   * Partial signatures of votes by their slot, with the slot in which they were heard.
   * @type {Map<number, { signer: number, validators: number[], heardIn: number }[]>}
   */
  #votes = new Map();
  /**
   * The different contents of each step of a group.
   * @type {Map<string, Set<string>>}
   */
  #versions = new Map();
  /** @type {Tail<Line>} */
  #tail;

  /** @param {Network} net */
  constructor(net) {
    this.net = net;
    this.#tail = new Tail(listenerLog(net.layout));
    setInterval(() => this.#read(), READ_EVERY_MILLIS).unref();
  }

  #read() {
    for (const { slot, role, kind, operators, validators, step, roots } of this.#tail.read()) {
      if (operators?.length !== 1) continue;
      const [signer] = operators;
      if (role === WIRE_ROLE.committee && kind === "partial_signatures") valueOrNew(this.#votes, slot, () => []).push({ signer, validators, heardIn: this.net.slot });
      if (GROUPS.includes(signer) && CONSENSUS_ROLES.includes(role)) valueOrNew(this.#versions, `${signer}/${slot}/${role}/${step}`, () => new Set()).add(roots.toSorted().join());
    }
  }

  /**
   * The slots in which the operator signed no votes, fewer than another member of its committee, or only in a later slot.
   * @param {number} operator
   * @param {Window} window
   */
  slotsWithoutDuties(operator, window) {
    this.#read();
    const own = new Set(validatorsOf(this.net.plan, operator));
    return [...slotsOf(window)].filter((slot) => {
      const sent = (this.#votes.get(slot) ?? []).filter(({ validators }) => own.has(validators[0]));
      const most = Math.max(...sent.map(({ validators }) => validators.length));
      return !sent.some(({ signer, validators, heardIn }) => signer === operator && validators.length === most && heardIn <= slot);
    });
  }

  claimOneVersion() {
    this.#read();
    const doubled = [...this.#versions].filter(([, roots]) => roots.size > 1).map(([step]) => step);
    const steps = this.#versions.size;
    this.net.report.check("on the wire no consensus step and no signature of a group has two versions", steps > 0 && doubled.length === 0, `${steps} steps, ${doubled.length} doubled ${doubled.join(" ")}`);
  }
}
