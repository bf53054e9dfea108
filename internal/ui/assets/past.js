// The charts of one subject, with the choice of their time, a shared cursor, and the events of a selected range.
import { h } from "./dom.js";
import { plural } from "./format.js";
import { eventList, ZONE } from "./pages/events.js";
import { pastPlot, stepsOf, timeAt, widthOf } from "./past-plot.js";
import { button, card, empty, link, loaded, muted, toolbar } from "./widgets.js";

/**
 * The choices, by their `since`. Each broker reads the whole time for each request, so a long one is seldom repeated.
 * @type {Record<string, { title: string, interval: number }>}
 */
const TIMES = {
  "1h": { title: "Hour", interval: 60_000 },
  "24h": { title: "Day", interval: 5 * 60_000 },
  "7d": { title: "7 days", interval: 60 * 60_000 },
};

/** A broker that was too busy to read a week in time must not be asked again at once. */
const RETRY_MS = 30_000;
/** A history with fewer steps is too thin to see, so its page begins with the live charts. */
const FEWEST_STEPS = 15;
/** Page Up and Page Down cross a chart in this many keys. */
const PAGES = 24;
/** A click selects this share of a chart on either side, which is about the size of a mark. */
const CLICK_SHARE = 0.01;

const EVENTS_SHOWN = 20;

const KEYS_HINT = "←, →, Page Up, Page Down, Home and End move, and select with Shift. Escape clears.";

/** @param {Endpoints["figures"]} data */
const whyNotKept = (data) => "notKept" in data && empty("There are no figures of the past", data.notKept);

/** @type {(view: View, shown: string, hasLive: boolean) => Tag} */
const timeChoice = (view, shown, hasLive) => {
  /** @type {(past: string, title: string) => Tag} */
  const choice = (past, title) =>
    h("a", { href: view.href({ past }), "aria-current": past === shown && "true" }, title);
  const times = Object.entries(TIMES).map(([past, { title }]) => choice(past, title));
  return h("nav.tabs", { "aria-label": "Time of the charts" }, hasLive && choice("live", "Live"), times);
};

export class Past {
  // These are times, since a reload moves the steps.
  /** @type {number | undefined} */
  #cursor;
  /** @type {[anchor: number, end: number] | undefined} */
  #selected;

  /**
   * @param {View} view
   * @param {Params} subject a filter of the events, or none for the cluster
   * @param {Record<string, import("./chart.js").Chart>} charts by the name of their values
   */
  constructor(view, subject, charts) {
    this.view = view;
    this.subject = subject;
    this.charts = charts;
  }

  /** With `alone`, the page has nothing else to show, so it says why it has no charts. */
  draw({ alone = false } = {}) {
    const { view, subject } = this;
    const chosen = view.param("past");
    // Beside the live charts, the shortest time says whether there is a past to offer.
    const since = Object.hasOwn(TIMES, chosen) ? chosen : chosen === "live" ? "1h" : "24h";
    const polling = { interval: TIMES[since]?.interval, retry: RETRY_MS };
    const resource = view.use("figures", { ...subject, since, zone: ZONE }, polling);
    const { data, error, loading } = resource;
    const figures = data && "points" in data ? data : undefined;

    // A failure leaves the choice, since a shorter time may succeed.
    const hasFailed = error && error.status !== 403;
    const offersPast = figures || hasFailed;
    if (alone && !offersPast) return card("", loaded(resource, whyNotKept));

    const charts = Object.values(this.charts);
    const hasLive = charts.every((chart) => chart.isLive);
    const isYoung = figures && figures.points.filter((p) => p.doubt !== "no figures").length < FEWEST_STEPS;
    const shown = hasLive && (chosen === "live" || (!chosen && isYoung)) ? "live" : since;
    const plots =
      figures && shown !== "live"
        ? this.#charts(figures)
        : hasLive &&
          h(
            "div.columns",
            {},
            charts.map((chart) => chart.draw()),
          );
    return h(
      "div.stack.past",
      { "aria-busy": String(loading) },
      offersPast && timeChoice(view, shown, hasLive),
      hasFailed && muted(`The past cannot be ${figures ? "updated" : "shown"} now. ${error.message}`),
      plots,
    );
  }

