// What each team uses, as barnabas teams list shows it.
import { h } from "../dom.js";
import { bytes, count, plural } from "../format.js";
import { listParams, pagedTable } from "../table.js";
import { badge, bullets, card, heading, link, loaded, muted, notice, searchBox, toolbar } from "../widgets.js";

/** Each load reads the configs of all topics. */
const POLL_MS = 30_000;

const TEXT = {
  noun: "team",
  hint: "Teams are declared in the files of barnabas apply. You see your own, or all with Describe on the cluster.",
};

/** @type {(frame: View) => boolean} */
export const hasTeams = (frame) =>
  frame.use("has-teams", {}, { interval: POLL_MS, next: ({ found }) => !found && {} }).data?.found ?? false;

/**
 * Names the team on a topic's page.
 * @type {(owner: Owner | undefined) => Content}
 */
export const ownerLine = (owner) =>
  owner &&
  h("p.owner", {}, muted("Team "), h("strong", {}, owner.team), owner.contact && [muted(" · Contact "), owner.contact]);

/** @type {(used: number, limit: number, format: (n: number) => string) => Content} */
const against = (used, limit, format) => [
  format(used),
  limit >= 0 && h("div", {}, used > limit ? badge("warn", `over ${format(limit)}`) : muted(`of ${format(limit)}`)),
];

/** @type {(team: Team) => Content} */
const identity = ({ name, prefixes, contact }) => [
  h("strong", {}, name),
  prefixes.flatMap((prefix) => [`${prefix}*`, `dlq.${prefix}*`]).map((q) => [" ", link(q, "topics", { q })]),
  h("div", {}, muted(contact)),
];

/** @type {(team: Team) => Content} */
const reserved = (team) => [
  against(team.reserved_bytes, team.max_total_bytes, bytes),
  team.unbounded_topics > 0 &&
    h("div.unbounded", {}, muted(`and ${plural(team.unbounded_topics, "topic")} without a size limit`)),
];

/** @type {import("../table.js").Column<Team>[]} */
const COLUMNS = [
  { title: "Team", sort: "name", style: "name", cell: identity },
  {
    title: "Partitions",
    sort: "partitions",
    style: "number titled",
    cell: (t) => against(t.partitions, t.max_total_partitions, count),
  },
  { title: "Reserved", sort: "reserved", style: "number titled", cell: reserved },
  {
    title: "Stored",
    sort: "stored",
    style: "number titled",
    cell: (t) => against(t.stored_bytes, t.max_total_bytes, bytes),
  },
  { title: "In/s", sort: "bytes-in", style: "number titled", cell: (t) => bytes(t.bytes_in_per_second) },
  { title: "Out/s", sort: "bytes-out", style: "number titled", cell: (t) => bytes(t.bytes_out_per_second) },
  { title: "Other limits", style: "limits", cell: (t) => t.limits.map((limit) => h("div", {}, limit)) },
];

/** @type {Page} */
export const teamsPage = (view) => () => [
  heading("Teams", "Cluster"),
  loaded(view.use("teams", listParams(view), { interval: POLL_MS }), ({ teams, warnings }) => [
    warnings.length > 0 && notice("warn", "Some figures are unknown", bullets(warnings)),
    card(
      "",
      toolbar(searchBox(view, "Search teams")),
      h("div.entries.teams", {}, pagedTable(view, teams, TEXT, COLUMNS)),
    ),
  ]),
];
