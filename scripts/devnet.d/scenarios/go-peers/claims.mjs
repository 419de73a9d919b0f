// The verdicts of the scenario go-peers on its gossip; the chain has the usual ones.
import { countBy } from "../../lib/maps.mjs";
import { examples } from "../../lib/report.mjs";
import { operatorName } from "../../network/setup/operators.mjs";
import { brokenEnds, distancesOf, isOperator, judgeCut, judgeLosses, judgeOddities, refusalsOfHonestNodes, requestsToOperators, viewsIn } from "./judge.mjs";
import { DISTANCE, GO_PEERS, LINKS, ODD, SHORT_KEY, VERSIONS } from "./plan.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Line, Outage, View } from "./judge.mjs" */

/** @typedef {{ lines: Line[], views: View[], outages: Outage[], operators: string[] }} Seen */

/** Slots after a cut in which messages must pass again. */
const HEALED_SLOTS = 4;

/** @param {number[]} numbers */
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/**
 * @template T
 * @param {T[]} items
 * @param {(item: T) => string} nameOf
 */
const counted = (items, nameOf) => examples([...countBy(items, nameOf)], ([name, count]) => `${name} (${count})`);

/**
 * That the network was the one that is promised.
 * @param {Network} net
 * @param {Seen} seen
 */
function claimSetting({ report, plan }, { lines, views, operators }) {
  const libraries = countBy(new Map(lines.flatMap((line) => (line.type === "started" ? [[line.by, line.library]] : []))).values(), String);
  report.check("the Go peers run two versions of go-libp2p-pubsub", libraries.size === VERSIONS.length, [...libraries].map(([library, count]) => `${count} of ${library}`).join(", "));
  const distances = distancesOf(views, operators);
  report.check(`no two operators were ever fewer than ${DISTANCE} hops apart`, distances.every((hops) => hops === DISTANCE), distances.join(", "));
  const last = [...new Map(lines.filter((line) => line.type === "sample").map((line) => [line.by, line])).values()];
  const lost = sum(last.map(({ lostSegments = 0 }) => lostSegments));
  report.check("segments were lost", lost > 0, `${lost} segments`);
  const { byOldId, byNewId } = requestsToOperators(views);
  report.check("Go peers asked operators for announced messages, before and after Glamsterdam", byOldId > 0 && byNewId > 0, `${byOldId} by the old id, ${byNewId} by the new one`);
  const signed = ["alan", "boole"].map((fork) => ({ fork, counts: plan.operators.map((operator) => Math.max(...last.map(({ signatures }) => signatures?.[fork][operator] ?? 0))) }));
  report.check(
    `Go peers verified signatures of every operator on the topic and with the domain of each fork; the key of operator ${SHORT_KEY.operator} has ${SHORT_KEY.bits} bits`,
    signed.every(({ counts }) => counts.every((count) => count > 0)),
    signed.map(({ fork, counts }) => `${fork} ${counts.join(", ")}`).join("; "),
  );
}

/**
 * @param {Network} net
 * @param {Seen} seen
 */
function claimOddities({ report }, { lines, operators, outages }) {
  const { sent, counts, missing } = judgeOddities(lines, operators, outages);
  const oddities = new Set(counts.map(({ oddity }) => oddity)).size;
  const [direct, forwarded] = [true, false].map((isDirect) => sum(counts.filter(({ route }) => (route === "operator") === isDirect).map(({ taken }) => taken)));
  report.check(
    "every oddity came to every operator by each of its ways, and was passed on unless it has no author",
    oddities > 0 && missing.length === 0,
    `${oddities} oddities in ${sent} messages: ${forwarded} arrivals through honest Go peers, ${direct} directly${examples(missing, ({ oddity, route, operator, came }) => `${oddity} by ${route} ${came > 0 ? "not passed on by" : "not at"} ${operator},`)}`,
  );
}

/**
 * @param {Network} net
 * @param {Seen} seen
 */
function claimScores({ report }, { lines, views }) {
  const honest = views.filter(({ peer }) => peer !== ODD);
  const directions = {
    "no Go peer ever scored an operator below zero": honest.filter(({ peer }) => isOperator(peer)),
    "no operator ever scored an honest Go peer below zero": honest.filter(({ by }) => isOperator(by)),
    "no Go peer ever scored another honest one below zero": honest.filter(({ by, peer }) => !isOperator(by) && !isOperator(peer)),
  };
  for (const [claim, all] of Object.entries(directions)) {
    const scores = all.map(({ score }) => score).sort((a, b) => a - b);
    const [lowest = 0, highest = 0] = [scores[0], scores.at(-1)];
    report.check(claim, lowest >= 0 && highest > 0, `${all.length} samples from ${lowest.toFixed(2)} to ${highest.toFixed(2)}${counted(all.filter(({ score }) => score < 0), ({ by, peer }) => `${peer} at ${by}`)}`);
  }
  const refused = refusalsOfHonestNodes(lines);
  report.check("no Go peer rejected or ignored a message of an honest node, except repeats in the epoch of Glamsterdam", refused.length === 0, `${refused.length}${counted(refused, ({ peer, why }) => `${why} from ${peer}`)}`);
  const ofOdd = new Map(views.filter(({ peer }) => peer === ODD).map(({ by, score }) => [by, score]));
  const neighbours = LINKS.filter(({ from }) => from === ODD).map(({ to }) => to);
  const lenient = neighbours.filter((name) => !((ofOdd.get(name) ?? 0) < 0));
  report.check("negative control: one forged signature puts the odd peer below zero at each neighbour, Go or Capstan", lenient.length === 0, `${neighbours.length - lenient.length} of ${neighbours.length}${examples(lenient)}`);
}

/**
 * @param {Network} net
 * @param {Seen} seen
 */
function claimStreams(net, { lines, views, outages }) {
  const { report } = net;
  const { planned, unplanned } = judgeLosses(lines, outages);
  report.check(
    "no stream was lost that the scenario did not cut",
    planned > 0 && unplanned.length === 0,
    `${unplanned.length} lost, and ${planned} in restarts and cuts${examples(unplanned, ({ by, peer, what, millis }) => `${by} and ${peer} in slot ${net.slotAt(millis)}: ${what},`)}`,
  );
  for (const cut of outages.filter(({ peer }) => peer !== undefined)) {
    const { wasUnseen, received, sent } = judgeCut(views, cut, HEALED_SLOTS * net.slotMillis);
    const { version } = GO_PEERS.find(({ name }) => name === cut.node) ?? {};
    report.check(`after a cut that ${cut.node} (${version}) did not see, messages pass both ways again`, wasUnseen && received > 0 && sent > 0, `${received} from ${cut.peer}, ${sent} to it; it ${wasUnseen ? "held" : "never held"} two connections`);
  }
  const { ends, broken } = brokenEnds(views, LINKS);
  report.check("in the end both ends of every link are connected, and know the other's topic", broken.length === 0, `${ends - broken.length} of ${ends}${examples(broken)}`);
}

/**
 * @param {Network} net
 * @param {Line[]} lines
 * @param {Outage[]} outages
 */
export function claimGossip(net, lines, outages) {
  const seen = { lines, views: viewsIn(lines), outages, operators: net.plan.operators.map(operatorName) };
  for (const claim of [claimSetting, claimOddities, claimScores, claimStreams]) claim(net, seen);
}
