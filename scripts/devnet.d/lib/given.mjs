// What whoever starts a program has to give it.
import { statSync } from "node:fs";
import path from "node:path";

const EXECUTABLE = 0o111;

/**
 * The value of an option that a program cannot do without.
 * @template T
 * @param {T | undefined} value
 * @param {string} name
 * @returns {T}
 */
export function given(value, name) {
  if (value === undefined) throw new Error(`--${name} is missing`);
  return value;
}

/**
 * The ready program that a variable of the environment names. Other people's programs are never built here, so a scenario without its program
 * does not run; that is no pass.
 * @param {string} variable
 * @param {string} what
 */
export function givenProgram(variable, what, env = process.env) {
  const text = env[variable];
  if (!text) throw new Error(`the scenario did not run: set ${variable} to the path of ${what}`);
  const file = path.resolve(text);
  const found = statSync(file, { throwIfNoEntry: false });
  if (!found?.isFile() || (found.mode & EXECUTABLE) === 0) throw new Error(`the scenario did not run: ${file} is no program; set ${variable} to the path of ${what}`);
  return file;
}

/**
 * The whole number in a variable of the environment, or `usual`.
 * @param {string} variable
 * @param {{ usual: number, least: number, most: number }} bounds
 */
export function givenCount(variable, { usual, least, most }, env = process.env) {
  const text = env[variable] || String(usual);
  if (!/^\d+$/.test(text) || Number(text) < least || Number(text) > most) throw new Error(`${variable} is ${text}: it must be a whole number from ${least} to ${most}`);
  return Number(text);
}
