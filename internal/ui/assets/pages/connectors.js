// The connectors of Kafka Connect, and one connector with its tasks.
import { post } from "../api.js";
import { openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { count, time, words } from "../format.js";
import { guard } from "../rights.js";
import { listParams, pagedTable, table } from "../table.js";
import {
  badge,
  button,
  card,
  code,
  copyButton,
  heading,
  inline,
  link,
  loaded,
  muted,
  notice,
  searchBox,
  stats,
  toolbar,
} from "../widgets.js";

const TEXT = {
  noun: "connector",
  hint: "They appear when Kafka Connect runs in distributed mode, and you may read its status topic.",
};

/** @type {Record<string, Tone>} */
const TONES = { RUNNING: "good", FAILED: "bad", LOST: "bad", PAUSED: "plain", STOPPED: "plain" };

const SEARCH_INTERVAL_MS = 60_000;

/**
 * Reports whether the menu has the connectors. The frame is drawn without them until the response arrives.
 * @type {(frame: View) => boolean}
 */
export const hasConnect = (frame) =>
  frame.use("connect", {}, { interval: SEARCH_INTERVAL_MS, next: ({ found }) => !found && {} }).data?.found ?? false;

/** @type {(state: string, unconfirmed?: string) => Tag} */
const stateBadge = (state, unconfirmed) =>
  unconfirmed
    ? badge(state === "FAILED" ? "bad" : "warn", `${words(state)} (unconfirmed)`)
    : badge(TONES[state] ?? "warn", words(state));

/**
 * Counts the usual states, and any other that occurs.
 * @type {(states: Record<string, number>) => Content}
 */
const stateCounts = (states) =>
  stats(Object.fromEntries(Object.keys({ ...TONES, ...states }).map((s) => [words(s), count(states[s] ?? 0)])));

/** @type {(connector: Connector) => Content} */
const lagOf = ({ group, lag }) => (group ? link(count(lag), "group", { name: group }) : "–");

/** @type {Page} */
export const connectorsPage = (view) => () => [
  heading("Connectors", "Kafka Connect"),
  loaded(view.use("connectors", listParams(view)), ({ connectors, states, warnings }) => [
    warnings.map((warning) => notice("warn", warning)),
    stateCounts(states),
    card(
      "",
      toolbar(searchBox(view, "Search names, states and topics")),
      pagedTable(view, connectors, TEXT, [
        { title: "Connector", cell: (c) => link(c.name, "connector", { kind: c.cluster, name: c.name }) },
        { title: "State", cell: (c) => stateBadge(c.state, c.unconfirmed) },
        { title: "Running", style: "number", cell: (c) => `${c.running} of ${c.tasks}` },
        { title: "Lag", style: "number extra", cell: lagOf },
        { title: "Cluster", style: "extra", cell: (c) => c.cluster },
        { title: "Cause", style: "name extra", cell: (c) => c.cause },
      ]),
    ),
  ]),
];

/** @type {[change: string, label: string, effect: string, applies: (c: Connector, own?: string) => boolean][]} */
const CHANGES = [
  ["restart", "Restart failed", "The failed tasks start again. The others keep running.", (c) => c.state === "FAILED"],
  ["resume", "Resume", "It continues from its committed offsets.", (_, own) => own === "PAUSED" || own === "STOPPED"],
  ["restart-all", "Restart all", "A task may repeat its last records.", (_, own) => own === "RUNNING"],
  ["pause", "Pause", "Its tasks keep their connections, and a sink stays in its group.", (_, own) => own === "RUNNING"],
  ["stop", "Stop", "Its tasks end, so that a sink's offsets can be reset.", (_, own) => own !== "STOPPED"],
];

/** @type {(view: View, data: Endpoints["connector"]) => Content} */
const actions = (view, { connector, locked }) =>
  CHANGES.filter(([, , , applies]) => applies(connector, connector.parts?.[0]?.state)).map(
    ([change, label, effect]) => {
      const open = () =>
        openDialog(view, {
          title: `${label}: ${connector.name}`,
          action: label,
          body: () => h("p", {}, effect, " Confirming the result takes up to 25 seconds."),
          submit: () =>
            post("change-connector", {
              name: connector.name,
              cluster: connector.cluster,
              state: connector.state,
              change,
            }),
        });
      return guard(button(label, open), locked ? `${locked.message} ${locked.hint}` : "");
    },
  );

/**
 * Shows a trace once, since the tasks of a connector usually fail alike.
 * @type {(part: ConnectorPart, parts: ConnectorPart[]) => Content}
 */
const traceOf = (part, parts) =>
  part.trace &&
  parts.find(({ trace }) => trace === part.trace) === part &&
  h("div.stack", {}, h("pre", {}, part.trace), inline(copyButton(part.trace, "Copy trace")));

/** @type {Page} */
export const connectorPage = (view) => () => {
  const resource = view.use("connector", { kind: view.param("kind"), name: view.param("name") });
  const { data } = resource;
  return [
    heading(view.param("name"), link("Connectors", "connectors"), view.writes && data && actions(view, data)),
    loaded(resource, ({ connector }) => {
      const { state, unconfirmed, running, tasks, cluster, topics, parts = [] } = connector;
      return [
        unconfirmed && notice("warn", "These states are unconfirmed", unconfirmed),
        stats({
          State: stateBadge(state, unconfirmed),
          Running: `${running} of ${tasks}`,
          Lag: lagOf(connector),
          Cluster: cluster,
        }),
        topics.length > 0 &&
          inline(muted("Topics it has used:"), ...topics.map((name) => link(name, "topic", { name }))),
        card(
          "Tasks",
          table(
            parts,
            [
              { title: "Part", cell: (p) => (p.task < 0 ? "Connector" : `Task ${p.task}`) },
              { title: "State", cell: (p) => stateBadge(p.state, unconfirmed) },
              { title: "Worker", style: "extra", cell: (p) => code(p.worker) },
              { title: "Since", style: "extra", cell: (p) => p.since && time(Date.parse(p.since)) },
              { title: "Cause", style: "name", cell: (p) => p.cause },
            ],
            { expand: (p) => traceOf(p, parts) },
          ),
        ),
      ];
    }),
  ];
};
