// The commands of scripts/page.
import { parseArgs } from "node:util";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { SAMPLES } from "./samples.mjs";
import { answerFrom, answerOf, serve } from "./server.mjs";

const USAGE = `usage: scripts/page COMMAND [options]

  serve   show the page until Ctrl-C: with sample answers, or with those of a running node
            --sample NAME   ${Object.keys(SAMPLES).join(", ")} (default trouble)
            --node URL      a node's HTTP interface, such as http://127.0.0.1:16000
            --port N        (default 16080)
  check   open it in headless Chromium, wide and narrow, light and dark, and use it. Needs Chromium on the
          PATH, and the packages of scripts/page.d (npm ci) and a debug build of capstan
            --only PATTERN  only the samples and stories whose names match
            --node URL      instead, go from an owner to a duty on the page of this running node
            --dir DIR       where the screenshots go (default target/page)
  picture make deploy/page.png again, from a node of the local network (scripts/devnet up). Needs the same
            --node URL      (default http://127.0.0.1:19651)
`;

const read = () =>
  parseArgs({
    allowPositionals: true,
    options: {
      sample: { type: "string", default: "trouble" },
      node: { type: "string" },
      port: { type: "string", default: "16080" },
      dir: { type: "string" },
      only: { type: "string" },
      help: { type: "boolean", default: false, short: "h" },
    },
  });

/** @param {ReturnType<typeof read>["values"]} options */
async function show({ sample, node, port }) {
  const found = Object.entries(SAMPLES).find(([name]) => name === sample);
  if (!found) throw new Error(`there is no sample ${sample}; there are ${Object.keys(SAMPLES).join(", ")}`);
  const told = found[1]();
  const { url } = await serve(node ? answerOf(node) : (asked) => answerFrom(told, asked), Number(port));
  console.log(`${url} shows ${node ?? `the sample "${sample}"`}; Ctrl-C ends it`);
}

try {
  const { values, positionals } = read();
  const [command, ...rest] = positionals;
  if (values.help || rest.length > 0 || !["serve", "check", "picture"].includes(command)) {
    console.log(USAGE);
    process.exitCode = values.help ? 0 : 2;
  } else if (command === "serve") {
    await show(values);
  } else if (command === "picture") {
    const { picture } = await import("./picture.mjs");
    await picture(values.node ?? "http://127.0.0.1:19651");
  } else {
    // only the browser's commands need the packages
    const { check } = await import("./check.mjs");
    process.exitCode = (await check(values)) ? 0 : 1;
  }
} catch (error) {
  console.error(`page: ${messageOf(error)}`);
  process.exitCode = 1;
}
