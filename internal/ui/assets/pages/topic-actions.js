// The dialogs that change a topic.
import { post, problemOf } from "../api.js";
import { openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { plural } from "../format.js";
import { harmPreview } from "../harm.js";
import { href } from "../url.js";
import { input, labeled, muted, notice } from "../widgets.js";
import { keepGrowthWarnings } from "./growth.js";

/** @type {(text: string) => number | null} */
export const optionalNumber = (text) => (text === "" ? null : Number(text));

/** @type {(text: string) => [string, string][]} */
export const parsePairs = (text) =>
  text
    .split(/\r?\n/)
    .filter((line) => line.trim())
    .map((line) => {
      const at = line.indexOf("=");
      if (at < 1) throw new Error(`Expected name=value, got "${line}".`);
      return [line.slice(0, at).trim(), line.slice(at + 1)];
    });

/** The status of a change with a number that was probably meant in another unit. */
const SUSPECT_UNIT = 428;

/**
 * Sends a change of configs. If a number looks like a mistake, the next step asks.
 * @type {(action: "create-topic" | "alter-config", body: object) => ReturnType<import("../dialog.js").Form["submit"]>}
 */
export const postConfigs = (action, body) =>
  post(action, body).catch((error) => {
    const { status, message, hint } = problemOf(error);
    if (status !== SUSPECT_UNIT) throw error;
    return {
      title: "Is the unit right?",
      action: "Use this value",
      body: () => notice("warn", message, hint),
      submit: () => post(action, { ...body, unitsConfirmed: true }),
    };
  });

/** @type {(view: View) => void} */
export const createTopic = (view) =>
  openDialog(view, {
    title: "Create topic",
    action: "Create",
    body: () => [
      input("Name", { name: "name", required: true }),
      h(
        "div.columns",
        {},
        input("Partitions", { name: "partitions", type: "number", min: 1, max: 1e5, placeholder: "Broker default" }),
        input("Replication factor", {
          name: "replicas",
          type: "number",
          min: 1,
          max: 32767,
          placeholder: "Broker default",
        }),
      ),
      labeled(
        "Configs, one per line",
        h("textarea", { name: "configs", rows: 3, placeholder: "cleanup.policy=compact\nretention.ms=7d" }),
      ),
      muted("Times and sizes take units, such as 90m for minutes, 7d and 10GiB."),
    ],
    submit: (field) =>
      postConfigs("create-topic", {
        name: field("name").trim(),
        partitions: optionalNumber(field("partitions")),
        replicas: optionalNumber(field("replicas")),
        configs: Object.fromEntries(parsePairs(field("configs"))),
      }),
  });

/** @type {(view: View, topic: Topic) => void} */
export const growTopic = (view, { name, id, partitions }) => {
  const harm = harmPreview();
  openDialog(view, {
    title: `Add partitions to ${name}`,
    action: "Add partitions",
    confirm: name,
    body: (_, redraw) => [
      input("Total partitions", {
        name: "partitions",
        type: "number",
        required: true,
        min: partitions + 1,
        max: 1e5,
        value: partitions + 1,
      }),
      notice("warn", "Partitions cannot be removed.", "Existing keys may map to other partitions from now on."),
      harm({ of: "growth", name }, redraw),
    ],
    submit: async (field) => {
      const growth = {
        name,
        topicId: id,
        shownPartitions: partitions,
        partitions: Number(field("partitions")),
        confirm: field("confirm"),
      };
      /** @type {{ message: string, warnings: GrowthWarning[] }} */
      const outcome = await post("grow-topic", growth);
      keepGrowthWarnings(name, outcome.warnings ?? []);
      return outcome;
    },
  });
};

/** The status of a deletion that the brokers have rejected, because their backup may lack records. */
const NOT_BACKED_UP = 424;

/**
 * Sends a deletion. If the backup rejects it, the next step offers to delete without the backup.
 * @type {(name: string, send: (body: object) => Promise<{ message: string }>) => import("../dialog.js").Form["submit"]}
 */
const submitDeletion = (name, send) => async (field) => {
  try {
    return await send({ name, confirm: field("confirm") });
  } catch (error) {
    const { status, message, hint, done = "" } = problemOf(error);
    if (status !== NOT_BACKED_UP) throw error;
    return {
      title: `The backup of ${name} is incomplete`,
      action: "Delete without backup",
      confirm: name,
      body: () => notice("bad", message, `${done} ${hint} If you go on, the records that it lacks are lost for good.`),
      submit: (again) => send({ name, confirm: again("confirm"), withoutBackup: true }),
    };
  }
};

/** @type {(view: View, topic: Topic) => void} */
export const emptyTopic = (view, { name, id, partitions }) => {
  const harm = harmPreview();
  openDialog(view, {
    title: `Empty ${name}`,
    action: "Delete records",
    confirm: name,
    body: (_, redraw) => [
      notice(
        "warn",
        "This cannot be undone.",
        `All records in ${plural(partitions, "partition")} are deleted. The topic and its configuration remain.`,
      ),
      harm({ of: "deletion", name }, redraw),
    ],
    submit: submitDeletion(name, (body) => post("empty-topic", { ...body, topicId: id, shownPartitions: partitions })),
  });
};

/** @type {(view: View, topic: Topic) => void} */
export const deleteTopic = (view, { name, id }) => {
  const harm = harmPreview();
  openDialog(view, {
    title: `Delete ${name}`,
    action: "Delete topic",
    confirm: name,
    body: (_, redraw) => [
      notice("warn", "This cannot be undone.", "The topic is deleted with its records and configuration."),
      harm({ of: "deletion", name }, redraw),
    ],
    submit: submitDeletion(name, async (body) => {
      const outcome = await post("delete-topic", { ...body, topicId: id });
      location.hash = href("topics");
      return outcome;
    }),
  });
};
