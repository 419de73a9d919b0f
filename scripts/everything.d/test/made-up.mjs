// The command with made-up steps, in the repository that it is started in. STEPS has them as JSON: a name, and a line for the shell.
import { writeFileSync } from "node:fs";
import { command } from "../command.mjs";

const steps = JSON.parse(process.env.STEPS).map(({ shell, lacks, closing, declines, ...step }) => ({
  slice: step.name,
  minutes: 1,
  inputs: { paths: ["code", "manual"] },
  command: ["sh", "-c", `echo ${step.name} >>out/ran; ${shell}`],
  closing: closing && new RegExp(closing),
  declines: declines && new RegExp(declines),
  needs: () => {
    if (lacks) throw new Error(lacks);
  },
  cleanUp: (pid) => writeFileSync(`out/cleaned-${pid}`, ""),
  ...step,
}));
process.exitCode = await command(process.cwd(), steps);
