// Many mutants in one build: the body of a function becomes a `match`, with a changed copy of it for each mutant, and a variable of the
// environment chooses the arm.
/** @import { Mutant } from "./listing.mjs" */

/**
 * @typedef {object} Switch
 * @property {string} name of the function
 * @property {string} file
 * @property {number} start of its body
 * @property {number} end
 * @property {number} [constAt] where its `const` stands, which has to go
 * @property {Mutant[]} mutants
 *
 * @typedef {{ mutant: Mutant, first: number, last: number }} Arm with its lines
 */

/**
 * @param {string} text
 * @param {Pick<Mutant, "start" | "end" | "replacement">} change
 */
export const changed = (text, { start, end, replacement }) => text.slice(0, start) + replacement + text.slice(end);

/**
 * The functions that can have a switch. Mutants that are in none of them need a build each: those of constants, and of functions that
 * return `impl Trait`, whose arms would differ in type.
 * @param {Mutant[]} mutants
 * @param {(file: string) => string} textOf
 * @returns {Switch[]}
 */
export function switchesOf(mutants, textOf) {
  const holds = (/** @type {Mutant} */ outer, /** @type {Mutant} */ inner) => outer.file === inner.file && outer.start <= inner.start && inner.end <= outer.end;
  const bodies = mutants.filter(({ isBody }) => isBody).sort((a, b) => a.start - b.start);
  const outermost = bodies.filter((body) => bodies.find((other) => holds(other, body)) === body);
  return outermost.flatMap((body) => {
    const before = textOf(body.file).slice(0, body.start);
    const head = [...before.matchAll(/^([ \t]*(?:pub(?:\([^)]*\))? )?)(const )?(?:async )?fn (\w+)/gm)].at(-1);
    if (!head || /->[^{]*\bimpl\b/.test(before.slice(head.index))) return [];
    const constAt = head[2] ? head.index + head[1].length : undefined;
    return [{ name: head[3], file: body.file, start: body.start, end: body.end, constAt, mutants: mutants.filter((mutant) => holds(body, mutant)) }];
  });
}

/**
 * One file with its switches.
 * @param {string} text
 * @param {Switch[]} switches of this file
 * @param {(item: Switch | Mutant) => number} numberOf
 */
export function withSwitches(text, switches, numberOf) {
  /** @type {Arm[]} */
  const arms = [];
  let [out, done, line] = ["", 0, 1];
  const put = (/** @type {string} */ piece) => {
    out += piece;
    line += piece.split("\n").length - 1;
  };
  for (const one of switches.toSorted((a, b) => a.start - b.start)) {
    if (one.constAt !== undefined) {
      put(text.slice(done, one.constAt));
      done = one.constAt + "const ".length;
    }
    put(`${text.slice(done, one.start)}match crate::chosen_mutant(${numberOf(one)}) {\n`);
    const body = text.slice(one.start, one.end);
    for (const mutant of one.mutants) {
      const first = line;
      put(`${numberOf(mutant)} => {\n${changed(body, { ...mutant, start: mutant.start - one.start, end: mutant.end - one.start })}\n}\n`);
      arms.push({ mutant, first, last: line - 1 });
    }
    put(`_ => {\n${body}\n}}`);
    done = one.end;
  }
  return { text: out + text.slice(done), arms };
}

/**
 * What the switches call, for the end of lib.rs. It also notes which of them a test comes to.
 * @param {number} count of the switches
 */
export const chooser = (count) => `
fn chosen_mutant(switch: usize) -> usize {
    use std::io::Write;
    use std::sync::{LazyLock, Once};
    static CHOSEN: LazyLock<usize> = LazyLock::new(|| std::env::var("MUTANT").map_or(usize::MAX, |text| text.parse().unwrap()));
    static REACHED: [Once; ${count}] = [const { Once::new() }; ${count}];
    REACHED[switch].call_once(|| {
        if let Some(file) = std::env::var_os("MUTANT_TRACE") {
            std::fs::File::options().append(true).open(file).unwrap().write_all(format!("{switch}\\n").as_bytes()).unwrap();
        }
    });
    *CHOSEN
}
`;
