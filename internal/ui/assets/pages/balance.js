// Skew between brokers, the progress of moves, and the actions that start them.
import { get, post } from "../api.js";
import { onCluster, shellWord } from "../commands.js";
import { openDialog } from "../dialog.js";
import { bytes, count, duration, plural } from "../format.js";
import { deniedOnCluster, guard } from "../rights.js";
import { table } from "../table.js";
import {
  badge,
  bar,
  bullets,
  button,
  card,
  code,
  empty,
  heading,
  inline,
  input,
  loaded,
  muted,
  notice,
  select,
  stats,
} from "../widgets.js";

const POLL_MS = 3000;

/** @type {Record<BrokerLoad["state"], [Tone, string]>} */
const STATES = { up: ["good", "Up"], cordoned: ["info", "Cordoned"], down: ["bad", "Down"] };

/** @type {(move: { topic: string, partition: number }) => Tag} */
const partition = (move) => code(`${move.topic}-${move.partition}`);

/**
 * Fetches a plan and returns the form that confirms it.
 * @type {(title: string, request: { action: string, name: string, factor?: number }) => Promise<import("../dialog.js").Form>}
 */
const preview = async (title, request) => {
  const plan = await get("moves-plan", request);
  const rows = [
    ...plan.moves.map((m) => ({ ...m, change: `${m.from.join(", ")} → ${m.to.join(", ")}` })),
    ...plan.logMoves.map((m) => ({ ...m, change: `${m.from} → ${m.to} on ${m.broker}` })),
  ];
  return {
    title,
    action: "Start",
    confirm: request.name,
    body: () => [
      notice(
        "info",
        plan.total === 0 ? "Nothing to move." : `${plural(plan.total, "move")}, ${bytes(plan.bytes)} to copy.`,
      ),
      plan.blocked.length > 0 &&
        notice(
          "warn",
          "Some moves are impossible.",
          bullets(plan.blocked.map((b) => `${b.topic}-${b.partition}: ${b.reason}`)),
        ),
      rows.length > 0 &&
        table(rows, [
          { title: "Partition", style: "name", cell: partition },
          { title: "Change", cell: (m) => m.change },
          { title: "Size", style: "number", cell: (m) => bytes(m.bytes) },
          { title: "Reason", style: "extra", cell: (m) => m.reason },
        ]),
      rows.length < plan.total && muted(`And ${count(plan.total - rows.length)} more.`),
      plan.total > 0 && muted("The controller plans again as it goes, so it may choose other replicas."),
    ],
    submit: (field) =>
      post("start-moves", {
        ...request,
        previewed: plan.previewed,
        previewedMoves: plan.total,
        confirm: field("confirm"),
      }),
  };
};

/** @type {(view: View) => void} */
const rebalance = (view) =>
  openDialog(view, {
    title: "Rebalance",
    action: "Preview",
    body: () => muted("Spreads partitions over racks, relieves full disks, and evens out replicas, leaders and bytes."),
    submit: () => preview("Rebalance the cluster", { action: "rebalance", name: "rebalance" }),
  });

/** @type {(view: View, brokers: BrokerLoad[]) => void} */
const decommission = (view, brokers) =>
  openDialog(view, {
    title: "Decommission a broker",
    action: "Preview",
    body: (field) => [
      select(
        "Broker",
        { name: "broker" },
        brokers.map(({ id }) => [String(id), `Broker ${id}`]),
      ),
      muted([
        "The broker is cordoned and drained. This does the same, and says when it is safe to turn off:",
        onCluster(`barnabas decommission ${shellWord(field("broker") || brokers[0]?.id)} --execute`),
      ]),
    ],
    submit: (field) =>
      preview(`Decommission broker ${field("broker")}`, { action: "decommission", name: field("broker") }),
  });

/** @type {(view: View) => void} */
const changeFactor = (view) =>
  openDialog(view, {
    title: "Change a replication factor",
    action: "Preview",
    body: () => [
      input("Topic", { name: "topic", required: true }),
      input("Replication factor", { name: "factor", type: "number", min: 1, max: 32767, required: true }),
    ],
    submit: (field) => {
      const name = field("topic").trim();
      return preview(`Change the replication factor of ${name}`, {
        action: "replication-factor",
        name,
        factor: Number(field("factor")),
      });
    },
  });

