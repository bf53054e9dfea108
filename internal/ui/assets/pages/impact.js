// What a reset or a deletion of offsets does to a group, and the way back.
import { problemOf } from "../api.js";
import { commandLine } from "../commands.js";
import { h } from "../dom.js";
import { mayHaveChanged } from "../results.js";
import { button, code, copyButton, muted, notice } from "../widgets.js";

/**
 * That of the last change, which stays on every page until it is dismissed. A mistake is seldom noticed at once.
 * @type {Impact | undefined}
 */
let lastChange;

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
    lastChange = impact;
    return result;
  } catch (error) {
    if (mayHaveChanged(problemOf(error))) lastChange = { ...impact, isUncertain: true };
    throw error;
  }
};

/** @type {(redraw: () => void) => Content} */
export const wayBackBanner = (redraw) => {
  if (!lastChange || (!lastChange.old && !lastChange.clear)) return false;
  const dismiss = () => {
    lastChange = undefined;
    redraw();
  };
  return notice(
    "info",
    `You ${lastChange.isUncertain ? "may have " : ""}changed the offsets of ${lastChange.group}. This is shown until you dismiss it or reload the page.`,
    h("div.stack", {}, impactDetails(lastChange), h("div", {}, button("Dismiss", dismiss))),
  );
};
