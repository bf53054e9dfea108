// The list of consumer groups, of the cluster or of one topic.
import { onCluster } from "../commands.js";
import { count, duration, plural } from "../format.js";
import { listParams, pagedTable } from "../table.js";
import { badge, bar, card, heading, inline, link, loaded, muted, searchBox, toolbar } from "../widgets.js";
import { createQueueButton } from "./queue-create.js";

const TOPICS_SHOWN = 3;

const text = () => ({
  noun: "group",
  hint: [
    "Groups that you may not describe are not listed. Start a consumer in a new group:",
    onCluster("barnabas consume TOPIC --group NAME"),
  ],
});

/** @type {Record<string, Tone>} */
const TONES = { Stable: "good", Active: "good", Empty: "plain", Dead: "plain" };

/** @type {(state: string) => Tag} */
export const stateBadge = (state) => badge(TONES[state] ?? "warn", state);

/** @type {(view: View, topic?: string) => Tag} */
export const groupList = (view, topic) =>
  card(
    "",
    toolbar(searchBox(view, "Search groups")),
    loaded(view.use("groups", { ...listParams(view), topic }), (listing) => {
      const highest = Math.max(...listing.rows.map((g) => g.lag));
      return pagedTable(view, listing, text(), [
        {
          title: "Group",
          sort: "name",
          style: "name",
          cell: ({ name, kind, streams }) =>
            inline(
              link(name || "(empty id)", kind === "share" ? "share-group" : "group", { kind, name }),
              kind === "share" && badge("plain", "Share"),
              streams && badge("plain", "Streams"),
              kind === "zookeeper" && badge("plain", "ZooKeeper"),
            ),
        },
        {
          title: "State",
          cell: ({ state, deadLetters = 0 }) =>
            inline(stateBadge(state), deadLetters > 0 && badge("warn", plural(deadLetters, "dead letter"))),
        },
        {
          title: "Topics",
          style: "name extra",
          cell: ({ topics }) => [
            topics.slice(0, TOPICS_SHOWN).join(", "),
            topics.length > TOPICS_SHOWN && muted(` and ${topics.length - TOPICS_SHOWN} more`),
          ],
        },
        { title: "Members", sort: "members", style: "number extra", cell: (g) => count(g.members) },
        { title: "Lag", sort: "lag", style: "number", cell: (g) => (g.topics.length === 0 ? "–" : count(g.lag)) },
        {
          title: "Behind",
          sort: "time",
          style: "number extra",
          cell: (g) => (g.lagSeconds === null ? "–" : duration(1000 * g.lagSeconds)),
        },
        { title: "", style: "extra", cell: (g) => bar(g.lag, highest, "Relative lag") },
      ]);
    }),
  );

/** @type {Page} */
export const groupsPage = (view) => () => [
  heading("Groups", "Cluster", view.writes && createQueueButton(view)),
  groupList(view),
];
