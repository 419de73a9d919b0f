// The rewards of the chosen range: of all validators on the overview, beside the operator's own fees, and of some in a view.
import { Accounts, UNSETTLED } from "./accounts.mjs";
import { placeOfEpochs } from "./address.mjs";
import { chart } from "./chart.mjs";
import { answer, aside, card, make, put, say, tableRow } from "./elements.mjs";
import { node } from "./node.mjs";
import { range } from "./range.mjs";
import { accountable, earningsWords, rewardColumn, rewardFindings, rewardWords, stretches, total } from "./trends.mjs";
/** @import { Epoch, Place, RewardedBlock, Stretch } from "./types.d.ts" */

export const accounts = new Accounts({});

/** @param {(Epoch & { blocks: RewardedBlock[] })[]} asked */
const wordsOf = (asked) => rewardWords(asked, asked.flatMap((one) => one.blocks));

/** @param {Epoch[]} asked @param {Place} [within] what a bar leads to besides its epochs */
function rewardsChart(asked, within) {
  const epochs = accountable(asked);
  const start = epochs[0]?.epoch ?? 0;
  const all = epochs.length ? stretches(start, start + epochs.length - 1, 32) : [];
  const columns = all.map((one) => rewardColumn(one, epochs.slice(one.from - start, one.to - start + 1)));
  return chart("% of the ideal", columns, { placeOf: (stretch) => ({ ...within, ...placeOfEpochs(stretch) }) });
}

/** The rewards of a view: of its epochs, or else of the chosen range. */
export class ViewRewards {
  #accounts;
  #stretch;
  #isAsked = false;

  /** @param {{ owners?: string, indices?: number }} whose @param {Stretch | null} stretch */
  constructor(whose, stretch) {
    this.#accounts = new Accounts(whose, stretch?.to);
    this.#stretch = stretch;
  }

  get #from() {
    return this.#stretch?.from ?? this.#accounts.firstEpochOf(range().seconds);
  }

  get blocks() {
    return this.#accounts.epochsFrom(this.#from).flatMap((one) => one.blocks);
  }

  /** @param {() => boolean} draw says whether the view is still open */
  async load(draw) {
    await this.#accounts.loadNewest();
    let isWanted = true;
    while (isWanted && (await this.#accounts.loadEarlier(this.#from)).length) isWanted = draw();
    this.#isAsked = true;
  }

  /** @param {Place} [within] what a bar leads to besides its epochs */
  cards(within) {
    const asked = this.#accounts.epochsFrom(this.#from);
    const note = this.#stretch ? "of these epochs" : coveredBy(this.#accounts);
    if (asked.length === 0) return [card("view-rewards", "Rewards", { note }, aside(this.#isAsked ? "Not known until two epochs later." : "Reading…"))];
    const { headline, summary, rows } = wordsOf(asked);
    return [
      card("view-rewards", "Rewards", { note }, make("p", { class: "big" }, headline), aside(summary), make("table", {}, ...rows.map((cells) => tableRow(cells)))),
      card("view-income", "Rewards over time", { note }, aside("A bar opens its epochs."), make("div", {}, ...rewardsChart(asked, within))),
    ];
  }
}

/** @param {Accounts} held */
const coveredBy = (held) => `last ${range().words}${held.last >= 0 && held.first > held.firstEpochOf(range().seconds) ? ", reading more…" : ""}`;

const inRange = () => accounts.epochsFrom(accounts.firstEpochOf(range().seconds));

function show() {
  const asked = inRange();
  const { headline, summary, rows } = wordsOf(asked);
  answer("rewards", "none", headline, rows.map((cells) => tableRow(cells)));
  say("rewards-summary", summary);
  for (const id of ["rewards-range", "income-range"]) say(id, coveredBy(accounts));
  put("rewards-chart", rewardsChart(asked));
}

function showEarnings() {
  const { status } = node;
  const isOperator = status && !status.is_observer;
  put("earnings", isOperator ? [make("span", {}, "Your fees, not withdrawn"), " ", make("b", {}, earningsWords(status.operator.earnings))] : []);
}

export async function lookAtRewards() {
  showEarnings();
  await accounts.loadNewest();
  while ((await accounts.loadEarlier(accounts.firstEpochOf(range().seconds))).length) show();
  show();
}

/** In gwei, within the range; none if that is not known. */
export const lostByOperator = () => total(inRange())?.lost_by_operator;

export const lossFindings = () => rewardFindings(accounts.epochsFrom(accounts.last - UNSETTLED));
