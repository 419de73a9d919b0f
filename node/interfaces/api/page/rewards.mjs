// The rewards of the chosen range: of all validators on the overview, beside the operator's own fees, and of some in a view.
import { Accounts, UNSETTLED, accounts } from "./accounts.mjs";
import { placeOfEpochs } from "./address.mjs";
import { chart } from "./chart.mjs";
import { answer, aside, card, make, put, say, tableRow } from "./elements.mjs";
import { epochLength, lengthOf, node } from "./node.mjs";
import { lossOf, outageAround } from "./outage.mjs";
import { range } from "./range.mjs";
import { reading } from "./reading.mjs";
import { placeOfOutage } from "./slots.mjs";
import { accountable, earningsWords, rewardColumn, rewardFindings, rewardWords, stretches, total } from "./trends.mjs";
import { span } from "./words.mjs";
/** @import { Epoch, Place, RewardedBlock, Stretch } from "./types.d.ts" */

/** @param {(Epoch & { blocks: RewardedBlock[] })[]} asked */
const wordsOf = (asked) => rewardWords(asked, asked.flatMap((one) => one.blocks));

/** @param {Epoch[]} asked @param {Parameters<typeof chart>[2]} how */
function rewardsChart(asked, how) {
  const epochs = accountable(asked);
  const start = epochs[0]?.epoch ?? 0;
  const all = epochs.length ? stretches(start, start + epochs.length - 1, 32) : [];
  const columns = all.map((one) => rewardColumn(one, epochs.slice(one.from - start, one.to - start + 1)));
  return chart("% of the ideal", columns, how);
}

/** The rewards of a view: of its epochs, or else of the chosen range. */
export class ViewRewards {
  #accounts;
  #stretch;
  #margin;
  #isAsked = false;

  /** @param {{ owners?: string, indices?: number }} whose @param {Stretch | null} stretch @param {number} [margin] epochs on either side that are read, and not shown */
  constructor(whose, stretch, margin = 0) {
    this.#accounts = new Accounts(whose, (stretch?.to ?? Infinity) + margin);
    this.#stretch = stretch;
    this.#margin = margin;
  }

  get #from() {
    return this.#stretch?.from ?? this.#accounts.firstEpochOf(range().seconds);
  }

  get #epochs() {
    return this.#accounts.epochsFrom(this.#from).filter(({ epoch }) => epoch <= (this.#stretch?.to ?? Infinity));
  }

  get blocks() {
    return this.#epochs.flatMap((one) => one.blocks);
  }

  /** @param {number} epoch */
  at(epoch) {
    return this.#accounts.at(epoch);
  }

  /** @param {() => boolean} draw says whether the view is still open */
  async load(draw) {
    await this.#accounts.loadNewest();
    let isWanted = true;
    while (isWanted && (await this.#accounts.loadEarlier(Math.max(0, this.#from - this.#margin))).length) isWanted = draw();
    this.#isAsked ||= isWanted;
  }

  /** The outage of a red bar. If the view is that outage or a part of it, the bar is the way to fewer epochs. @param {Stretch} bar */
  #outageOf(bar) {
    const outage = outageAround(bar, (epoch) => lossOf([], this.at(epoch)));
    const known = accountable(this.#epochs);
    return this.#stretch && outage.from <= known[0].epoch && outage.to >= known[known.length - 1].epoch ? bar : outage;
  }

  /** @param {Place} [within] what a bar leads to besides its epochs */
  cards(within) {
    const asked = this.#epochs;
    const note = !this.#stretch ? coveredBy(this.#accounts) : asked[0]?.epoch > this.#from ? "of the later of these epochs so far" : "of these epochs";
    if (asked.length === 0) return [card("view-rewards", "Rewards", { note }, aside(this.#isAsked ? "Not known until two epochs later." : reading()))];
    const { headline, summary, rows } = wordsOf(asked);
    const placeOf = (/** @type {Stretch} */ stretch) => ({ ...within, ...placeOfEpochs(stretch) });
    const bars = rewardsChart(asked, { placeOf, placeOfLoss: (bar) => placeOf(this.#outageOf(bar)) });
    return [
      card("view-rewards", "Rewards", { note }, make("p", { class: "big" }, headline), aside(summary), make("table", {}, ...rows.map((cells) => tableRow(cells)))),
      card("view-income", "Rewards over time", { note }, aside("A bar opens its epochs."), make("div", {}, ...bars)),
    ];
  }
}

/** True also when the reading has broken off. @param {Accounts} held */
function coveredBy(held) {
  const isPart = held.last >= held.first && held.first > held.firstEpochOf(range().seconds);
  return isPart ? `only the last ${span(lengthOf((held.last - held.first + 1) * epochLength()))} so far` : `last ${range().words}`;
}

const inRange = () => accounts.epochsFrom(accounts.firstEpochOf(range().seconds));

function show() {
  const asked = inRange();
  const { headline, summary, rows } = wordsOf(asked);
  answer("rewards", "none", headline, rows.map((cells) => tableRow(cells)));
  say("rewards-summary", summary);
  for (const id of ["rewards-range", "income-range"]) say(id, coveredBy(accounts));
  put("rewards-chart", rewardsChart(asked, { placeOf: placeOfEpochs, placeOfLoss: placeOfOutage }));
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
