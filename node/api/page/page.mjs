// The operator's page: asks the node every slot, and has each section show what it says.
import { Refusal, ask } from "./answers.mjs";
import { showAge, showBanner } from "./banner.mjs";
import { showBeaconNodes } from "./beacon.mjs";
import { lookAtBlocks } from "./blocks.mjs";
import { lookAtClusters } from "./clusters.mjs";
import { lookAtCommittees, showCommittees } from "./committees.mjs";
import { make } from "./elements.mjs";
import { showGrid } from "./grid.mjs";
import { lookAtLatency } from "./latency.mjs";
import { showMachine } from "./machine.mjs";
import { node, slotMillis } from "./node.mjs";
import { doubtParts, part, updateParts } from "./parts.mjs";
import { lookAtPeers } from "./peers.mjs";
import { onRange } from "./range.mjs";
import { lookAtRewards } from "./rewards.mjs";
import { showScore } from "./score.mjs";
import { lookAtHistory, lookAtSlots } from "./slots.mjs";
import { showUpcoming } from "./upcoming.mjs";
import { lookAtValidators } from "./validators.mjs";
import { useNames } from "./words.mjs";
import { showWorking } from "./working.mjs";

/** Between two looks while nobody sees the page; its title still tells. */
const HIDDEN_MS = 60_000;
/** Between two looks at least, however short the slots are. */
const LEAST_MS = 2_000;

const slots = part(["working", "duties"], async () => {
  await lookAtSlots();
  showWorking();
  await showGrid();
});
part(["latency"], lookAtLatency, part(["history"], lookAtHistory, slots));
const rewards = part(["rewards", "income"], async () => {
  await lookAtRewards();
  // the operators' table has what each of them cost
  showCommittees();
});
part(["blocks"], lookAtBlocks, rewards, slots);
part(["operators", "committees"], lookAtCommittees);
part(["score"], showScore);
part(["upcoming"], showUpcoming);
part(["beacon"], showBeaconNodes);
part(["chain"], showMachine);
part(["clusters"], lookAtClusters);
part(["peers"], lookAtPeers);
part(["validators"], lookAtValidators);

async function look() {
  try {
    const said = await ask("status");
    // a gateway may answer in the node's place
    if (!said.operator) throw new Error();
    Object.assign(node, { status: said, silence: null, answeredAt: Date.now() });
    useNames(said.operator_names?.by_id ?? {});
  } catch (error) {
    node.silence = error instanceof Refusal ? `It says: ${error.message}.` : "";
  }
  if (node.silence !== null || document.hidden) doubtParts();
  else updateParts(showBanner);
  showAge();
  showBanner();
}

let isWoken = false;
let endPause = () => {};

function wake() {
  isWoken = true;
  endPause();
}

/** @param {number} millis */
const pause = (millis) =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, millis);
    endPause = () => {
      clearTimeout(timer);
      resolve(undefined);
    };
  });

async function follow() {
  for (;;) {
    isWoken = false;
    await look();
    if (!isWoken) await pause(document.hidden ? HIDDEN_MS : Math.max(LEAST_MS, slotMillis()));
  }
}

for (const title of document.querySelectorAll("h2")) title.after(make("p", { class: "trouble", id: `${title.parentElement?.id}-trouble` }));
document.addEventListener("visibilitychange", wake);
onRange(wake);
setInterval(showAge, 1000);
void follow();
