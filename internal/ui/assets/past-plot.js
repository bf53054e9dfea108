// Draws the figures and events of a past time. A position is a number of steps since its beginning.
import { roundTop, yAxis } from "./chart.js";
import { h } from "./dom.js";
import { duration } from "./format.js";

const dayAndClock = new Intl.DateTimeFormat("en-US", {
  month: "short",
  day: "numeric",
  hour: "2-digit",
  minute: "2-digit",
  hourCycle: "h23",
});

/** @type {(figures: Figures, position: number) => string} */
export const timeAt = ({ from, step }, position) => dayAndClock.format(from + position * step);

/**
 * Returns the first and last step of an event. One that began earlier begins with the chart.
 * @type {(figures: Figures, event: EventRow) => [first: number, last: number]}
 */
export const stepsOf = ({ from, step, points }, { time, until = time, ongoing }) => {
  /** @param {number} ms */
  const at = (ms) => Math.min(Math.max(Math.floor((ms - from) / step), 0), points.length - 1);
  return [at(time), ongoing ? points.length - 1 : at(until)];
};

/**
 * Returns the steps that the axis spans. The forecast takes at most half of it.
 * @type {(figures: Figures) => number}
 */
export const widthOf = ({ from, step, points, fullAt = 0 }) =>
  Math.min(Math.max((fullAt - from) / step, points.length), 2 * points.length);

/**
 * Returns each run of known heights as a line, and as the area below it. A single step is a short line.
 * @type {(heights: (number | undefined)[]) => { line: string, area: string }}
 */
const outline = (heights) => {
  let [line, area] = ["", ""];
  for (const [x, y] of heights.entries()) {
    if (y === undefined) continue;
    const [begins, ends] = [heights[x - 1] === undefined, heights[x + 1] === undefined];
    const piece = `L${x + 0.5} ${y}${ends ? `H${x + 1}` : ""}`;
    line += (begins ? `M${x} ${y}` : "") + piece;
    area += (begins ? `M${x} 100V${y}` : "") + piece + (ends ? "V100z" : "");
  }
  return { line, area };
};

/**
 * Continues a disk's line towards 100%, as far as the axis goes.
 * @type {(figures: Figures) => Content}
 */
const forecastLine = (figures) => {
  const { from, step, points, fullAt } = figures;
  const used = points.findLast((p) => p.values)?.values?.disk;
  if (!fullAt || used === undefined) return false;
  const [now, end] = [points.length, widthOf(figures)];
  const share = Math.min((end - now) / Math.max((fullAt - from) / step - now, 0) || 1, 1);
  return h("path.line.forecast", { d: `M${now} ${100 - used}L${end} ${(100 - used) * (1 - share)}` });
};

/** @type {(point: Figures["points"][number] | undefined, name: string, format: (value: number) => string) => string} */
const describe = ({ values, doubt = "" } = {}, name, format) => {
  const value = values?.[name];
  if (value === undefined) return doubt;
  if (doubt) return `at least ${format(Math.floor(value))} (${doubt})`;
  return value > 0 && value < 1 ? `below ${format(1)}` : format(value);
};

/**
 * @param {Figures} figures
 * @param {string} name of the chart's values
 * @param {import("./chart.js").Chart} chart
 * @param {{ cursor?: number, selection?: [number, number], handlers: Tag["props"] }} controls
 */
export const pastPlot = (figures, name, { title, format, base }, { cursor, selection, handlers }) => {
  const { points, events, fullAt } = figures;
  const values = points.map((p) => p.values?.[name] ?? -1);
  const highest = Math.max(...values);
  const top = name === "disk" ? 100 : roundTop(highest, base);
  const width = widthOf(figures);

  const heights = values.map((value) => (value < 0 ? undefined : Math.round(1000 - (1000 * value) / top) / 10));
  const known = outline(heights.map((y, i) => (points[i]?.doubt ? undefined : y)));
  const bound = outline(heights.map((y, i) => (points[i]?.doubt ? y : undefined)));
  const marks = new Set(events.map((event) => stepsOf(figures, event)[0]));

  const at = cursor ?? values.indexOf(highest);
  const [time, figure] = [timeAt(figures, at), describe(points[at], name, format)];
  const peak = highest < 0 ? "No figures in this time" : `Highest: ${figure}, on ${time}`;
  const reading = cursor === undefined ? peak : `${time} · ${figure}${marks.has(cursor) ? " · an event begins" : ""}`;
  const slider = {
    role: "slider",
    tabindex: 0,
    "aria-label": `${title} over time`,
    "aria-describedby": "chart-keys",
    "aria-valuemax": points.length - 1,
    "aria-valuenow": cursor ?? points.length - 1,
    "aria-valuetext": reading,
  };
  return [
    h(
      "div.plot",
      {},
      yAxis(top, format),
      h(
        "svg",
        { viewBox: `0 -1 ${width} 102`, preserveAspectRatio: "none", ...slider, ...handlers },
        h("path.grid", { d: `M0 0H${width}M0 50H${width}M0 100H${width}` }),
        selection && h("path.selection", { d: `M${selection[0]} 0H${selection[1] + 1}V100H${selection[0]}z` }),
        h("path.area", { d: known.area }),
        h("path.line", { d: known.line }),
        h("path.bound", { d: bound.line }),
        forecastLine(figures),
        h("path.mark", { d: [...marks].map((x) => `M${x + 0.5} 100h0`).join("") }),
        cursor !== undefined && h("path.cursor", { d: `M${cursor + 0.5} 0V100` }),
      ),
      h(
        "div.x",
        {},
        [0, width / 2, width].map((x) => h("span", {}, timeAt(figures, x))),
      ),
    ),
    h("p.reading", {}, reading),
    fullAt &&
      h(
        "p.reading",
        {},
        `Forecast: full in about ${duration(Math.max(fullAt - Date.now(), 0))}, on ${dayAndClock.format(fullAt)}`,
      ),
  ];
};
