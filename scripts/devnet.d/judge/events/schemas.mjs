// Events against the published schemas, judged by Ajv. The tests of the crate `events` use it too.
import { readFileSync } from "node:fs";
import { Ajv2020 } from "ajv/dist/2020.js";

/**
 * What is wrong with the first event that does not fit the schema of its type; empty if all fit.
 * @param {{ id: string, type: string }[]} events
 */
export function schemaProblem(events) {
  const ajv = new Ajv2020({ formats: { "date-time": /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/, uint64: true, int64: true, uint: true } });
  for (const type of new Set(events.map((event) => event.type))) {
    ajv.addSchema(JSON.parse(readFileSync(new URL(`../../../../deploy/events/${type}.json`, import.meta.url), "utf8")), type);
  }
  const wrong = events.find((event) => !ajv.validate(event.type, event));
  return wrong ? `${wrong.id}: ${ajv.errorsText()}` : "";
}
