// The znode tree, opened along the selected path.
import { h, withFields } from "../dom.js";
import { count, time } from "../format.js";
import { payload } from "../payload.js";
import { href } from "../url.js";
import {
  badge,
  card,
  code,
  failure,
  heading,
  icon,
  link,
  loaded,
  muted,
  notice,
  pairs,
  searchBox,
  toolbar,
} from "../widgets.js";

/** @type {(node: Endpoints["znode"], parent: string, depth: number) => Content} */
const subtree = (node, parent, depth) => {
  const level = node.levels[depth];
  if (!level) return false;
  const items = level.children.map(({ name, children, ephemeral }) => {
    const path = `${parent}/${name}`;
    const [selected, open] = [path === node.path, `${node.path}/`.startsWith(`${path}/`)];
    const branch = open ? "open" : "closed";
    const target = selected && children > 0 ? parent : path; // a second click collapses
    return h(
      "li",
      {},
      h(
        "a",
        { href: href("zookeeper", { path: target }), "aria-current": selected && "true" },
        icon(children > 0 ? branch : "leaf"),
        h("span.label", {}, name),
        ephemeral && badge("plain", "ephemeral"),
        children > 0 && muted(count(children)),
      ),
      open && subtree(node, path, depth + 1),
    );
  });
  const more = muted(`${count(level.omitted)} more${depth === node.levels.length - 1 ? "; search to find them" : ""}`);
  return h("ul", {}, items, level.omitted > 0 && h("li", {}, link(more, "zookeeper", { path: parent })));
};

/** @type {(entries: [string, string][]) => Tag} */
const fields = (entries) => h("div.padded", {}, pairs(entries.map(([name, value]) => [name, code(value)])));

/** @param {Endpoints["znode"]} node */
const details = (node) => [
  card(
    "Data",
    h(
      "div.padded.stack",
      {},
      node.redacted && notice("info", "Credentials and tokens are redacted."),
      payload(node.data),
    ),
  ),
  h(
    "div.columns",
    {},
    card("Stat", fields([["ctime", time(node.created)], ["mtime", time(node.modified)], ...node.stat])),
    card("ACL", fields(node.acl)),
  ),
];

/** @type {Page} */
export const zookeeperPage = (view) => () => {
  const path = view.param("path") || "/";
  const onsubmit = withFields((field) => {
    location.hash = href("zookeeper", { path: field("path") });
  });
  return [
    heading("ZooKeeper", "Cluster"),
    h(
      "form.path",
      { onsubmit },
      h("input", { name: "path", "aria-label": "Path", value: path, spellcheck: "false" }),
      h("button", {}, "Go"),
    ),
    loaded(view.use("znode", { path, q: view.param("q") }), (node) =>
      h(
        "div.explorer",
        {},
        card(
          "",
          toolbar(searchBox(view, "Search children")),
          h("nav.tree", { "aria-label": "Znodes" }, subtree(node, "", 0)),
        ),
        h("div.stack", {}, node.problem ? card("", failure(node.problem)) : details(node)),
      ),
    ),
  ];
};
