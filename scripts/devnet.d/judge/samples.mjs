// The manual's samples of output, against what the program prints. Figures, keys, addresses and paths may differ; the words may not.

/** @typedef {{ command: string, lines: string[] }} Sample a command as typed, and what it printed */

/**
 * The commands of a page's `console` blocks. A line that begins with `$ ` is a command, and a backslash continues it.
 * @param {string} page
 * @returns {Sample[]}
 */
export function samplesOf(page) {
  const text = [...page.matchAll(/^```console\n([^]*?)^```$/gm)].map(([, block]) => block.replace(/\\\n\s*/g, "")).join("");
  return text.split(/^\$ /m).slice(1).map((sample) => {
    const [command, ...lines] = sample.trimEnd().split("\n");
    return { command, lines };
  });
}

/**
 * What a command asks for, whoever runs it and with whichever flags: a subcommand, a route of the API, or the log.
 * @param {string} command
 */
export function subjectOf(command) {
  if (command.includes("journalctl")) return "the log";
  const route = /^curl .*?:\d+(\/[\w/]*)/.exec(command)?.[1];
  return route?.replace(/\/(0x\w*|\d+)(?=\/|$)/g, "/ID") ?? /(?:^| )(capstan(?: (?!capstan)[a-z][a-z-]*(?= |$))+)/.exec(command)?.[1] ?? command;
}

/**
 * A line without what differs from run to run.
 * @param {string} line
 */
const formOf = (line) =>
  line
    .replace(/[\w.:-]*\/[\w.:/-]+|[\w-]+\.(?:tar|json|toml|key|pass|checkpoint)\b|\b(?:local|hoodi)\b|\b(?:true|false)\b/g, "#")
    .replace(/[+-]?\w*\d\w*(?:(?:…|[.:+-])\w+)*…?/g, "#")
    .replace(/#(?:(?:,| and|, and)?\s*#)+/g, "#")
    .replace(/s #/g, " #")
    .replace(/# ([a-z]+?)s\b/g, "# $1")
    .replace(/\s+/g, " ")
    .trim();

/**
 * The lines of `sample` whose form no run of its command has. `...` stands for lines or words that are left out.
 * @param {Sample} sample
 * @param {Sample[]} runs
 */
export function unseenLines({ command, lines }, runs) {
  const printed = runs.filter((run) => subjectOf(run.command) === subjectOf(command)).flatMap((run) => run.lines.map(formOf));
  return lines.filter((line) => {
    const parts = line.split("...").map((part) => formOf(part.replace(/, $/, "")).replace(/[^\w #]/g, "\\$&"));
    const form = new RegExp(`^${parts.join(".*")}$`);
    return line.trim() !== "" && !printed.some((one) => form.test(one));
  });
}
