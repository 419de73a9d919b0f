// What a view says in place of an answer that it does not have.

let problem = "";

/** @param {string} why the open view gets no answers; empty while it may */
export function setProblem(why) {
  problem = why;
}

export const reading = () => (problem ? `Not known: ${problem}.` : "Reading…");
