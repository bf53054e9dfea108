// One broker's log directories and configuration.
import { bytes, count } from "../format.js";
import { table } from "../table.js";
import { badge, bar, card, code, heading, link, loaded } from "../widgets.js";
import { configs } from "./configs.js";

/** @type {Page} */
export const brokerPage = (view) => () => [
  heading(`Broker ${view.param("name")}`, link("Overview", "overview")),
  card(
    "Log directories",
    loaded(view.use("log-dirs", { broker: view.param("name") }), (dirs) =>
      table(dirs, [
        { title: "Path", style: "name", cell: (d) => code(d.path) },
        { title: "Status", cell: (d) => (d.online ? badge("good", "Online") : badge("bad", "Offline")) },
        {
          title: "Disk usage",
          style: "extra",
          cell: (d) => d.capacity > 0 && bar(d.capacity - d.free, d.capacity, "Disk usage"),
        },
        { title: "Replicas", style: "number extra", cell: (d) => count(d.replicas) },
        { title: "Size", style: "number extra", cell: (d) => bytes(d.size) },
        { title: "Free", style: "number", cell: (d) => bytes(d.free) },
      ]),
    ),
  ),
  configs(view, "broker"),
];
