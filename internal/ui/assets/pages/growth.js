// The groups that may skip the first records of added partitions.
import { commandLine } from "../commands.js";
import { h } from "../dom.js";
import { holds } from "../facts.js";
import { button, notice } from "../widgets.js";

/**
 * The warnings of each topic that has grown. They stay on its page until they are dismissed, because a group must be
 * stopped before its reset.
 * @type {Map<string, GrowthWarning[]>}
 */
const pending = new Map();

/** @type {(topic: string, warnings: GrowthWarning[]) => void} */
export const keepGrowthWarnings = (topic, warnings) => {
  pending.set(topic, [...(pending.get(topic) ?? []), ...warnings]);
};

/** @type {(view: View, topic: Topic) => Content} */
export const growthNotice = (view, { name, id }) => {
  const warnings = (pending.get(name) ?? []).filter((warning) => holds(warning, id));
  if (warnings.length === 0) return false;

  const dismiss = () => {
    pending.delete(name);
    view.redraw();
  };
  return notice(
    "warn",
    "You added partitions. This is shown until you dismiss it or reload the page.",
    h(
      "div.stack",
      {},
      warnings.map(({ text, resets }) => h("p", {}, text, resets.map(commandLine))),
      h("div", {}, button("Dismiss", dismiss)),
    ),
  );
};
