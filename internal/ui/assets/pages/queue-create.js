// Creating a queue: its settings, then the plan.
import { get, post } from "../api.js";
import { loadDialog } from "../dialog.js";
import { h } from "../dom.js";
import { holds } from "../facts.js";
import { duration, plural, retention } from "../format.js";
import { href } from "../url.js";
import { bullets, button, input, labeled, muted, notice, pairs } from "../widgets.js";

const FIELDS = ["name", "topic", "delay", "partitions", "attempts", "backoff", "lock", "deadLetterTopic", "configs"];

/**
 * The warnings of each queue that this tab has set up. Some are known only once its topic exists.
 * @type {Map<string, string[]>}
 */
const setupWarnings = new Map();

/** @type {(warnings: string[]) => Content} */
const warningsNotice = (warnings) =>
  warnings.length > 0 &&
  notice(
    "warn",
    plural(warnings.length, "warning"),
    h(
      "div.stack.tight",
      {},
      warnings.map((warning) => h("p", {}, warning)),
    ),
  );

/**
 * The page cannot tell when a warning's cause has gone, so they last only for the visit that follows the setup.
 * @type {(view: View, name: string) => Content}
 */
export const setupNotice = (view, name) => {
  const warnings = setupWarnings.get(name) ?? [];
  return holds(warnings, view) && warningsNotice(warnings);
};

/** @type {(plan: Endpoints["queue-plan"]) => Content} */
const existence = ({ groupExists, queue: { group } }) => {
  if (groupExists === null)
    return notice("warn", `The UI cannot tell whether the group ${group} exists.`, "If it does, this changes it.");
  return groupExists
    ? notice("warn", `The group ${group} exists.`, "This changes its settings, also for its running workers.")
    : h("p", {}, `The group ${group} is new.`);
};

/** @type {(configs: Record<string, string>) => string} */
const withConfigs = (configs) => {
  const listed = Object.entries(configs).map(([key, value]) => `${key}=${value}`);
  return listed.length > 0 ? `, with ${listed.join(" and ")}` : "";
};

/** @type {(plan: Endpoints["queue-plan"]) => string[]} */
const changes = ({ queue, groupExists, createsTopic, topicConfigs, createsLetters, enablesLetters, set, remove }) => [
  ...(groupExists === false ? [`Create the group ${queue.group}`] : []),
  ...(createsTopic ? [`Create the topic ${queue.topic}${withConfigs(topicConfigs)}`] : []),
  ...(createsLetters ? [`Create the topic ${queue.deadLetterTopic}, whose dead letters do not expire`] : []),
  ...(enablesLetters ? [`Enable dead letters in the topic ${queue.deadLetterTopic}`] : []),
  ...Object.entries(set).map(([key, value]) => `Set ${key}=${value}`),
  ...remove.map((key) => `Remove ${key}`),
];

/** @type {(queue: Queue) => Tag} */
const settings = ({ topic, delayMs, lockDurationMs, attempts, outageMs, deadLetterTopic, ...kept }) =>
  pairs([
    ["Topic", topic],
    ["Delay", delayMs ? `${duration(delayMs)} before a job's first attempt` : "None"],
    ["Lock", `${duration(lockDurationMs)} to finish a job or to renew its lock`],
    ["Attempts", `${attempts}, which outlast an outage of ${duration(outageMs)}`],
    ["Dead-letter topic", deadLetterTopic || "None"],
    [
      "Retention of jobs",
      kept.retentionMs === null
        ? "The brokers' default"
        : `${retention({ compacts: false, ms: kept.retentionMs, bytes: kept.retentionBytes ?? -1 })}, finished or not`,
    ],
  ]);

/** @type {(form: Params, plan: Endpoints["queue-plan"]) => import("../dialog.js").Form} */
const planForm = (form, plan) => {
  const { group } = plan.queue;
  const steps = changes(plan);
  return {
    title: `Set up the queue ${group}?`,
    action: plan.groupExists ? "Apply" : "Create",
    body: () => [
      existence(plan),
      warningsNotice(plan.queue.warnings),
      settings(plan.queue),
      h("div.changes", {}, h("h3", {}, "Changes"), steps.length > 0 ? bullets(steps) : "None"),
    ],
    submit: async () => {
      /** @type {{ message: string, queue: Queue }} */
      const created = await post("create-queue", { ...form, previewed: plan.previewed });
      setupWarnings.set(group, created.queue.warnings);
      location.hash = href("share-group", { kind: "share", name: group });
      return created;
    },
  };
};

/** @type {(choices: Endpoints["choices"]) => import("../dialog.js").Form} */
const settingsForm = ({ minAttempts, maxAttempts }) => ({
  title: "Create a queue",
  action: "Preview",
  body: () => [
    muted("A queue is a share group with retries and a dead-letter topic. Create it before you start its workers."),
    input("Group", { name: "name", required: true }),
    input("Topic of the jobs", { name: "topic", required: true, placeholder: "Created if it does not exist" }),
    h(
      "div.columns",
      {},
      input("Delay", { name: "delay", placeholder: "Such as 15m or 2d" }),
      input("Partitions of a new topic", { name: "partitions", type: "number", min: 1 }),
      input("Attempts", {
        name: "attempts",
        type: "number",
        min: minAttempts || 2,
        max: maxAttempts || undefined,
        placeholder: maxAttempts ? `${minAttempts} to ${maxAttempts}` : "Usually 2 to 10",
      }),
      input("Backoff", { name: "backoff", placeholder: "Such as 10s" }),
      input("Lock duration", { name: "lock", placeholder: "Such as 30s" }),
      input("Dead-letter topic", { name: "deadLetterTopic", placeholder: "dlq.GROUP" }),
    ),
    labeled(
      "Configs of a new topic, one per line",
      h("textarea", { name: "configs", rows: 2, placeholder: "retention.bytes=1GiB\nretention.ms=7d" }),
    ),
    muted("An empty setting gets its default, or keeps its value if the queue exists."),
  ],
  submit: async (field) => {
    const form = Object.fromEntries(FIELDS.map((name) => [name, field(name).trim()]));
    return planForm(form, await get("queue-plan", form));
  },
});

/**
 * The cluster cannot say in advance what a person may do with a new name, so everyone is offered it.
 * @type {(view: View) => Tag}
 */
export const createQueueButton = (view) =>
  button(
    "Create queue",
    () => loadDialog(view, "Create a queue", async () => settingsForm(await get("choices"))),
    "primary",
  );
