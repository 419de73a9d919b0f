// The command with made-up sets. SETS has them as JSON; one with `waits` says so and never ends.
import { command } from "../command.mjs";
import { copied } from "../sets.mjs";

function wait() {
  console.log("waiting");
  return new Promise((resolve) => setTimeout(resolve, 300_000));
}

const sets = JSON.parse(process.env.SETS).map(({ pin, take, only, leave = [], waits, ...set }) => ({
  ...copied(pin, { take, only: only && new RegExp(only), leave: leave.map((pattern) => new RegExp(pattern)) }),
  ...(waits && { make: wait }),
  ...set,
}));
process.exitCode = await command(sets);