/** @type {(view: View, intent?: object) => void} */
const cancel = (view, intent) =>
  openDialog(view, {
    title: "Cancel the moves",
    action: "Cancel moves",
    body: () => muted("Finished moves stay. Brokers that are being decommissioned lose their cordon."),
    submit: () => post("cancel-moves", { name: "moves", intent }),
  });

/** @type {(dir: BrokerLoad["dirs"][number]) => string} */
const used = (dir) => (dir.total_bytes > 0 ? `${Math.ceil(100 - (100 * dir.usable_bytes) / dir.total_bytes)}%` : "–");

/** @type {(brokers: BrokerLoad[]) => Tag} */
const brokerTable = (brokers) => {
  const most = Math.max(...brokers.map((b) => b.replicas));
  return table(brokers, [
    { title: "Broker", cell: (b) => `Broker ${b.id}` },
    { title: "State", cell: (b) => badge(...STATES[b.state]) },
    { title: "Rack", style: "extra", cell: (b) => b.rack },
    { title: "Share", style: "extra", cell: (b) => bar(b.replicas, most, `Replicas on broker ${b.id}`) },
    { title: "Replicas", style: "number", cell: (b) => count(b.replicas) },
    { title: "Leaders", style: "number extra", cell: (b) => count(b.leaders) },
    { title: "Size", style: "number", cell: (b) => bytes(b.bytes) },
    { title: "Disks used", style: "number extra", cell: (b) => b.dirs.map((dir) => used(dir)).join(", ") },
  ]);
};

/** @type {(balancer: Balancer) => Content} */
const run = ({ progress, paused }) => [
  paused && notice("info", `Automatic balancing is paused: ${paused}.`),
  progress.moves > progress.finished &&
    notice(
      "info",
      `${count(progress.finished)} of ${plural(progress.moves, "move")} finished`,
      inline(
        bar(progress.copied_bytes, progress.bytes, "Bytes copied"),
        `${bytes(progress.copied_bytes)} of ${bytes(progress.bytes)}`,
        progress.seconds_left > 0 && muted(`about ${duration(1000 * progress.seconds_left)} left`),
      ),
    ),
  progress.waiting && notice("warn", "The moves are waiting.", bullets(progress.waiting)),
];

/** @type {(state: Endpoints["balance"]) => Content} */
const movesTable = ({ moves, movesTotal }) =>
  movesTotal === 0
    ? empty("No moves in progress", "A rebalance or a decommissioning shows here.")
    : table(moves, [
        { title: "Partition", style: "name", cell: partition },
        { title: "To", cell: (m) => m.dir ?? m.adding.join(", ") },
        { title: "From", style: "extra", cell: (m) => m.removing.join(", ") },
        { title: "Copied", style: "number", cell: (m) => `${bytes(m.copied_bytes)} of ${bytes(m.bytes)}` },
      ]);

/** @type {Page} */
export const balancePage = (view) => () => {
  const resource = view.use("balance", {}, { interval: POLL_MS });
  const { data } = resource;
  const denial = deniedOnCluster(view, "Alter");
  return [
    heading(
      "Balance",
      "Cluster",
      view.writes &&
        data && [
          data.balancer?.intent &&
            guard(
              button("Cancel moves", () => cancel(view, data.balancer?.intent)),
              denial,
            ),
          guard(
            button("Replication factor", () => changeFactor(view)),
            denial,
          ),
          guard(
            button("Decommission", () => decommission(view, data.brokers)),
            denial,
          ),
          guard(
            button("Rebalance", () => rebalance(view), "primary"),
            denial,
          ),
        ],
    ),
    loaded(resource, (state) => [
      state.balancer && run(state.balancer),
      stats({
        "Replica skew": count(state.skew.replicas),
        "Leader skew": count(state.skew.leaders),
        "Size skew": bytes(state.skew.bytes),
        "Moves in progress": count(state.movesTotal),
        "Automatic mode": state.balancer?.auto ? "On" : "Off",
      }),
      card("Brokers", brokerTable(state.brokers)),
      card("Moves", movesTable(state)),
    ]),
  ];
};
