// One share group: its backlog in each partition, and its members.
import { PastChart } from "../chart.js";
import { openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { count, duration, plural } from "../format.js";
import { Past } from "../past.js";
import { denied, guard } from "../rights.js";
import { pagedTable, paginate, table } from "../table.js";
import { button, card, empty, heading, link, loaded, stats } from "../widgets.js";
import { configs } from "./configs.js";
import { withEventsTab } from "./events.js";
import { deleteGroup, deleteOffsetsForm, deniedByMembers, lagReasons, resetForm } from "./group.js";
import { stateBadge } from "./groups.js";
import { setupNotice } from "./queue-create.js";
import { replayButton, replayNotice } from "./queue-replay.js";

/** @typedef {Endpoints["share-group"]} ShareGroup */

/**
 * An action may concern only one of the group's topics, so the right on any of them will do.
 * @type {(group: ShareGroup, needed: Operation) => string}
 */
const deniedOnTopics = ({ offsets, topicRights }, needed) => {
  const reasons = offsets.map(({ topic }) => denied(topicRights[topic], needed, `the topic ${topic}`));
  return reasons.every(Boolean) ? (reasons[0] ?? "") : "";
};

/**
 * Not every release of Kafka reports this right, so it counts as missing only if the configs could not be read either.
 * @type {(name: string, group: ShareGroup) => string}
 */
const deniedOnConfigs = (name, { rights, deadLetterTopic, records }) =>
  !deadLetterTopic && records.deadLettered < 0 ? denied(rights, "DescribeConfigs", `the group ${name}`) : "";

/** @type {(group: ShareGroup) => Content} */
const whatStays = ({ deadLetterTopic, records: { toReplay } }) =>
  h(
    "p",
    {},
    "Its settings stay, such as a delay, and a new queue with this name inherits them. Its topics keep their jobs.",
    deadLetterTopic &&
      ` ${deadLetterTopic} keeps ${toReplay > 0 ? `${plural(toReplay, "dead letter")} to replay` : "its dead letters"}.`,
  );

/** @type {(view: View, name: string, group: ShareGroup) => Content} */
const actions = (view, name, group) => {
  const { offsets, rights, topicRights, deadLetterTopic } = group;
  /** @type {(needed: Operation) => string} */
  const onGroup = (needed) => denied(rights, needed, `the group ${name}`);
  const active = deniedByMembers(group.members);
  const noReplay =
    deniedOnConfigs(name, group) ||
    group.replayDenial ||
    denied(topicRights[deadLetterTopic], "Read", `the topic ${deadLetterTopic}`) ||
    deniedOnTopics(group, "Write");

  return [
    (deadLetterTopic || deniedOnConfigs(name, group)) && replayButton(view, name, noReplay),
    offsets.length > 0 && [
      guard(
        button("Reset offsets", () => openDialog(view, resetForm({ kind: "share", name }, offsets, topicRights))),
        onGroup("Read") || deniedOnTopics(group, "Read") || active,
      ),
      guard(
        button("Delete offsets", () => openDialog(view, deleteOffsetsForm(name, offsets, topicRights))),
        onGroup("Delete") || deniedOnTopics(group, "Read") || active,
      ),
    ],
    guard(
      button("Delete", () => deleteGroup(view, name, whatStays(group))),
      onGroup("Delete") || active,
    ),
  ];
};

/**
 * The facts of a replay's outcome, unless they are being loaded.
 * @type {(resource: import("../view.js").Resource<ShareGroup>) => string | undefined}
 */
const letterCounts = ({ data, loading }) =>
  data && !loading ? `${data.records.deadLettered} ${data.records.toReplay}` : undefined;

/** @type {Page} */
export const shareGroupPage = (view) => {
  const name = view.param("name");
  const past = new Past(view, { group: name }, { lag: new PastChart("Total lag", count) });
  return () => {
    const resource = view.use("share-group", { name });
    const details = () =>
      loaded(resource, (g) => [
        stats({
          State: stateBadge(g.state),
          Members: count(g.members.length),
          "Dead-letter topic": g.deadLetterTopic ? link(g.deadLetterTopic, "topic", { name: g.deadLetterTopic }) : "–",
          ...(g.records.delayMs ? { Delay: duration(g.records.delayMs) } : {}),
          Coordinator: g.coordinator,
        }),
        stats({
          Waiting: count(g.records.waiting),
          "In flight": count(g.records.inFlight),
          "Dead-lettered": count(g.records.deadLettered),
          "To replay": count(g.records.toReplay),
          Dropped: count(g.records.dropped),
        }),
        lagReasons(
          view,
          { kind: "share", name },
          g,
          g.offsets.map((p) => p.startOffset),
        ),
        past.draw(),
        card(
          "Partitions",
          pagedTable(view, paginate(view, g.offsets), { noun: "partition", hint: "Start a share consumer." }, [
            { title: "Topic", style: "name", cell: (p) => link(p.topic, "topic", { name: p.topic }) },
            { title: "Partition", style: "number", cell: (p) => String(p.partition) },
            { title: "Start offset", style: "number", cell: (p) => count(p.startOffset) },
            { title: "Lag", style: "number", cell: (p) => count(p.lag) },
          ]),
        ),
        card(
          "Members",
          g.members.length === 0
            ? empty("No members", "A share consumer that joins gets the records that are still available.")
            : table(g.members, [
                { title: "Member", style: "name", cell: (m) => m.consumerId },
                { title: "Client", cell: (m) => m.clientId },
                { title: "Host", style: "extra", cell: (m) => m.host },
                { title: "Partitions", style: "number", cell: (m) => count(m.partitions) },
              ]),
        ),
        !deniedOnConfigs(name, g) && configs(view, "group", g.rights),
      ]);
    return [
      heading(name, link("Share group", "groups"), view.writes && resource.data && actions(view, name, resource.data)),
      setupNotice(view, name),
      replayNotice(view, name, letterCounts(resource)),
      withEventsTab(view, { group: name }, details),
    ];
  };
};
