// What a reset or a deletion of offsets does to a group, and the way back.
import { problemOf } from "../api.js";
import { commandLine } from "../commands.js";
import { h } from "../dom.js";
import { time } from "../format.js";
import { mayHaveChanged } from "../results.js";
import { button, code, copyButton, muted, notice } from "../widgets.js";

const SAVED = "barnabas.way-back";

/**
 * The changes, the newest first. They stay on every page until they are dismissed. A mistake is seldom noticed at
 * once, and after a second reset only the first one's way back leads to where the group was.
 * @type {{ impact: Impact, at: number }[]}
 */
let changes = [];

/** @param {Impact} impact */
const keep = (impact) => {
  if (impact.old || impact.clear) changes = [{ impact, at: Date.now() }, ...changes];
};

/**
 * Carries the changes over the reload that ends a session. The node whose response was lost may have restarted.
 * @param {Endpoints["session"]} session
 */
export const saveWayBack = ({ user }) => {
  if (changes.length > 0) sessionStorage.setItem(SAVED, JSON.stringify({ user, changes }));
};

/**
 * Shows the saved changes to the person who made them, and discards another's.
 * @param {Endpoints["session"]} session
 */
export const restoreWayBack = ({ user }) => {
  const saved = JSON.parse(sessionStorage.getItem(SAVED) ?? "null");
  sessionStorage.removeItem(SAVED);
  if (saved && saved.user === user) changes = saved.changes;
};

export const forgetWayBack = () => {
  changes = [];
};

/** @type {(impact: Impact) => Content} */
export const impactDetails = ({ summary, old, restore, withoutOffset, clear, warning }) => [
  summary && h("p", {}, summary),
  old && [
    h("p", {}, "The old offsets, as topic, partition and offset:"),
    h("div.copyable", {}, h("pre.offsets", {}, old), copyButton(old)),
    restore
      ? h("p", {}, "To go back, save those rows as FILE and run:", commandLine(restore))
      : h("p", {}, "To go back, reset each partition to its old offset."),
  ],
  withoutOffset.length > 0 &&
    h(
      "p",
      {},
      "The group had no offset in ",
      code(withoutOffset.join(" ")),
      ".",
      clear && [" To go back there, run:", commandLine(clear)],
    ),
  warning && muted(warning),
];

/**
 * Keeps the impact on display once the change is made, or may be.
 * @type {<T>(impact: Impact, change: Promise<T>) => Promise<T>}
 */
export const withWayBack = async (impact, change) => {
  try {
    const result = await change;
    keep(impact);
    return result;
  } catch (error) {
    if (mayHaveChanged(problemOf(error))) keep({ ...impact, isUncertain: true });
    throw error;
  }
};

/** @type {(redraw: () => void) => Content} */
export const wayBackBanner = (redraw) => {
  const [last, ...earlier] = changes;
  if (!last) return false;

  const dismiss = () => {
    forgetWayBack();
    redraw();
  };
  const folded = earlier.map(({ impact, at }) =>
    h(
      "details",
      { key: at },
      h(
        "summary",
        {},
        `The earlier ${impact.isUncertain ? "attempt to change" : "change of"} ${impact.group}, at ${time(at).slice(11, 19)}`,
      ),
      h("div.stack", {}, impactDetails(impact)),
    ),
  );
  return notice(
    "info",
    `You ${last.impact.isUncertain ? "may have " : ""}changed the offsets of ${last.impact.group}. This is shown until you dismiss it or reload the page.`,
    h(
      "div.stack",
      {},
      impactDetails(last.impact),
      folded,
      h("div", {}, button(earlier.length > 0 ? "Dismiss all" : "Dismiss", dismiss)),
    ),
  );
};
