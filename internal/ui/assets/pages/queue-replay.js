// Replaying a queue's dead letters: the preview, and the outcome.
import { get, post, problemOf } from "../api.js";
import { loadDialog } from "../dialog.js";
import { h } from "../dom.js";
import { holds } from "../facts.js";
import { count, plural } from "../format.js";
import { inStoredOrder } from "../payload.js";
import { failureNotice } from "../results.js";
import { guard } from "../rights.js";
import { table } from "../table.js";
import { button, inline, link, muted, notice } from "../widgets.js";

/**
 * The last replay of each queue in this tab. It goes on while the person looks at other pages.
 * @type {Map<string, { busy?: string, done?: Replay, problem?: Problem, nothing?: Replay }>}
 */
const replays = new Map();

/**
 * The latest visit of each queue's page. When a replay ends, that one must reload the counts for its outcome.
 * @type {Map<string, View>}
 */
const visits = new Map();

/** @type {(replay: Replay) => number} */
const sentBy = ({ sent }) => Object.values(sent).reduce((sum, n) => sum + n, 0);

/** @type {(verb: string, replay: Replay) => Content} */
const destinations = (verb, { sent, deadLetterTopic }) =>
  Object.entries(sent).map(([topic, n]) =>
    h("p", {}, `${verb} ${plural(n, "dead letter")} from ${deadLetterTopic} to ${topic}.`),
  );

/** @type {(replay: Replay) => Content} */
const leftOut = ({ otherGroups, skipped, skippedLetters, deadLetterTopic: name, progressGroup }) => [
  otherGroups > 0 && h("p", {}, `It leaves out ${plural(otherGroups, "dead letter")} of other groups.`),
  skipped > 0 && [
    h(
      "p",
      {},
      `${plural(skipped, "dead letter")} cannot be sent. A replay passes over such letters, and leaves them in ${name}. `,
      `To try one again, reset the consumer group ${progressGroup} to its offset.`,
    ),
    table(skippedLetters, [
      {
        title: "Offset",
        cell: ({ partition, offset }) => link(String(offset), "topic", { name, record: `${partition}.${offset}` }),
      },
      { title: "Partition", cell: (letter) => letter.partition },
      { title: "Not sent, because", style: "name", cell: (letter) => inStoredOrder(letter.reason) },
    ]),
    skippedLetters.length < skipped && muted(`Showing the first ${count(skippedLetters.length)}.`),
  ],
];

/** @type {(plan: Replay) => Content} */
const effects = ({ sent, resumed, progressGroup, isolationRisk, compacted }) => [
  h("p", {}, `They become new records of ${Object.keys(sent).join(", ")}, so other groups will see them too.`),
  !resumed &&
    h(
      "p",
      {},
      `The group ${progressGroup} holds no progress of an earlier replay, so this starts at the oldest letter.`,
    ),
  isolationRisk && notice("warn", "The letters may be of aborted transactions.", isolationRisk),
  compacted.length > 0 &&
    notice(
      "warn",
      "In a compacted topic, a replayed record replaces any newer record with its key.",
      `Compacted, or with configs that cannot be read: ${compacted.join(", ")}.`,
    ),
];

/** @type {(name: string, confirm: string, extent: object) => Promise<void>} */
const run = async (name, confirm, extent) => {
  replays.set(name, { busy: "Replaying the dead letters. Closing this tab stops it." });
  try {
    replays.set(name, { done: await post("replay", { name, confirm, extent }) });
  } catch (error) {
    replays.set(name, { problem: problemOf(error) });
  }
  visits.get(name)?.refresh();
};

/** @type {(name: string, plan: Replay) => import("../dialog.js").Form} */
const previewForm = (name, plan) => ({
  title: `Replay ${plural(sentBy(plan), "dead letter")} of ${name}?`,
  action: "Replay",
  confirm: plan.compacted.length > 0 ? name : undefined,
  body: () => [destinations("This sends", plan), sentBy(plan) > 0 && effects(plan), leftOut(plan)],
  submit: async (field) => {
    void run(name, field("confirm"), plan.extent);
    return { message: "Started the replay." };
  },
});

/** @type {(name: string) => ReturnType<import("../dialog.js").Form["submit"]>} */
const preview = async (name) => {
  replays.delete(name);
  const plan = await get("replay-plan", { name });
  if (sentBy(plan) + plan.skipped > 0) return previewForm(name, plan);
  replays.set(name, { nothing: plan });
  return { message: "There is nothing to replay." };
};

/** @type {(view: View, name: string, denial: string) => Tag} */
export const replayButton = (view, name, denial) =>
  guard(
    button("Replay dead letters", () => loadDialog(view, `Replay the dead letters of ${name}`, () => preview(name))),
    denial || (replays.get(name)?.busy ?? ""),
  );

/** @type {(view: View, name: string, facts?: string) => Content} */
export const replayNotice = (view, name, facts) => {
  visits.set(name, view);
  const { busy, done, problem, nothing } = replays.get(name) ?? {};
  const dismiss = () => {
    replays.delete(name);
    view.redraw();
  };
  /** @type {(tone: Tone, title: string, ...body: Content[]) => Tag} */
  const outcome = (tone, title, ...body) =>
    notice(tone, title, h("div.stack.tight.replay", {}, body, inline(button("Dismiss", dismiss))));

  if (busy) return notice("info", busy);
  if (problem) return failureNotice(problem, h("div", {}, button("Dismiss", dismiss)));
  if (nothing && holds(nothing, facts))
    return outcome("info", "The queue has no dead letters to replay.", leftOut(nothing));
  if (!done || !holds(done, facts)) return false;

  const details = [destinations("Sent", done), leftOut(done)];
  if (!done.stopped)
    return outcome(done.skipped > 0 ? "warn" : "good", `Replayed ${plural(sentBy(done), "dead letter")}.`, details);
  return outcome(
    "warn",
    `The replay is incomplete, with ${plural(done.remaining, "dead letter")} left.`,
    h("p", {}, `${done.stopped} Replay again to send the rest.`),
    details,
  );
};
