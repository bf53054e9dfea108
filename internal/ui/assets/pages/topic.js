// One topic: its summary, and tabs for the rest.
import { h } from "../dom.js";
import { byCause, bytes, count, retention } from "../format.js";
import { href } from "../view.js";
import { bullets, button, code, heading, healthBadges, link, loaded, notice, stats } from "../widgets.js";
import { configs } from "./configs.js";
import { groupList } from "./groups.js";
import { growthNotice } from "./growth.js";
import { partitions } from "./partitions.js";
import { produceRecord } from "./produce.js";
import { recordsTab } from "./records.js";
import { deleteTopic, emptyTopic, growTopic } from "./topic-actions.js";

/** @type {(view: View, topic: Topic) => Content} */
const actions = (view, topic) => [
  button("Produce record", () => void produceRecord(view, topic), "primary"),
  button("Add partitions", () => growTopic(view, topic)),
  button("Empty", () => emptyTopic(view, topic), "danger"),
  button("Delete", () => deleteTopic(view, topic), "danger"),
];

/** @type {Page} */
export const topicPage = (view) => {
  const name = view.param("name");
  /** @typedef {{ id: string, title: string, draw: (topic: Endpoints["topic"]) => Content }} Tab */
  /** @type {[Tab, ...Tab[]]} */
  const tabs = [
    { id: "", title: "Records", draw: recordsTab(view) },
    { id: "partitions", title: "Partitions", draw: (topic) => partitions(view, topic.layout) },
    { id: "consumers", title: "Consumers", draw: () => groupList(view, name) },
    { id: "configs", title: "Configs", draw: () => configs(view, "topic") },
  ];
  return () => {
    const resource = view.use("topic", { name });
    const tab = tabs.find(({ id }) => id === view.param("tab")) ?? tabs[0];
    return [
      heading(
        name,
        link("Topics", "topics"),
        view.writes && resource.data?.internal === false && actions(view, resource.data),
      ),
      loaded(resource, (topic) => [
        stats({
          Status: healthBadges(topic),
          Partitions: count(topic.partitions),
          Replicas: count(topic.replicas),
          Records: count(topic.records),
          Size: bytes(topic.size),
          Retention: code(retention(topic.retention)),
        }),
        growthNotice(view, name),
        topic.reasons.length > 0 && notice("warn", "Needs attention", bullets(byCause(topic.reasons))),
        h(
          "nav.tabs",
          { "aria-label": "Topic" },
          tabs.map(({ id, title }) =>
            h("a", { href: href("topic", { name, tab: id }), "aria-current": id === tab.id && "page" }, title),
          ),
        ),
        h("div", { key: tab.id }, tab.draw(topic)),
      ]),
    ];
  };
};
