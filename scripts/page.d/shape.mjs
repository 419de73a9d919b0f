// Holds the page's requests and the made-up answers against the API's description. Samples may leave out what the page does not read.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

/** @typedef {{ $ref?: string, type?: string | string[], anyOf?: Schema[], items?: Schema, properties?: Record<string, Schema>, additionalProperties?: Schema | boolean, patternProperties?: Record<string, Schema> }} Schema */
/** @typedef {{ parameters?: { name: string }[], responses: Record<string, { content: Record<string, { schema: Schema }> }> }} Route */

/** @type {{ paths: Record<string, { get: Route }>, components: { schemas: Record<string, Schema> } }} */
const API = JSON.parse(readFileSync(new URL("../../deploy/openapi.json", import.meta.url), "utf8"));

/** @param {unknown} value */
const typeOf = (value) => (value === null ? "null" : Array.isArray(value) ? "array" : Number.isInteger(value) ? "integer" : typeof value);

/** @param {unknown} value @param {Schema} schema @param {string} place @returns {string[]} */
function misfits(value, schema, place) {
  if (schema.$ref) return misfits(value, API.components.schemas[schema.$ref.split("/").at(-1) ?? ""], place);
  if (schema.anyOf) {
    const each = schema.anyOf.map((one) => misfits(value, one, place));
    return each.some((found) => found.length === 0) ? [] : each[0];
  }
  if (!schema.type) return [];
  const types = [schema.type].flat().flatMap((type) => (type === "number" ? [type, "integer"] : [type]));
  if (!types.includes(typeOf(value))) return [`${place} is ${typeOf(value)}, expected ${schema.type}`];
  if (value === null || typeof value !== "object") return [];
  return Object.entries(value).flatMap(([key, part]) => {
    const inner = schema.items ?? schema.properties?.[key] ?? Object.values(schema.patternProperties ?? {})[0] ?? schema.additionalProperties;
    return typeof inner === "object" ? misfits(part, inner, `${place}.${key}`) : [`${place}.${key} is not in the API`];
  });
}

/** @param {URL} asked @param {unknown} answer */
export function demandShape({ pathname, searchParams }, answer) {
  const { parameters = [], responses } = API.paths[pathname].get;
  const unknown = [...searchParams.keys()].filter((key) => !parameters.some(({ name }) => name === key)).map((key) => `${pathname} has no parameter ${key}`);
  assert.deepEqual([...unknown, ...misfits(answer, responses[200].content["application/json"].schema, pathname)].slice(0, 3), []);
}
