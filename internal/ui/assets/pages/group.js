// One consumer group: lag, members and the offset reset.
import { get, post } from "../api.js";
import { Chart } from "../chart.js";
import { loadDialog, openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { holds } from "../facts.js";
import { count } from "../format.js";
import { Past } from "../past.js";
import { denied, guard } from "../rights.js";
import { pagedTable, paginate, table } from "../table.js";
import { href } from "../url.js";
import {
  bar,
  button,
  card,
  code,
  empty,
  heading,
  input,
  link,
  loaded,
  muted,
  notice,
  select,
  stats,
} from "../widgets.js";
import { withEventsTab } from "./events.js";
import { stateBadge } from "./groups.js";
import { impactDetails, withWayBack } from "./impact.js";
import { previewForm } from "./reset-preview.js";

const TARGETS = {
  "to-earliest": "Earliest",
  "to-latest": "Latest",
  "to-datetime": "A time",
  "to-offset": "An offset",
  "shift-by": "Shift by",
};

/** @typedef {{ kind: string, name: string }} GroupID */
/** @typedef {Record<string, Rights>} TopicRights */

/** @type {(rights: TopicRights, topic: string) => string} */
const deniedRead = (rights, topic) =>
  Object.hasOwn(rights, topic) ? denied(rights[topic], "Read", `the topic ${topic}`) : "";

/** @type {(members: unknown[]) => string} */
export const deniedByMembers = (members) =>
  members.length > 0 ? "The group has active members. Stop its consumers first." : "";

/**
 * The form asks for the partitions, unless `only` names one.
 * @type {(id: GroupID, offsets: { topic: string }[], rights: TopicRights, only?: GroupOffset) => import("../dialog.js").Form}
 */
export const resetForm = (id, offsets, rights, only) => ({
  title: only ? `Reset ${id.name} in ${only.topic}-${only.partition}` : `Reset offsets of ${id.name}`,
  action: "Preview",
  denial: (field) => {
    const chosen = only?.topic ?? field("topic");
    const topics = chosen ? [chosen] : offsets.map(({ topic }) => topic);
    return topics.map((topic) => deniedRead(rights, topic)).find(Boolean) ?? "";
  },
  body: (field) => [
    !only &&
      select("Topic", { name: "topic" }, [["", "All topics"], ...new Map(offsets.map(({ topic }) => [topic, topic]))]),
    !only && !field("topic") && muted("Offsets in topics that you may not describe stay as they are."),
    field("topic") &&
      input("Partitions", { name: "partitions", placeholder: "All, or a list such as 0,2", pattern: "\\d+(,\\d+)*" }),
    select("Reset to", { name: "to" }, Object.entries(TARGETS)),
    field("to") === "to-datetime" &&
      input("Local time", { name: "time", type: "datetime-local", step: 1, required: true }),
    field("to") === "to-offset" && input("Offset", { name: "value", type: "number", min: 0, required: true }),
    field("to") === "shift-by" &&
      input("Records (negative to go back)", { name: "value", type: "number", required: true }),
  ],
  submit: async (field) => {
    const scope = only ? [only.topic, only.partition] : [field("topic"), field("partitions")].filter(Boolean);
    const topic = scope.join(":");
    const value = field("time") ? new Date(field("time")).toISOString() : field("value");
    return previewForm(id, await get("reset-plan", { ...id, topic, to: field("to"), value }));
  },
});

/** @type {(name: string, impact: Impact, stays: Content) => import("../dialog.js").Form} */
const deleteForm = (name, impact, stays) => ({
  title: `Delete group ${name}`,
  action: "Delete group",
  confirm: name,
  body: () => [
    h("p", {}, "Its offsets are deleted. A consumer that uses the group again starts by the offset reset policy."),
    h("p", {}, "Any offsets in topics that you may not describe go too. They are not shown, and cannot be restored."),
    stays,
    name.endsWith(".replay") &&
      h("p", {}, "If it holds the progress of a queue's replays, the next replay sends the earlier letters again."),
    impactDetails(impact),
  ],
  submit: async (field) => {
    const areUnknown = !impact.old && impact.warning;
    const deletion = post("delete-group", {
      name,
      previewed: areUnknown ? null : impact.old,
      confirm: field("confirm"),
    });
    const result = await withWayBack(impact, deletion);
    location.hash = "#/groups";
    return result;
  },
});

/** @type {(view: View, name: string, stays?: Content) => void} */
export const deleteGroup = (view, name, stays) =>
  loadDialog(view, `Delete group ${name}`, async () => deleteForm(name, await get("deletion-plan", { name }), stays));

/** @type {(name: string, topic: string, impact: Impact) => import("../dialog.js").Form} */
const deletionPreviewForm = (name, topic, impact) => ({
  title: `Delete the offsets of ${name} in ${topic}`,
  action: "Delete offsets",
  confirm: name,
  body: () => impactDetails(impact),
  submit: (field) =>
    withWayBack(impact, post("delete-offsets", { name, topic, previewed: impact.old, confirm: field("confirm") })),
});

/** @type {(name: string, offsets: { topic: string }[], rights: TopicRights) => import("../dialog.js").Form} */
export const deleteOffsetsForm = (name, offsets, rights) => ({
  title: `Delete offsets of ${name}`,
  action: "Preview",
  denial: (field) => deniedRead(rights, field("topic") || (offsets[0]?.topic ?? "")),
  body: () => [
    select("Topic", { name: "topic" }, [...new Map(offsets.map(({ topic }) => [topic, topic]))]),
    muted("This is for a topic that the group no longer reads. Its offsets in other topics stay."),
  ],
  submit: async (field) =>
    deletionPreviewForm(name, field("topic"), await get("deletion-plan", { name, topic: field("topic") })),
});

/**
 * A change of offsets needs a right on the group, and Read on at least one of the topics that it offers.
 * @type {(name: string, group: Endpoints["group"], needed: Operation, offsets: GroupOffset[]) => string}
 */
const deniedOffsets = (name, { rights, topicRights }, needed, offsets) => {
  const denials = offsets.map(({ topic }) => deniedRead(topicRights, topic));
  return denied(rights, needed, `the group ${name}`) || (denials.includes("") ? "" : (denials[0] ?? ""));
};

/** @type {(view: View, id: GroupID, group: Endpoints["group"]) => Content} */
const actions = (view, id, group) => {
  const { offsets = [] } = group;
  const committed = offsets.filter((p) => p.currentOffset !== null);
  return [
    offsets.length > 0 &&
      guard(
        button("Reset offsets", () => openDialog(view, resetForm(id, offsets, group.topicRights))),
        deniedOffsets(id.name, group, "Read", offsets) || deniedByMembers(group.members),
      ),
    id.kind === "kafka" && [
      committed.length > 0 &&
        guard(
          button("Delete offsets", () => openDialog(view, deleteOffsetsForm(id.name, committed, group.topicRights))),
          deniedOffsets(id.name, group, "Delete", committed),
        ),
      guard(
        button("Delete", () => deleteGroup(view, id.name)),
        denied(group.rights, "Delete", `the group ${id.name}`) || deniedByMembers(group.members),
      ),
    ],
  ];
};

/** @type {(view: View, id: GroupID, group: Endpoints["group"]) => Tag} */
const offsetTable = (view, id, group) => {
  const { offsets = [] } = group;
  const highest = offsets.reduce((max, p) => Math.max(max, p.lag ?? 0), 0);
  return pagedTable(
    view,
    paginate(view, offsets),
    { noun: "partition", hint: "The group has no assignment and no committed offset yet." },
    [
      { title: "Topic", style: "name", cell: (p) => link(p.topic, "topic", { name: p.topic }) },
      { title: "Partition", style: "titled", cell: (p) => p.partition },
      {
        title: "Consumer",
        style: "name extra",
        cell: (p) => h("span", { title: p.consumerId }, p.clientId ?? p.consumerId ?? "–"),
      },
      {
        title: "Committed",
        style: "number titled",
        cell: ({ topic, partition, currentOffset: at }) =>
          at === null ? muted("none") : link(count(at), "topic", { name: topic, partition, from: "offset", at }),
      },
      { title: "End offset", style: "number titled", cell: (p) => count(p.logEndOffset) },
      { title: "Lag", style: "number titled", cell: (p) => count(p.lag) },
      { title: "", style: "extra", cell: (p) => bar(p.lag ?? 0, highest, "Relative lag") },
      {
        title: "",
        cell: (p) =>
          view.writes &&
          guard(
            button("Reset", () => openDialog(view, resetForm(id, offsets, group.topicRights, p))),
            deniedOffsets(id.name, group, "Read", [p]) || deniedByMembers(group.members),
          ),
      },
    ],
  );
};

/** @type {(members: Member[]) => Tag} */
const memberTable = (members) =>
  table(
    members.toSorted((a, b) => a.consumerId.localeCompare(b.consumerId)),
    [
      {
        title: "Member",
        style: "name",
        cell: (m) => [code(m.consumerId), m.groupInstanceId && muted(` instance ${m.groupInstanceId}`)],
      },
      { title: "Client", style: "name extra", cell: (m) => m.clientId || "–" },
      { title: "Host", style: "extra", cell: (m) => m.host.replace(/^\//, "") || "–" },
      {
        title: "Assignment",
        style: "name",
        cell: (m) =>
          Object.entries(m.assignment).map(([topic, ids]) => h("div", {}, topic, " ", muted(ids?.join(", ")))),
      },
    ],
  );

/**
 * What "barnabas why --group" says. A response takes ten seconds, so the page does not wait for it.
 * @type {(view: View, id: GroupID, group: { members: Member[], totalLag: number }, offsets: unknown[]) => Tag}
 */
export const lagReasons = (view, id, { members, totalLag }, offsets) => {
  const { data, error, loading } = view.use("group-lag", id);
  // The offsets of a group with members move all the time, which the explanation takes into account.
  const facts = members.length > 0 ? "has members" : `${totalLag > 0} ${offsets.join()}`;
  if (error) return muted(`The lag cannot be explained now. ${error.message}`);
  if (!data || loading || !holds(data, facts)) return muted("Watching the group for ten seconds to explain its lag.");
  const isRecovering = data.reasons.every((reason) => reason.cause === "catching-up");
  return notice(isRecovering ? "good" : "warn", data.summary, ...data.reasons.map((reason) => h("p", {}, reason.text)));
};

/** @type {Page} */
export const groupPage = (view) => {
  const id = { kind: view.param("kind") || "kafka", name: view.param("name") };
  const lag = new Chart("Total lag", count);
  const past = new Past(view, { group: id.name }, { lag });
  return () => {
    const resource = view.use("group", id, { onData: (group) => lag.add(group.totalLag) });
    const offsets = resource.data?.offsets ?? [];
    // The link of an event has no kind, since the history does not tell a share group from the others.
    if (!view.param("kind") && resource.error?.status === 404 && view.use("share-group", { name: id.name }).data)
      location.replace(href("share-group", { name: id.name, tab: view.param("tab") }));

    const details = () =>
      loaded(resource, ({ state, members, totalLag, assignmentStrategy, coordinator }) => [
        stats({
          State: stateBadge(state),
          Members: count(members.length),
          Assignor: code(assignmentStrategy || "–"),
          Coordinator: code(coordinator),
        }),
        lagReasons(
          view,
          id,
          { members, totalLag },
          offsets.map((p) => p.currentOffset),
        ),
        id.kind === "kafka" ? past.draw() : lag.draw(),
        offsets.some((p) => p.currentOffset === null && p.lag) &&
          muted(
            "A partition without a committed offset counts with all its records. A consumer that starts at the end skips them.",
          ),
        card("Offsets", resource.data && h("div.entries", {}, offsetTable(view, id, resource.data))),
        card(
          "Members",
          members.length > 0
            ? memberTable(members)
            : empty("No active members", "A consumer that starts with this group id resumes at the committed offsets."),
        ),
      ]);
    return [
      heading(id.name, link("Groups", "groups"), view.writes && resource.data && actions(view, id, resource.data)),
      id.kind === "kafka" ? withEventsTab(view, { group: id.name }, details) : details(),
    ];
  };
};
