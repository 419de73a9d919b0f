// The operator's page: asks the node every slot, and has each section show what it says.
import { onMove, toSection } from "./address.mjs";
import { Locked, Refusal, ask } from "./answers.mjs";
import { showAge, showBanner } from "./banner.mjs";
import { showBeaconNodes } from "./beacon.mjs";
import { lookAtBlocks, lookAtProposals, showBlocks } from "./blocks.mjs";
import { lookAtClusters } from "./clusters.mjs";
import { lookAtCommittees, showCommittees } from "./committees.mjs";
import { make } from "./elements.mjs";
import { showGrid } from "./grid.mjs";
import { lookAtLatency } from "./latency.mjs";
import { showMachine } from "./machine.mjs";
import { node, paceMillis } from "./node.mjs";
import { doubtParts, isFilled, markOldParts, part, updateParts } from "./parts.mjs";
import { lookAtPeers } from "./peers.mjs";
import { startRange } from "./range.mjs";
import { lookAtRewards } from "./rewards.mjs";
import { showScore } from "./score.mjs";
import { startSearch } from "./search.mjs";
import { lookAtHistory, lookAtSlots } from "./slots.mjs";
import { askForToken, onToken, tokenWasAccepted } from "./token.mjs";
import { showUpcoming } from "./upcoming.mjs";
import { showValidators } from "./validators.mjs";
import { lookAtView, markOldView, startViews, viewTitle } from "./views.mjs";
import { useNames } from "./words.mjs";
import { lookAtFailures, showWorking } from "./working.mjs";

const slots = part(["working"], async () => {
  await lookAtSlots();
  showWorking();
  showGrid();
});
part(["duties"], lookAtFailures, slots);
const history = part(["history"], () => lookAtHistory().then(showWorking), slots);
part(["latency"], lookAtLatency, history);
const rewards = part(["rewards", "income"], async () => {
  await lookAtRewards();
  // the operators' table has what each of them cost
  showCommittees();
});
// the newest blocks are in the records, which do not need the rewards
const proposals = part([], lookAtProposals, slots);
part(["blocks"], lookAtBlocks, rewards, proposals);
part(["operators", "committees"], lookAtCommittees);
part(["score"], showScore);
part(["upcoming"], showUpcoming);
part(["beacon"], showBeaconNodes);
part(["chain"], showMachine);
part(["clusters"], lookAtClusters);
part(["peers"], lookAtPeers);
part(["validators"], showValidators);

/** The browser cannot go to a section of the first address: each is hidden until it has its answer. */
let hasArrived = false;

function partEnded() {
  showBanner();
  if (hasArrived || !isFilled()) return;
  hasArrived = true;
  if (scrollY === 0 && document.activeElement === document.body) toSection();
}

async function look() {
  try {
    const said = await ask("status");
    // a gateway may answer in the node's place
    if (!said.operator) throw new Error();
    Object.assign(node, { status: said, silence: null, answeredAt: Date.now() });
    useNames(said.operator_names?.by_id ?? {});
    tokenWasAccepted();
  } catch (error) {
    node.isLocked = error instanceof Locked;
    if (node.isLocked) askForToken();
    node.silence = error instanceof Refusal ? `It says: ${error.message}.` : "";
  }
  const isSeen = node.silence === null && !document.hidden;
  if (isSeen && !viewTitle()) updateParts(partEnded);
  else doubtParts();
  if (!document.hidden) void lookAtView().then(showTime);
  showTime();
}

/** What changes as time passes, whether or not the node answers. */
function showTime() {
  showAge();
  showBanner();
  markOldParts();
  markOldView();
}

function tick() {
  showTime();
  if (!node.status || document.hidden || viewTitle()) return;
  showMachine();
  showUpcoming();
  showBlocks();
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
    // every try without the right token is a warning in the node's log
    if (!node.isLocked) await look();
    if (!isWoken) await pause(paceMillis());
  }
}

for (const title of document.querySelectorAll("h2")) {
  title.tabIndex = -1;
  title.after(make("p", { class: "trouble", id: `${title.parentElement?.id}-trouble` }));
}
startRange();
startViews();
startSearch();
onMove(() => {
  showTime();
  wake();
});
onToken(() => {
  node.isLocked = false;
  wake();
});
document.addEventListener("visibilitychange", () => {
  tick();
  wake();
});
setInterval(tick, 1000);
void follow();
