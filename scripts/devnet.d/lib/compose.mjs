// Docker Compose, version 2 or later.
import { spawnSync } from "node:child_process";
import path from "node:path";
import { repository } from "./layout.mjs";

/** The last one is where `scripts/setup --podman` puts it. */
const COMMANDS = [["docker", "compose"], ["docker-compose"], [path.join(repository, "target/compose/bin/docker-compose")]];

/**
 * Version 1 renders no JSON.
 * @param {string[]} command
 */
const isRecent = ([program, ...args]) => spawnSync(program, [...args, "config", "--help"], { encoding: "utf8" }).stdout?.includes("--format");

/** The words that start it. Throws where there is none. */
export function composeCommand() {
  const found = COMMANDS.find(isRecent);
  if (!found) throw new Error("the scenario needs Docker Compose 2: apt-get install docker-compose on Debian 13, or conda-forge's docker-compose");
  return found;
}
