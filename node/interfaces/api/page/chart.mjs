// Two values for each stretch of epochs as inline SVG: stacked bars, or lines. A sign or a dash tells them apart, not the colour alone.
import { addressOf, link } from "./address.mjs";
import { make } from "./elements.mjs";
import { epochLength, timeOf } from "./node.mjs";
import { axisEnd } from "./trends.mjs";
import { clock, count, day, epochWords, moment } from "./words.mjs";
/** @import { Column, Place, Stretch } from "./types.d.ts" */

const [LEFT, TOP, WIDTH, HEIGHT] = [42, 28, 316, 84];
const DAY_MS = 86_400_000;

/** @param {number} epoch */
const startOf = (epoch) => timeOf(epoch * epochLength());

/** @param {string} tag @param {Record<string, string | number>} attributes @param {(Node | string)[]} children */
const svg = (tag, attributes, ...children) => make(`svg:${tag}`, attributes, ...children);
/** @param {number} x @param {number} y @param {string} text @param {string} [kind] */
const label = (x, y, text, kind = "") => svg("text", { x, y, class: kind }, text);

/** @param {string} unit @param {Column[]} columns oldest first @param {{ placeOf: (stretch: Stretch) => Place, placeOfLoss?: (stretch: Stretch) => Place, isLine?: boolean }} how `placeOf` says where a column leads, and `placeOfLoss` where one does that is red or not known */
export function chart(unit, columns, { placeOf, placeOfLoss = placeOf, isLine }) {
  const known = columns.flatMap(({ values }) => (values ? [isLine ? values[1] : values[0] + values[1]] : []));
  const end = axisEnd(Math.round(Math.max(0, ...known)));
  // a few columns are no wider than ten, and end where the present is
  const places = Math.max(10, columns.length);
  const [step, every, empty] = [WIDTH / places, Math.ceil(places / 4), places - columns.length];
  const length = startOf(columns.at(-1)?.from ?? 0) - startOf(columns[0]?.from ?? 0);
  // four labels name four different days only in over four days
  const when = length > 4 * DAY_MS ? day : length > DAY_MS ? moment : clock;
  const targets = columns.map((one) => (one.values && one.values[1] < 1 ? placeOf(one) : placeOfLoss(one)));
  /** @param {number} value */
  const y = (value) => TOP + HEIGHT * (1 - value / end);
  const lines = ["", ""];
  const texts = columns.map(({ from, to, text }) => `${moment(startOf(from))}, ${epochWords({ from, to })}: ${text ?? "not known"}`);
  const marks = columns.map(({ from, values, isPartial }, at) => {
    const x = LEFT + step * (empty + at + 0.5);
    /** @param {number} top @param {number} height @param {string} kind */
    const bar = (top, height, kind) => svg("rect", { x: x - step * 0.4, y: top, width: step * 0.8, height, class: kind });
    const parts = [svg("title", {}, texts[at]), bar(TOP, HEIGHT, "hover")];
    if (!values) parts.push(label(x, y(0) - 4, "?"));
    else if (isLine) {
      values.forEach((value, line) => {
        lines[line] += `${columns[at - 1]?.values ? "L" : "M"}${x} ${y(value)}`;
        parts.push(svg("circle", { cx: x, cy: y(value), r: 2.5, class: `line${line}` }));
      });
    } else {
      const [good, bad] = values;
      parts.push(bar(y(good), y(0) - y(good), "good"));
      // one failed duty among thousands must be seen, whereas rewards always lose a fraction of a percent
      const height = Math.max(1.5, y(0) - y(bad));
      if (bad >= 1) parts.push(bar(y(good) - height, height, "bad"), label(x, y(good) - height - 2, "×", "bad"));
    }
    if (isPartial) parts.push(label(x, y(0) - 4, "?", "over"));
    if ((columns.length - at) % every === 2 % every || columns.length === 1) parts.push(label(x, y(0) + 15, when(startOf(from))));
    // the keyboard has the same links among the values
    return svg("a", { href: addressOf(targets[at]), tabindex: -1 }, ...parts);
  });
  const axis = [0, end / 2, end].flatMap((value) => [svg("path", { d: `M${LEFT} ${y(value)}h${WIDTH}`, class: "rule" }), label(LEFT - 5, y(value) + 4, count(value), "end")]);
  const paths = lines.map((d, line) => svg("path", { d, class: `line${line}` }));
  const picture = svg("svg", { viewBox: "0 0 360 132", role: "group", "aria-label": `${unit}, over time; values follow` }, label(0, 11, unit, "start"), ...axis, ...paths, ...marks);
  const values = make("details", {}, make("summary", {}, "Values"), make("ul", {}, ...texts.map((text, at) => make("li", {}, link(targets[at], text)))));
  return known.length ? [picture, values] : ["Not known yet."];
}
