// The links to other clusters, and the lag of their topics.
import { onCluster } from "../commands.js";
import { count, duration, words } from "../format.js";
import { listParams, pagedTable } from "../table.js";
import {
  badge,
  bullets,
  card,
  code,
  heading,
  inline,
  link,
  loaded,
  notice,
  pairs,
  searchBox,
  toolbar,
} from "../widgets.js";

const text = () => ({
  noun: "mirrored topic",
  hint: ["To create a link:", onCluster("barnabas mirror create NAME --source HOST:PORT --topics TOPIC")],
});

/** @type {Record<string, Tone>} */
const TONES = { mirroring: "good", finished: "plain", stopped: "bad" };

/** @type {(state: string) => Tag} */
const stateBadge = (state) => badge(TONES[state] ?? "warn", words(state.toUpperCase()));

const SEARCH_INTERVAL_MS = 60_000;

/** @type {(frame: View) => boolean} */
export const hasMirrors = (frame) =>
  frame.use("has-mirrors", {}, { interval: SEARCH_INTERVAL_MS, next: ({ found }) => !found && {} }).data?.found ??
  false;

/** @type {Page} */
export const mirrorsPage = (view) => () => [
  heading("Mirrors", "Cluster"),
  loaded(view.use("mirrors", listParams(view)), ({ links, topics }) => [
    links.map((l) => l.problems.length > 0 && notice("warn", `Link ${l.name} is not in sync`, bullets(l.problems))),
    links.length > 0 && card("Links", pairs(links.map((l) => [l.name, inline(stateBadge(l.state), code(l.source))]))),
    card(
      "",
      toolbar(searchBox(view, "Search topics")),
      pagedTable(view, topics, text(), [
        { title: "Topic", sort: "name", style: "name", cell: (t) => link(t.topic, "topic", { name: t.topic }) },
        { title: "Link", style: "name extra", cell: (t) => t.link },
        { title: "State", cell: (t) => stateBadge(t.state) },
        { title: "Lag", sort: "lag", style: "number", cell: (t) => count(t.lag) },
        { title: "Behind", sort: "time", style: "number", cell: (t) => (t.lagMs < 0 ? "–" : duration(t.lagMs)) },
        { title: "Problem", style: "name extra", cell: (t) => t.problem },
      ]),
    ),
  ]),
];
