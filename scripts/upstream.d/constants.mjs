// The values of constants in Go and Rust, whose limits are often sums of others. Nobody's text is run as code. Durations are milliseconds.
/** @import { Text } from "./files.mjs" */

/** @type {Map<string, number>} */
const UNITS = new Map([
  ["time.Millisecond", 1],
  ["time.Second", 1_000],
  ["time.Minute", 60_000],
]);

/** @param {number} value */
const same = (value) => value;

/** @type {Map<string, (...values: number[]) => number>} */
const FUNCTIONS = new Map([
  ["max", Math.max],
  ["min", Math.min],
  ["Duration::from_secs", (seconds) => seconds * 1_000],
  ...["int", "uint64", "phase0.Epoch", "specqbft.Round", "Epoch", "Duration::from_millis"].map((name) => /** @type {const} */ ([name, same])),
]);

/**
 * Weakest first. Go and Rust rank `<<` differently, which matters only beside a sum; this is Go's rank.
 * @type {Map<string, (left: number, right: number) => number>[]}
 */
const OPERATORS = [
  new Map([
    ["+", (left, right) => left + right],
    ["-", (left, right) => left - right],
  ]),
  new Map([
    ["*", (left, right) => left * right],
    ["/", (left, right) => Math.trunc(left / right)],
    ["<<", (left, right) => left * 2 ** right],
  ]),
];

const MAX_DEPTH = 32;

/**
 * The value of a constant that one of these files defines.
 * @param {string} name
 * @param {Text[]} texts
 * @returns {number}
 */
export function constant(name, texts, depth = 0) {
  const inRust = new RegExp(`\\bconst ${name}: [^=]+=([^;]+);`);
  const inGo = new RegExp(`^(?:const |var |\\t)${name}(?: +[\\w.]+)? += ((?:.*[-+*/,(] *\\n)*.+)`, "m");
  const expression = texts.map(({ file, text }) => (file.endsWith(".rs") ? inRust : inGo).exec(text)?.[1]).find(Boolean);
  if (!expression || depth > MAX_DEPTH) throw new Error(`no constant ${name} in ${texts.map(({ file }) => file).join(" or ")}`);
  return evaluate(expression, texts, depth + 1);
}

/**
 * The value of an expression, with the constants of these files.
 * @param {string} expression
 * @param {Text[]} [texts]
 */
export function evaluate(expression, texts = [], depth = 0) {
  /** @type {string[]} */
  const tokens = expression.match(/[\w.:]+|<<|\S/g) ?? [];
  const unreadable = () => new Error(`cannot compute ${expression.trim().replace(/\s+/g, " ")}`);

  /** @returns {number[]} */
  function inBrackets() {
    const values = [];
    do {
      tokens.shift();
      values.push(terms(0));
    } while (tokens[0] === ",");
    if (tokens.shift() !== ")") throw unreadable();
    return values;
  }

  /** @returns {number} */
  function operand() {
    if (tokens[0] === "(") return inBrackets()[0];
    const token = tokens.shift() ?? "";
    if (token === "-") return -operand();
    if (/^\d/.test(token)) return Number(token.replaceAll("_", ""));
    if (!/^[\w.:]+$/.test(token)) throw unreadable();
    if (tokens[0] !== "(") return UNITS.get(token) ?? constant(token.replace(/.*[.:]/, ""), texts, depth);
    const call = FUNCTIONS.get(token);
    if (!call) throw unreadable();
    return call(...inBrackets());
  }

  /**
   * @param {number} rank
   * @returns {number}
   */
  function terms(rank) {
    if (rank === OPERATORS.length) return operand();
    let value = terms(rank + 1);
    for (let apply; (apply = OPERATORS[rank].get(tokens[0])); ) {
      tokens.shift();
      value = apply(value, terms(rank + 1));
    }
    return value;
  }

  const value = terms(0);
  if (tokens.length > 0 || !Number.isFinite(value)) throw unreadable();
  return value;
}
