// scripts/vectors, with the pinned sets.
import { command } from "./command.mjs";
import { SETS } from "./sets.mjs";

process.exitCode = await command(SETS);
