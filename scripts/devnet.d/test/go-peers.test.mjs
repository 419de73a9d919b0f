// The judges of the scenario go-peers must notice what it is there to find.
import assert from "node:assert/strict";
import { test } from "node:test";
import { brokenEnds, distancesOf, judgeCut, judgeLosses, judgeOddities, refusalsOfHonestNodes, requestsToOperators } from "../scenarios/go-peers/judge.mjs";
import { FULL, GO_PEERS, LINKS } from "../scenarios/go-peers/plan.mjs";

const OPERATORS = [1, 2, 3, 4].map((number) => `operator-${number}`);
const view = (by, peer, more) => ({ by, peer, connections: 1, isSubscribed: true, ...more });
const whole = LINKS.flatMap(({ from, to }) => [view(from, to), view(to, from)]);

test("the operators are four hops apart, and a shortcut shows", () => {
  assert.ok(GO_PEERS.length > 20);
  assert.deepEqual(distancesOf(whole, OPERATORS), [4, 4, 4, 4, 4, 4]);
  assert.deepEqual(distancesOf([...whole, view("operator-3", "operator-4")], OPERATORS), [4, 4, 4, 4, 4, 1]);
  assert.deepEqual(distancesOf([], OPERATORS.slice(2)), [Infinity]);
});

test("Go peers of both versions are restarted and cut", () => {
  for (const kind of ["cut", "restart"]) {
    const names = FULL.mishaps.flatMap((mishap) => mishap[kind] ?? []);
    assert.equal(new Set(GO_PEERS.filter(({ name }) => names.includes(name)).map(({ version }) => version)).size, 2);
  }
});

test("requests count by the kind of their id, only to operators, and outlast a restart", () => {
  const asked = (peer, requestedByOldId, requestedByNewId) => view("core-1", peer, { requestedByOldId, requestedByNewId });
  assert.deepEqual(requestsToOperators([asked("operator-1", 3, 0), asked("core-2", 9, 9)]), { byOldId: 3, byNewId: 0 });
  assert.deepEqual(requestsToOperators([asked("operator-1", 3, 1), asked("operator-1", 0, 2), asked("operator-2", 1, 1)]), { byOldId: 4, byNewId: 3 });
});

test("only the fork excuses a repeat", () => {
  const refused = (peer, why) => ({ type: "refused", peer, why });
  const fault = refused("operator-1", "step repeated");
  assert.deepEqual(refusalsOfHonestNodes([refused("operator-1", "repeated at the fork"), refused("odd", "bad signature"), fault]), [fault]);
});

test("an outage excuses the streams of its own links, while it lasts", () => {
  const outages = [{ node: "a", from: 10, to: 20 }, { node: "c", peer: "d", from: 10, to: 20 }];
  const lost = (by, peer, millis) => ({ type: "lost", by, peer, millis });
  const unplanned = [lost("b", "a", 9), lost("c", "b", 15), lost("d", "c", 21)];
  assert.deepEqual(judgeLosses([lost("b", "a", 10), lost("d", "c", 20), ...unplanned], outages), { planned: 2, unplanned });
});

test("an end that has forgotten the other's topic is broken", () => {
  assert.deepEqual(brokenEnds(whole, LINKS).broken, []);
  assert.deepEqual(brokenEnds([...whole, view("gateway-2-1", "operator-2", { isSubscribed: false })], LINKS).broken, ["gateway-2-1>operator-2"]);
});

test("only messages after a cut show that it has healed", () => {
  const views = [[15, 2, 1, 1], [21, 1, 5, 5], [29, 1, 8, 5], [31, 1, 9, 9]].map(([millis, connections, received, sent]) => view("a", "b", { millis, connections, received, sent }));
  assert.deepEqual(judgeCut(views, { node: "a", peer: "b", from: 10, to: 20 }, 10), { wasUnseen: true, received: 3, sent: 0 });
});

test("an oddity counts if it came through Go peers alone, and was passed on", () => {
  const line = (type, by, peer) => ({ type, by, peer, tag: "t", millis: 1 });
  const judge = (lines, { isNameless = false, outages = [] } = {}) => {
    const errand = { oddity: "group", route: "core" };
    const all = [{ type: "errand", ...errand, isNameless }, { type: "odd", ...errand, tag: "t", to: ["core"] }, line("accepted", "core", "odd"), ...lines];
    return judgeOddities(all, ["operator-1"], outages).counts.map(({ came, taken }) => [came, taken])[0];
  };
  const way = [line("accepted", "gateway", "core"), line("forwarded", "gateway", "operator-1")];
  const relayed = line("copy", "other", "operator-1");
  assert.deepEqual(judge([...way, relayed]), [1, 1]);
  assert.deepEqual(judge(way), [1, 0]);
  assert.deepEqual(judge(way, { isNameless: true }), [1, 1]);
  assert.deepEqual(judge([line("accepted", "gateway", "operator-2"), way[1], relayed]), [0, 0]);
  assert.deepEqual(judge([...way, relayed], { outages: [{ node: "gateway", from: 0, to: 2 }] }), [0, 0]);
});
