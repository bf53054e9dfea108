// The list of topics.
import { onCluster } from "../commands.js";
import { bytes, count, retention } from "../format.js";
import { listParams, pagedTable } from "../table.js";
import {
  badge,
  button,
  card,
  checkbox,
  heading,
  healthBadges,
  inline,
  link,
  loaded,
  searchBox,
  toolbar,
} from "../widgets.js";
import { createTopic } from "./topic-actions.js";

const text = () => ({
  noun: "topic",
  hint: ["Topics that you may not describe are not listed. To create one:", onCluster("barnabas topics create NAME")],
});

/** @type {Page} */
export const topicsPage = (view) => () => {
  const internal = view.param("internal");
  return [
    heading("Topics", "Cluster", view.writes && button("Create topic", () => createTopic(view), "primary")),
    card(
      "",
      toolbar(
        searchBox(view, "Search topics"),
        checkbox("Show internal topics", {
          checked: Boolean(internal),
          onchange: () => view.set({ internal: internal ? "" : 1 }),
        }),
      ),
      loaded(view.use("topics", { ...listParams(view), internal }), (listing) =>
        pagedTable(view, listing, text(), [
          {
            title: "Name",
            sort: "name",
            style: "name",
            cell: (t) => inline(link(t.name, "topic", { name: t.name }), t.internal && badge("plain", "Internal")),
          },
          { title: "Status", sort: "status", cell: healthBadges },
          { title: "Partitions", sort: "partitions", style: "number extra", cell: (t) => count(t.partitions) },
          { title: "Replicas", sort: "replicas", style: "number extra", cell: (t) => count(t.replicas) },
          { title: "Retention", sort: "retention", style: "number extra", cell: (t) => retention(t.retention) },
          { title: "Records", sort: "records", style: "number extra", cell: (t) => count(t.records) },
          { title: "Size", sort: "size", style: "number", cell: (t) => bytes(t.size) },
        ]),
      ),
    ),
  ];
};
