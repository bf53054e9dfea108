// One share group: its backlog in each partition, and its members.
import { openDialog } from "../dialog.js";
import { count, duration } from "../format.js";
import { pagedTable, paginate, table } from "../table.js";
import { button, card, empty, heading, link, loaded, stats } from "../widgets.js";
import { configs } from "./configs.js";
import { deleteGroup, deleteOffsetsForm, lagReasons, resetForm } from "./group.js";
import { stateBadge } from "./groups.js";

/** @type {Page} */
export const shareGroupPage = (view) => () => {
  const name = view.param("name");
  const resource = view.use("share-group", { name });
  const offsets = resource.data?.offsets ?? [];
  const deadLetters = view
    .use("configs", { kind: "group", name })
    .data?.find((c) => c.name === "errors.deadletterqueue.topic.name")?.value;
  return [
    heading(
      name,
      link("Share group", "groups"),
      view.writes &&
        offsets.length > 0 &&
        button("Reset offsets", () => openDialog(view, resetForm({ kind: "share", name }, offsets))),
      view.writes &&
        offsets.length > 0 &&
        button("Delete offsets", () => openDialog(view, deleteOffsetsForm(name, offsets))),
      view.writes && resource.data && button("Delete", () => deleteGroup(view, name)),
    ),
    loaded(resource, (g) => [
      stats({
        State: stateBadge(g.state),
        Members: count(g.members.length),
        "Dead-letter topic": deadLetters ? link(deadLetters, "topic", { name: deadLetters }) : "–",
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
      lagReasons(view, { kind: "share", name }),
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
      configs(view, "group"),
    ]),
  ];
};
