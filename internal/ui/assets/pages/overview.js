// Cluster health, throughput and brokers.
import { Chart } from "../chart.js";
import { h } from "../dom.js";
import { byCause, bytes, count, duration, plural } from "../format.js";
import { Past } from "../past.js";
import { deniedOnCluster } from "../rights.js";
import { table } from "../table.js";
import {
  badge,
  bar,
  bullets,
  card,
  code,
  heading,
  healthBadges,
  inline,
  link,
  loaded,
  muted,
  stats,
} from "../widgets.js";
import { lastDay } from "./events.js";
import { problemList, verdict } from "./problems.js";

const REASONS_SHOWN = 2;
const BUSIEST_SHOWN = 5;

/** @param {Endpoints["overview"]} cluster */
const stuckTopics = ({ stuck, stuckTotal }) =>
  card(
    "Needs attention",
    stuck
      .map((t) => ({ ...t, reasons: byCause(t.reasons) }))
      .map((t) =>
        h(
          "div.stuck",
          {},
          inline(
            link(t.name, "topic", { name: t.name, tab: "partitions" }),
            t.deleting ? badge("info", "Deleting") : healthBadges(t),
          ),
          h(
            "div",
            {},
            bullets(t.reasons.slice(0, REASONS_SHOWN)),
            t.reasons.length > REASONS_SHOWN && muted(`and ${count(t.reasons.length - REASONS_SHOWN)} more`),
          ),
        ),
      ),
    stuckTotal > stuck.length &&
      h("footer", {}, link(`All ${plural(stuckTotal, "affected topic")}`, "topics", { sort: "-status", internal: 1 })),
  );

/** @type {(n: number, health: Health) => string} */
const partitionCount = (n, { unknown }) => {
  if (unknown === 0) return count(n);
  return n > 0 ? `At least ${count(n)}` : "Unknown";
};

/** @param {Broker["disks"][number]} disk */
const diskUsage = ({ path, offline, total_bytes: total, usable_bytes: usable }) => {
  const percent = total > 0 ? `${Math.ceil((100 * (total - usable)) / total)}%` : "–";
  const usage = inline(bar(total - usable, total, `Usage of ${path}`), percent);
  return h("div.disk", { title: path }, offline ? badge("bad", "Offline") : usage);
};

/** @param {NonNullable<Endpoints["overview"]["backup"]>} backup */
const backupAge = ({ ageMs }) => (ageMs < 0 ? "Unknown" : duration(ageMs));

/**
 * Either right shows a part of a broker's page.
 * @type {(view: View) => boolean}
 */
const mayOpenBrokers = (view) => !deniedOnCluster(view, "Describe") || !deniedOnCluster(view, "DescribeConfigs");

/** @type {(cluster: Endpoints["overview"], mayOpen: boolean, sizes?: Record<number, number>) => Tag} */
const brokerTable = ({ brokers, controller }, mayOpen, sizes) =>
  table(brokers, [
    {
      title: "Broker",
      cell: (b) =>
        inline(
          mayOpen ? link(`Broker ${b.id}`, "broker", { name: b.id }) : `Broker ${b.id}`,
          b.id === controller && badge("info", "Controller"),
        ),
    },
    { title: "Status", cell: (b) => badge(b.state === "Up" ? "good" : "bad", b.state) },
    { title: "Software", cell: (b) => b.release || b.software || "–" },
    { title: "Address", style: "extra", cell: (b) => code(b.address || "–") },
    { title: "Rack", style: "extra", cell: (b) => b.rack ?? "–" },
    { title: "Leaders", style: "number extra", cell: (b) => count(b.leaders) },
    { title: "Replicas", style: "number extra", cell: (b) => count(b.replicas) },
    { title: "Size", style: "number extra", cell: (b) => bytes(sizes?.[b.id]) },
    { title: "Disks", style: "extra", cell: (b) => b.disks.map(diskUsage) },
  ]);

