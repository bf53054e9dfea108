// A topic's replicas, drawn with a column for each broker.
import { h } from "../dom.js";
import { bytes, count } from "../format.js";
import { pagedTable, paginate } from "../table.js";
import { bar, card, muted, toolbar } from "../widgets.js";

const STYLES = {
  Leader: "leader",
  "In sync": "good",
  "Out of sync": "warn",
  Adding: "info",
  Offline: "bad",
  Unreachable: "bad",
};

/** @type {(partition: Partition, broker: number) => Content} */
const replicaOn = (partition, broker) => {
  const replica = partition.replicas.find((r) => r.broker === broker);
  if (!replica) return false;
  const { state, size, removing } = replica;
  const copying = state === "Adding" && size >= 0 && partition.size > 0;
  return h(
    `div.replica.${STYLES[state]}`,
    { title: bytes(size) },
    state,
    replica === partition.replicas[0] && " ★",
    removing && ", removing",
    copying && [
      ` ${Math.min(100, Math.floor((100 * size) / partition.size))}%`,
      bar(size, partition.size, "Reassignment progress"),
    ],
  );
};

/** @type {(view: View, layout: Partition[]) => Tag} */
export const partitions = (view, layout) => {
  const listing = paginate(view, layout);
  const brokers = new Set(listing.rows.flatMap((p) => p.replicas.map((r) => r.broker)));
  /** @type {import("../table.js").Column<Partition>[]} */
  const columns = [...brokers]
    .toSorted((a, b) => a - b)
    .map((id) => ({ title: `Broker ${id}`, style: "slot", cell: (p) => replicaOn(p, id) }));
  return card(
    "",
    toolbar(muted("★ marks the preferred leader.")),
    pagedTable(view, listing, { noun: "partition" }, [
      {
        title: "Partition",
        cell: (p) => h("a", { href: view.href({ tab: "", page: "", partition: p.id, cursor: "", record: "" }) }, p.id),
      },
      ...columns,
      { title: "Start offset", style: "number", cell: (p) => count(p.start) },
      { title: "End offset", style: "number", cell: (p) => count(p.end) },
      { title: "Size", style: "number", cell: (p) => bytes(p.size) },
    ]),
  );
};
