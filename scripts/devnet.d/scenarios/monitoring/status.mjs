// That a node says the same in every form: `/v1/status`, `capstan status`, the metrics, `/v1/validators` and `/v1/committees`.
import { metricIn } from "../../lib/capstan.mjs";
import { outputOf } from "../../lib/command.mjs";
import { request } from "../../lib/http.mjs";
import { sleep } from "../../lib/wait.mjs";
/** @import { Status, ValidatorState } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** The forms are asked one after the other, so a change may come between them. They must agree within so many slots. */
const SOON = 3;

/** @typedef {{ committee_id: string, state: string, taking_part: number, silent: number[] }} Committee */
/** @typedef {{ status: Status, told: string, metrics: string, validators: ValidatorState[], committees: Committee[] }} Account */

/**
 * What should be said: a `note`, the state of `validators`, and that the committee of the validator `of` lacks the operator `silent` and can spare no other.
 * @typedef {{ note?: RegExp, validators?: { key: string, state: string, because: RegExp }[], committee?: { of: string, silent: number } }} Expected
 */

/**
 * Where the forms differ from each other, or from what is expected.
 * @param {Account} account
 * @param {Expected} expected
 */
export function faultsIn({ status, told, metrics, validators, committees }, { note, validators: named = [], committee }) {
  const faults = [];
  if (metricIn(metrics, "capstan_ready") !== Number(status.ready) || !told.startsWith(status.ready ? "ready," : "NOT READY,")) faults.push("the forms differ on readiness");
  if (note && !(status.ready && status.notes.some((text) => note.test(text)))) faults.push(`it is not ready with a note like ${note}`);
  if (String(status.causes.map(({ sentence }) => sentence).sort()) !== String([...status.not_ready_because, ...status.notes].sort())) faults.push("the causes are not the reasons and the notes");
  // The causes stand indented below the first line. A consequence may be told in other words, and a remedy is no cause.
  const lines = (/^.*((?:\n {2}.*)*)/.exec(told)?.[1] ?? "").split("\n").filter((line) => line && !line.startsWith("    -> "));
  const isTold = status.causes.every(({ code, sentence, explained_by: root }) => lines.some((line) => line.endsWith(root ? ` [${code}]` : ` ${sentence} [${code}]`)));
  if (!isTold || lines.length !== status.causes.length) faults.push("capstan status says something else than /v1/status");
  const validator = (/** @type {string} */ key) => validators.find((one) => one.public_key === key);
  for (const { key, state, because } of named) {
    const found = validator(key);
    if (found?.state !== state || !because.test(found.because)) faults.push(`validator ${key.slice(0, 10)} is ${found ? `${found.state}: ${found.because}` : "not there"}`);
  }
  if (committee) {
    const id = validator(committee.of)?.committee_id;
    const found = committees.find((one) => one.committee_id === id);
    if (found?.state !== "needs_everyone" || found.taking_part !== 3 || String(found.silent) !== String(committee.silent)) faults.push(`/v1/committees says ${JSON.stringify(found)}`);
    if (!new RegExp(`^capstan_committee_spare_operators\\{committee="${id}".* 0$`, "m").test(metrics)) faults.push("the metric has an operator to spare");
    if (!told.split("\nclusters").at(1)?.includes("no operator to spare")) faults.push("the foot of capstan status has an operator to spare");
  }
  return faults;
}

/**
 * @param {Network} net
 * @param {number} operator
 * @param {string} claim
 * @param {Expected} expected
 */
export async function claimStatus({ layout, program, report, slotMillis }, operator, claim, expected) {
  const url = layout.apiUrl(operator);
  const ask = async () => ({
    status: await request(`${url}/v1/status`),
    told: await outputOf(program, ["status", "--config", layout.configFile(operator)]),
    metrics: await (await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(10_000) })).text(),
    validators: (await request(`${url}/v1/validators`)).validators,
    committees: (await request(`${url}/v1/committees`)).committees,
  });
  let faults = faultsIn(await ask(), expected);
  for (const end = Date.now() + SOON * slotMillis; faults.length > 0 && Date.now() < end; faults = faultsIn(await ask(), expected)) await sleep(slotMillis / 8);
  report.check(`operator ${operator} says in every form ${claim}`, faults.length === 0, faults.join("; ") || "they agree");
}