/** @param {NonNullable<Endpoints["overview"]["quorum"]>} quorum */
const quorumTable = ({ members }) =>
  table(members, [
    { title: "Node", cell: (m) => `Node ${m.id}` },
    { title: "Status", cell: (m) => badge(m.up ? "good" : "bad", m.up ? "Up" : "Down") },
    { title: "Role", cell: (m) => m.role },
    { title: "Address", style: "extra", cell: (m) => code(m.endpoints.join(", ") || "–") },
    { title: "Lag", style: "number", cell: (m) => count(m.lag) },
  ]);

/**
 * Per-second growth of each topic, busiest first; -1 where a sample is missing.
 * @type {(before: Endpoints["totals"], now: Endpoints["totals"]) => { name: string, records: number, size: number }[]}
 */
const ratesBetween = (before, now) =>
  Object.entries(now.topics)
    .map(([name, totals]) => {
      const [records = -1, size = -1] = totals.map((total, i) => {
        const earlier = before.topics[name]?.[i] ?? -1;
        return earlier < 0 || total < 0
          ? -1
          : (Math.max(0, total - earlier) * 1000) / Math.max(1, now.time - before.time);
      });
      return { name, records, size };
    })
    .toSorted((a, b) => b.records - a.records);

/** @type {(rates: number[]) => number} */
const sumKnown = (rates) =>
  rates.length > 0 && rates.every((n) => n < 0) ? -1 : rates.reduce((sum, n) => sum + Math.max(n, 0), 0);

/** @type {Page} */
export const overviewPage = (view) => {
  const records = new Chart("Records in per second", count);
  const growth = new Chart("Bytes in per second", bytes, 4);
  const past = new Past(view, {}, { records, in: growth });
  /** @type {Endpoints["totals"] | undefined} */
  let totals;
  /** @type {ReturnType<typeof ratesBetween>} */
  let busiest = [];
  let unmeasured = 0;

  /** @param {Endpoints["totals"]} now */
  const onData = (now) => {
    if (totals) {
      const rates = ratesBetween(totals, now);
      records.add(sumKnown(rates.map((t) => t.records)));
      growth.add(sumKnown(rates.map((t) => t.size)));
      busiest = rates.slice(0, BUSIEST_SHOWN).filter((t) => t.records > 0);
    }
    unmeasured = Object.values(now.topics).filter(([offsets]) => offsets < 0).length;
    totals = now;
  };

  return () => {
    const overview = view.use("overview");
    if (overview.data) view.use("totals", {}, { onData }); // slower, so health goes first
    const charts = past.draw();
    return [
      heading("Overview", ["Cluster ", code(overview.data?.clusterId)]),
      // The whole page is a verdict, and an old one would mislead.
      loaded(overview.error ? { ...overview, data: undefined } : overview, (cluster) => [
        verdict(cluster),
        lastDay(view),
        stats({
          "Brokers up": `${cluster.brokers.filter((b) => b.state === "Up").length} of ${cluster.brokers.length}`,
          Topics: [
            count(cluster.topics),
            cluster.internalTopics > 0 && h("small.muted", {}, ` + ${count(cluster.internalTopics)} internal`),
          ],
          Partitions: count(cluster.partitions),
          "Under-replicated": partitionCount(cluster.underReplicated, cluster),
          Offline: partitionCount(cluster.offline, cluster),
          ...(cluster.backup && { "Backup age": backupAge(cluster.backup) }),
        }),
        problemList(cluster),
        card("Brokers", brokerTable(cluster, mayOpenBrokers(view), totals?.brokers)),
        cluster.stuckTotal > 0 && stuckTopics(cluster),
        charts,
        unmeasured > 0 && muted(`The rates leave out ${plural(unmeasured, "topic")} with an unreachable partition.`),
        cluster.quorum !== null && !cluster.quorum.problem && card("Quorum", quorumTable(cluster.quorum)),
        busiest.length > 0 &&
          card(
            "Busiest topics",
            table(busiest, [
              { title: "Topic", style: "name", cell: ({ name }) => link(name, "topic", { name }) },
              {
                title: "Relative rate",
                style: "extra",
                cell: (t) => bar(t.records, busiest[0]?.records ?? 0, "Relative rate"),
              },
              { title: "Records/s", style: "number", cell: (t) => count(t.records) },
              { title: "Bytes/s", style: "number", cell: (t) => bytes(t.size) },
            ]),
          ),
      ]),
    ];
  };
};