  /** @param {Figures} figures */
  #charts(figures) {
    /** @param {number} ms */
    const position = (ms) => Math.floor((ms - figures.from) / figures.step);
    const [first = -1, last = -1] = (this.#selected ?? []).map(position).toSorted((a, b) => a - b);
    /** @type {[number, number] | undefined} */
    const selection = last >= 0 ? [Math.max(first, 0), last] : undefined;
    const at = position(this.#cursor ?? 0);
    const cursor = figures.points[at] && at;

    const controls = { cursor, selection, handlers: this.#handlers(figures, cursor) };
    const oldest = figures.moreEvents && figures.events.at(-1);
    return [
      h(
        "div.columns",
        {},
        Object.entries(this.charts).map(([name, chart]) => chart.draw(pastPlot(figures, name, chart, controls))),
      ),
      selection && this.#events(figures, selection),
      h(
        "div.reading",
        {},
        figures.notes.map((note) => h("p", {}, note)),
        oldest &&
          h("p", {}, `There are too many events. Those before ${timeAt(figures, position(oldest.time))} have no dot.`),
        figures.events.length > 0 && h("p", {}, "Dots are events. Select a range to list them."),
        h("p", { id: "chart-keys" }, KEYS_HINT),
      ),
    ];
  }

  /**
   * @param {Figures} figures
   * @param {[number, number]} selection
   */
  #events(figures, [first, last]) {
    const rows = figures.events.filter((event) => {
      const [begins, ends] = stepsOf(figures, event);
      return begins <= last && ends >= first;
    });
    const [since, until] = [first, last + 1].map((x) => new Date(figures.from + x * figures.step).toISOString());
    const isComplete = !figures.moreEvents || figures.from + first * figures.step > (figures.events.at(-1)?.time ?? 0);
    return h(
      "section.card.selected",
      {},
      toolbar(
        h(
          "h2",
          { role: "status" },
          `${isComplete ? "" : "At least "}${plural(rows.length, "event")} from ${timeAt(figures, first)} to ${timeAt(figures, last + 1)}`,
        ),
        link("Open in Events", "events", { ...this.subject, since, until }),
        button("Clear", () => this.#move(undefined, undefined), "quiet"),
      ),
      rows.length > 0 && eventList(this.view, rows.slice(0, EVENTS_SHOWN)),
      rows.length > EVENTS_SHOWN && h("footer", {}, muted(`These are the newest ${EVENTS_SHOWN}.`)),
    );
  }

  /**
   * @param {number | undefined} cursor
   * @param {[number, number] | undefined} selected
   */
  #move(cursor, selected) {
    if (cursor === this.#cursor && String(selected) === String(this.#selected)) return;
    [this.#cursor, this.#selected] = [cursor, selected];
    this.view.redraw();
  }

  /**
   * @param {Figures} figures
   * @param {number} cursor
   */
  #handlers(figures, cursor = figures.points.length - 1) {
    const { from, step, points } = figures;
    /** @param {number} position */
    const timeOf = (position) => from + step * Math.min(Math.max(Math.floor(position), 0), points.length - 1);

    /** @typedef {PointerEvent & { currentTarget: Element }} Pointing */
    /** @type {(event: Pointing, share?: number) => number} */
    const pointedAt = ({ clientX, currentTarget }, share = 0) => {
      const { left, width } = currentTarget.getBoundingClientRect();
      return timeOf(((clientX - left) / width + share) * widthOf(figures));
    };

    const page = Math.ceil(points.length / PAGES);
    /** @type {Record<string, number>} */
    const moves = { ArrowLeft: -1, ArrowRight: 1, PageDown: -page, PageUp: page, Home: -Infinity, End: Infinity };

    return {
      /** @param {Pointing} event */
      onpointerdown: (event) => {
        if (event.button !== 0) return;
        event.currentTarget.setPointerCapture(event.pointerId);
        this.#move(pointedAt(event), [pointedAt(event), pointedAt(event)]);
      },
      /** @param {Pointing} event */
      onpointermove: (event) => {
        const anchor = event.currentTarget.hasPointerCapture(event.pointerId) && this.#selected?.[0];
        this.#move(pointedAt(event), anchor ? [anchor, pointedAt(event)] : this.#selected);
      },
      /** @param {Pointing} event */
      onpointerup: (event) => {
        const isClick = this.#selected && this.#selected[0] === this.#selected[1];
        if (isClick) this.#move(this.#cursor, [pointedAt(event, -CLICK_SHARE), pointedAt(event, CLICK_SHARE)]);
      },
      // The browser has taken a touch for scrolling.
      onpointercancel: () => this.#move(undefined, undefined),
      /** @param {Pointing} event */
      onpointerleave: ({ pointerType }) => pointerType === "mouse" && this.#move(undefined, this.#selected),
      /** @param {KeyboardEvent} event */
      onkeydown: (event) => {
        const [here, move] = [timeOf(cursor), moves[event.key]];
        if (event.key === "Escape") this.#move(undefined, undefined);
        if (move === undefined || event.altKey || event.metaKey) return;

        event.preventDefault();
        const there = timeOf(cursor + move);
        const anchor = this.#selected?.[1] === here ? this.#selected[0] : here;
        this.#move(there, event.shiftKey ? [anchor, there] : this.#selected);
      },
    };
  }
}
