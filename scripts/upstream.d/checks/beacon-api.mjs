// Every route that Capstan calls is still in the Beacon API.
import { Text } from "../files.mjs";
import { lists } from "../findings.mjs";
/** @import { Checkout } from "../files.mjs" */
/** @import { Check } from "../findings.mjs" */

/** @param {Checkout} ours */
function calledRoutes(ours) {
  const files = ours.list("node/services/beacon/src/{api,node}/**/*.rs").filter((file) => !file.includes("tests"));
  const code = files.map((file) => Text.of(ours, file).text.split(/^#\[cfg\(test\)\]\nmod \w+ \{/m)[0]).join("\n");
  return new Text("node/services/beacon/src", code).findAll(/"(\/eth\/v\d+\/[^"?]+)/g, "route");
}

/**
 * A parameter of theirs takes any segment. Ours may stand for a name too, and that after `states` for the rest of the route.
 * @param {string} called
 * @param {string} route
 */
function fits(called, route) {
  const ours = called.split("/");
  const theirs = route.split("/");
  const isOpen = called.endsWith("states/{name}");
  const hasLength = isOpen ? theirs.length > ours.length : theirs.length === ours.length;
  return hasLength && ours.every((segment, at) => segment === theirs[at] || theirs[at].startsWith("{") || (at > 3 && segment.startsWith("{")));
}

/** @type {Check} */
export function beaconRoutes({ theirs, ours }) {
  function offered() {
    const routes = Text.of(theirs, "beacon-node-oapi.yaml").findAll(/^ +"?(\/eth\/[^":]+)/gm, "route");
    return calledRoutes(ours).filter((called) => routes.some((route) => fits(called, route)));
  }
  return lists("route", offered, () => calledRoutes(ours), { needed: "ours" });
}
