// scripts/everything, with the steps of this repository.
import { repository } from "../devnet.d/lib/layout.mjs";
import { command } from "./command.mjs";
import { STEPS } from "./steps.mjs";

process.exitCode = await command(repository, STEPS);
