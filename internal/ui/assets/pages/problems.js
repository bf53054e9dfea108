// The cluster's verdict and its problems, as barnabas status shows them.
import { onCluster } from "../commands.js";
import { h } from "../dom.js";
import { count, plural } from "../format.js";
import { badge, bullets, card, code, copyButton, inline, link, muted, notice } from "../widgets.js";

const CAUSES_IN_VERDICT = 3;
const BANNER_POLL_MS = 5000;
const COUNTED = ["partition-offline", "partition-under-min-isr", "partition-under-replicated"];

/** @type {Record<string, Tone>} */
const TONES = { unavailable: "bad", degraded: "warn", warning: "info" };

/** @type {Record<string, string>} */
const OUTAGES = {
  "quorum-unavailable": "The quorum has no leader",
  "partition-offline": "Some partitions are unavailable",
  "partition-under-min-isr": "Some partitions reject writes with acks=all",
};

/**
 * Words such as "broker" get a capital, and paths and other names stay as they are.
 * @type {(cause: string) => string}
 */
const sentence = (cause) => `${cause.replace(/^[a-z](?=[a-z]* )/, (first) => first.toUpperCase())}.`;

/** @param {Endpoints["verdict"] & Partial<Health>} cluster */
const summary = ({ problems, offline = 0, underMinIsr = 0, underReplicated = 0, unknown = 0 }) => {
  const counts = [
    offline > 0 && `${plural(offline, "partition")} offline.`,
    unknown > 0 && `The state of ${plural(unknown, "partition")} is unknown.`,
    underMinIsr > 0 && `${plural(underMinIsr, "partition")} below min.insync.replicas.`,
    underReplicated > 0 && `${plural(underReplicated, "partition")} under-replicated.`,
  ].filter(Boolean);
  const causes = problems
    .filter((p) => p.severity !== "warning" && !p.consequence)
    .filter((p) => !COUNTED.includes(p.code) || counts.length === 0)
    .flatMap((p) => p.causes);
  return [...causes.slice(0, CAUSES_IN_VERDICT).map(sentence), ...counts].join(" ");
};

/** @type {(cluster: Endpoints["verdict"], ...more: Content[]) => Tag} */
const faultNotice = (cluster, ...more) => {
  if (cluster.state !== "unavailable") return notice("warn", "The cluster is degraded", summary(cluster), more);
  const outage = cluster.problems.map((p) => OUTAGES[p.code]).find(Boolean);
  return notice("bad", outage ?? "The cluster is unavailable", summary(cluster), more);
};

/**
 * Stands in for the verdict while the UI's server does not respond, as when the node that serves this tab has stopped.
 * @type {(hosts: string[]) => Tag}
 */
export const cutOffBanner = (hosts) => {
  const others = [...new Set(hosts)].filter((host) => host !== location.hostname);
  return notice(
    "warn",
    "The state of the cluster is unknown",
    `The UI at ${location.host} does not respond. `,
    others.length > 0 && `If the brokers serve the UI, open it on another of them: ${others.join(", ")}.`,
  );
};

/**
 * Heads every page but the overview, unless the cluster is healthy.
 * @type {(view: View) => Content}
 */
export const verdictBanner = (view) => {
  const { data, error } = view.use("verdict", {}, { interval: BANNER_POLL_MS });
  const details = link("See the problems", "overview");
  if (error) return notice("warn", "The state of the cluster is unknown", details);
  return data !== undefined && data.state !== "healthy" && faultNotice(data, " ", details);
};

/** @param {Endpoints["overview"]} cluster */
export const verdict = (cluster) => {
  const { state, problems, stuckTotal, unknown } = cluster;
  if (state !== "healthy" || unknown > 0) return faultNotice(cluster);
  if (stuckTotal > 0)
    return notice("info", "Changes are in progress", `${plural(stuckTotal, "topic")} being reassigned or deleted.`);
  const risks = problems.length > 0 ? " The warnings below are risks that do not affect clients now." : "";
  return notice("good", "The cluster is healthy", `All brokers respond, and none reports a fault.${risks}`);
};

/** @typedef {Endpoints["overview"]["problems"][number]} FindingGroup */

/** @param {FindingGroup} problem */
const consequenceLine = (problem) => {
  const more = problem.count > 1 ? ` And ${count(problem.count - 1)} more.` : "";
  return h("p.consequence", {}, code(problem.code), " ", muted(sentence(problem.causes[0] ?? "") + more));
};

/** @type {(problem: FindingGroup, consequences: FindingGroup[]) => Tag} */
const problemRow = (problem, consequences) =>
  h(
    "div.finding",
    {},
    inline(badge(TONES[problem.severity] ?? "warn", problem.severity), code(problem.code)),
    h(
      "div",
      {},
      bullets(problem.causes.map(sentence)),
      problem.count > problem.causes.length && h("p", {}, `And ${count(problem.count - problem.causes.length)} more.`),
      consequences.map(consequenceLine),
      h("p", {}, problem.advice),
      problem.command !== "" && h("div.copyable", {}, h("pre", {}, problem.command), copyButton(problem.command)),
      h("p", {}, muted(`Runbook: ${problem.runbook}`)),
    ),
  );

/** @param {FindingGroup[]} problems each cause, followed by its consequences */
const causeRows = (problems) => {
  /** @type {{ cause: FindingGroup, consequences: FindingGroup[] }[]} */
  const rows = [];
  for (const problem of problems) {
    if (problem.consequence) rows.at(-1)?.consequences.push(problem);
    else rows.push({ cause: problem, consequences: [] });
  }
  return rows.map(({ cause, consequences }) => problemRow(cause, consequences));
};

/** @param {Endpoints["overview"]} cluster */
export const problemList = ({ problems, problemsTotal, silenced }) => {
  const notes = [
    silenced > 0 && `${plural(silenced, "warning")} silenced. `,
    problemsTotal > problems.length && [
      `This lists ${count(problemsTotal - problems.length)} more:`,
      onCluster("barnabas status"),
    ],
  ].filter(Boolean);
  return (
    problems.length + silenced > 0 &&
    card("Problems", causeRows(problems), notes.length > 0 && h("footer", {}, muted(notes)))
  );
};
