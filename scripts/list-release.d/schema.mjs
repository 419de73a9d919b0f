// The fields of a JSON schema, in the form that node/api/tests/http/released.rs reads.

/**
 * @typedef {object} Schema
 * @property {string} [$ref]
 * @property {string | string[]} [type]
 * @property {unknown} [const]
 * @property {unknown[]} [enum]
 * @property {Schema[]} [anyOf]
 * @property {Schema[]} [oneOf]
 * @property {Schema[]} [allOf]
 * @property {Schema} [items]
 * @property {Schema | boolean} [additionalProperties]
 * @property {Record<string, Schema>} [patternProperties]
 * @property {Record<string, Schema>} [properties]
 */

/**
 * A schema and all that it stands for: references, alternatives, and the members of lists and maps.
 * @param {Schema} schema
 * @param {Record<string, Schema>} named
 * @returns {Schema[]}
 */
function forms(schema, named) {
  const { $ref, anyOf = [], oneOf = [], allOf = [], items, additionalProperties, patternProperties = {} } = schema;
  const inner = [$ref && named[$ref.replace(/.*\//, "")], ...anyOf, ...oneOf, ...allOf, items, additionalProperties, ...Object.values(patternProperties)];
  return [schema, ...inner.flatMap((one) => (typeof one === "object" ? forms(one, named) : []))];
}

/**
 * Each field as `outer.inner:TYPE|TYPE`, followed by `:VALUE|VALUE` where its values are named.
 * @param {Schema} schema
 * @param {Record<string, Schema>} named
 * @returns {string[]}
 */
export function fieldsOf(schema, named) {
  const all = forms(schema, named).flatMap(({ properties = {} }) => Object.entries(properties));
  return [...new Set(all.map(([name]) => name))].flatMap((name) => {
    const field = { anyOf: all.filter(([other]) => other === name).map(([, one]) => one) };
    const types = forms(field, named).flatMap(({ type = [] }) => type);
    const values = forms(field, named).flatMap((one) => one.enum ?? [one.const]).filter((value) => typeof value === "string");
    const own = [[name], types, values].map((words) => [...new Set(words)].sort().join("|")).join(":").replace(/:+$/, "");
    return [own, ...fieldsOf(field, named).map((inner) => `${name}.${inner}`)];
  });
}
