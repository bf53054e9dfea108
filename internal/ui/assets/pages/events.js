// What has happened, as barnabas events prints it: a page, the tab of a subject, and a line of the overview.
import { get } from "../api.js";
import { loadDialog } from "../dialog.js";
import { h, withFields } from "../dom.js";
import { count, time } from "../format.js";
import { deniedOnCluster } from "../rights.js";
import { pagedTable, table } from "../table.js";
import { bullets, button, card, checkbox, heading, input, link, loaded, muted, notice, pairs } from "../widgets.js";
import { previewForm } from "./reset-preview.js";

/** The brokers record at this pace, and read their files for each request. */
const POLL_MS = 10_000;
const VALUES_IN_SENTENCE = 6;
const FILTERS = ["since", "until", "topic", "group", "node", "user", "all"];

/** The server reads the filters' times in this zone, and writes those within sentences. */
export const ZONE = `${Intl.DateTimeFormat().resolvedOptions().timeZone},${-new Date().getTimezoneOffset()}`;

/** @type {Record<string, string>} */
const SUBJECT_PAGES = { topic: "topic", group: "group", node: "broker", broker: "broker", subject: "subject" };

/**
 * Who may describe the cluster sees every team, also without being in one.
 * @type {(view: View) => boolean}
 */
export const mayReadEvents = (view) =>
  deniedOnCluster(view, "Describe") ? view.seesTeams : !deniedOnCluster(view, "DescribeConfigs");

/** @param {EventRow} event */
const subjectLink = ({ resource: { kind, name } }) => {
  const page = SUBJECT_PAGES[kind];
  return page && name && link(page === "broker" ? `Broker ${name}` : name, page, { name });
};

/** @type {(a: { name: string }, b: { name: string }) => number} */
const byName = (a, b) => a.name.localeCompare(b.name, "en", { numeric: true });

/** @param {EventRow} event */
const allValues = ({ time: key, values = [] }) =>
  values.length > VALUES_IN_SENTENCE &&
  h(
    "details",
    { key },
    h("summary", {}, `All ${count(values.length)} values`),
    pairs(values.toSorted(byName).map((v) => [v.name, v.old ? `from ${v.old} to ${v.new}` : v.new])),
  );

/** @type {(view: View, reset: EventRow) => void} */
const undoReset = (view, { time: at, resource: { name = "" } }) => {
  const title = `Move ${name} to its offsets before ${time(at).slice(0, 19)}`;
  loadDialog(view, title, async () => ({
    ...previewForm({ kind: "kafka", name }, await get("way-back-plan", { name, time: at })),
    title,
  }));
};

/** @type {(view: View) => import("../table.js").Column<EventRow>[]} */
const columns = (view) => [
  { title: "Time", cell: (e) => h("time", { title: time(e.time) }, time(e.time).slice(0, 19)) },
  { title: "Event", style: "name sentence", cell: (e) => [e.text, allValues(e)] },
  { title: "Subject", style: "name subject", cell: subjectLink },
  { title: "", cell: (e) => view.writes && e.hasWayBack && button("Undo", () => undoReset(view, e)) },
];

/** @type {(view: View, rows: EventRow[]) => Tag} */
export const eventList = (view, rows) => h("div.entries.events", {}, table(rows, columns(view)));

/** @param {GapList} history */
const gapNotice = ({ gaps, isComplete }) =>
  isComplete ? gaps.length > 0 && muted(gaps.join(" ")) : notice("warn", "Some events are missing", bullets(gaps));

/** @type {(view: View, filters: Params, hint: Content) => Content} */
const report = (view, filters, hint) =>
  loaded(view.use("events", { ...filters, zone: ZONE, page: view.param("page") }, { interval: POLL_MS }), (found) => [
    gapNotice(found),
    card("", h("div.entries.events", {}, pagedTable(view, found, { noun: "event", hint }, columns(view)))),
    found.peaks.length > 0 && card("Peaks", h("div.padded", {}, bullets(found.peaks))),
  ]);

/** @type {(view: View, subject: Params) => Tag} */
export const eventsTab = (view, subject) => {
  const filters = { since: "7d", ...subject };
  return h(
    "div.stack",
    {},
    h("p", {}, muted("The last 7 days. "), link("Change the filters", "events", filters)),
    report(view, filters, "Nothing that you may see was recorded."),
  );
};

/**
 * Gives a page without tabs two: its own content, and its events.
 * @type {(view: View, subject: Params, draw: () => Content) => Content}
 */
export const withEventsTab = (view, subject, draw) => {
  const isOpen = view.param("tab") === "events";
  /** @type {(title: string, tab: string, isCurrent: boolean) => Tag} */
  const tabLink = (title, tab, isCurrent) =>
    h("a", { href: view.href({ tab, q: "", sort: "", page: "" }), "aria-current": isCurrent && "page" }, title);
  return [
    (isOpen || mayReadEvents(view)) &&
      h("nav.tabs", { "aria-label": "Tabs" }, tabLink("Details", "", !isOpen), tabLink("Events", "events", isOpen)),
    isOpen ? eventsTab(view, subject) : draw(),
  ];
};

/**
 * The last line of barnabas status.
 * @type {(view: View) => Content}
 */
export const lastDay = (view) => {
  if (!mayReadEvents(view)) return false;
  const { data, error } = view.use("last-day", { zone: ZONE }, { interval: POLL_MS });
  if (error) return muted(`The last 24 hours are unknown. ${error.message}`);
  if (!data?.gaps) return false;

  const summary = data.summary || "nothing to report";
  return [h("p.last-day", {}, `In the last 24 hours: ${summary}. `, link("See the events", "events")), gapNotice(data)];
};

/** @type {(view: View) => Tag} */
const filterForm = (view) => {
  /** @type {(label: string, name: string, props?: Tag["props"]) => Tag} */
  const filter = (label, name, props) => input(label, { name, value: view.param(name), ...props });
  const onsubmit = withFields((field) => {
    location.hash = view.href({ ...Object.fromEntries(FILTERS.map((name) => [name, field(name)])), page: "" });
  });
  return h(
    "form.toolbar.filters",
    { onsubmit },
    filter("Since", "since", { placeholder: "24h" }),
    filter("Until", "until", { placeholder: "now" }),
    filter("Topic", "topic", { type: "search" }),
    filter("Group", "group"),
    filter("Node", "node", { type: "number", min: 0 }),
    filter("User", "user"),
    checkbox("Also rejected and routine requests", { name: "all", value: "1", checked: Boolean(view.param("all")) }),
    h("button", {}, "Show"),
  );
};

/** @type {Page} */
export const eventsPage = (view) => () => [
  heading("Events", "Cluster"),
  card("", filterForm(view)),
  report(
    view,
    Object.fromEntries(FILTERS.map((name) => [name, view.param(name)])),
    "Nothing that you may see matches the filters. A name must be whole.",
  ),
];
