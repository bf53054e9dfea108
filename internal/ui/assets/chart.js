// A line chart of the samples taken since the page was opened.
import { h } from "./dom.js";
import { time } from "./format.js";

const WINDOW_MS = 10 * 60_000;

/** @type {(ms: number) => string} */
const clock = (ms) => time(ms).slice(11, 19);

/**
 * Returns the round number for the top of an axis.
 * @type {(highest: number, base: number) => number}
 */
export const roundTop = (highest, base) => {
  const half = Math.max(1, highest * 0.55);
  const step = base ** Math.floor(Math.log(half) / Math.log(base));
  return 2 * Math.ceil(half / step) * step;
};

/** @type {(top: number, format: (value: number) => string) => Tag} */
export const yAxis = (top, format) =>
  h(
    "div.y",
    {},
    [top, top / 2, 0].map((n) => h("span", {}, format(n))),
  );

export class Chart {
  /** @type {{ at: number, value: number }[]} */
  #samples = [];

  isLive = true;

  /**
   * @param {string} title
   * @param {(value: number) => string} format
   * @param {number} base of the round numbers on the axis
   */
  constructor(title, format, base = 10) {
    this.title = title;
    this.format = format;
    this.base = base;
  }

  /** @param {number} value negative if unknown */
  add(value) {
    const at = Date.now();
    this.#samples = [...this.#samples.filter((s) => s.at > at - WINDOW_MS), { at, value }];
  }

  /** @param {Content} plot of the past, in place of the samples */
  draw(plot = this.#plot()) {
    const last = this.#samples.at(-1);
    return h(
      "figure.card.chart",
      {},
      h("figcaption", {}, h("h2", {}, this.title), this.isLive && h("strong", {}, this.format(last?.value ?? -1))),
      plot,
    );
  }

  #plot() {
    const samples = this.#samples.filter((s) => s.value >= 0);
    const [first, last] = [samples[0], samples.at(-1)];
    if (!first || !last || first.at === last.at) return h("div.plot.waiting", {}, "Collecting samples…");
    const top = roundTop(Math.max(...samples.map((s) => s.value)), this.base);
    const points = samples.map((s) => ({
      x: (100 * (s.at - first.at)) / (last.at - first.at),
      y: 100 - (100 * s.value) / top,
      label: `${clock(s.at)}  ${this.format(s.value)}`,
    }));
    const line = `M${points.map((p) => `${p.x} ${p.y}`).join("L")}`;
    const width = 100 / (points.length - 1);
    return h(
      "div.plot",
      {},
      yAxis(top, this.format),
      h(
        "svg",
        { viewBox: "0 -1 100 102", preserveAspectRatio: "none", role: "img", "aria-label": `${this.title} over time` },
        h("path.grid", { d: "M0 0H100M0 50H100M0 100H100" }),
        h("path.area", { d: `${line}V100H0z` }),
        h("path.line", { d: line }),
        points.map((p) => h("rect", { x: p.x - width / 2, width, height: 100 }, h("title", {}, p.label))),
      ),
      h("div.x", {}, h("span", {}, clock(first.at)), h("span", {}, clock(last.at))),
    );
  }
}

/** A chart of which the page takes no samples. */
export class PastChart extends Chart {
  isLive = false;
}
