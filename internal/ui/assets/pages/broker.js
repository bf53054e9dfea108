// One broker's log directories and configuration.
import { PastChart } from "../chart.js";
import { bytes, count, duration } from "../format.js";
import { Past } from "../past.js";
import { deniedOnCluster, withheld } from "../rights.js";
import { table } from "../table.js";
import { badge, bar, card, code, heading, link, loaded } from "../widgets.js";
import { configs } from "./configs.js";
import { withEventsTab } from "./events.js";

/** @type {(view: View) => Content} */
const logDirs = (view) => {
  const denial = deniedOnCluster(view, "Describe");
  if (denial) return withheld(denial);

  return loaded(view.use("log-dirs", { broker: view.param("name") }), (dirs) =>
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
      {
        title: "Damaged",
        style: "number extra",
        cell: ({ integrity: i }) => (i?.damaged ? badge("bad", count(i.damaged)) : count(i?.damaged ?? -1)),
      },
      { title: "Repairs", style: "number extra", cell: (d) => count(d.integrity?.repairs ?? -1) },
      {
        title: "Last scrub",
        style: "number extra",
        cell: ({ integrity: i }) => (i && i.scrub_age_ms >= 0 ? `${duration(i.scrub_age_ms)} ago` : "–"),
      },
    ]),
  );
};

/** @type {Page} */
export const brokerPage = (view) => {
  const disk = new PastChart("Fullest disk", (percent) => `${percent}%`);
  const past = new Past(view, { node: view.param("name") }, { disk });
  return () => [
    heading(`Broker ${view.param("name")}`, link("Overview", "overview")),
    withEventsTab(view, { node: view.param("name") }, () => [
      card("Log directories", logDirs(view)),
      !deniedOnCluster(view, ["Describe", "DescribeConfigs"]) && past.draw(),
      configs(view, "broker", view.clusterRights),
    ]),
  ];
};
