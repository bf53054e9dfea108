// The cluster's ACLs.
import { post } from "../api.js";
import { onCluster, shellWord } from "../commands.js";
import { openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { words } from "../format.js";
import { harmPreview } from "../harm.js";
import { deniedOnCluster, guard } from "../rights.js";
import { listParams, pagedTable } from "../table.js";
import {
  badge,
  button,
  card,
  checkbox,
  code,
  heading,
  inline,
  input,
  loaded,
  muted,
  notice,
  searchBox,
  select,
  toolbar,
} from "../widgets.js";

/** @type {(names: string) => [string, string][]} */
const options = (names) => names.split(" ").map((name) => [name, words(name)]);

const OPERATIONS = options(
  "READ WRITE DESCRIBE CREATE DELETE ALTER DESCRIBE_CONFIGS ALTER_CONFIGS CLUSTER_ACTION IDEMPOTENT_WRITE CREATE_TOKENS DESCRIBE_TOKENS ALL",
);

/** @type {(field: import("../dom.js").Fields) => string} */
const chosenOperations = (field) => {
  const chosen = OPERATIONS.map(([name]) => name).filter(field);
  if (chosen.length === 0) throw new Error("Choose at least one operation.");
  return chosen.join(",");
};

/**
 * Brokers would take shop.* for one name. As for "barnabas users", it means the prefix.
 * @type {(field: import("../dom.js").Fields) => { resource: string, pattern: string }}
 */
const chosenResource = (field) => {
  if (field("type") === "CLUSTER") return { resource: "kafka-cluster", pattern: "LITERAL" };
  const resource = field("resource").trim();
  if (resource.length > 1 && resource.endsWith("*")) return { resource: resource.slice(0, -1), pattern: "PREFIXED" };
  return { resource, pattern: field("pattern") || "LITERAL" };
};

/** @type {import("../dialog.js").Form} */
const addForm = {
  title: "Add an ACL",
  action: "Add ACL",
  body: (field) => [
    input("Principal", { name: "principal", placeholder: "User:alice or Group:payments", required: true }),
    select("Permission", { name: "permission" }, options("ALLOW DENY")),
    h(
      "fieldset.choices",
      {},
      h("legend", {}, "Operations"),
      OPERATIONS.map(([name, label]) => checkbox(label, { name })),
    ),
    select("Resource type", { name: "type" }, options("TOPIC GROUP TRANSACTIONAL_ID CLUSTER DELEGATION_TOKEN USER")),
    field("type") !== "CLUSTER" && [
      input("Resource name", {
        name: "resource",
        placeholder: "A name, a prefix as in shop.*, or * for all",
        required: true,
      }),
      !field("resource").trim().endsWith("*") && select("Pattern", { name: "pattern" }, options("LITERAL PREFIXED")),
      chosenResource(field).pattern === "PREFIXED" &&
        notice("info", `This covers every name that begins with "${chosenResource(field).resource}".`),
    ],
    input("Host", { name: "host", placeholder: "An IP address, or empty for all" }),
    muted("Once a resource has an ACL, allow.everyone.if.no.acl.found no longer applies to it."),
    field("permission") === "DENY" &&
      muted("A Deny for a group binds only logins with a token, and only if the provider always sends the groups."),
  ],
  submit: (field) =>
    post("create-acl", {
      ...Object.fromEntries(["principal", "permission", "type"].map((name) => [name, field(name).trim()])),
      operation: chosenOperations(field),
      ...chosenResource(field),
      host: field("host").trim() || "*",
    }),
};

/** @type {(acl: Endpoints["acls"]["rows"][number]) => import("../dialog.js").Form} */
const deleteForm = (acl) => {
  const harm = harmPreview();
  return {
    title: "Delete an ACL",
    action: "Delete ACL",
    confirm: acl.principal,
    body: (_, redraw) => [
      h(
        "p",
        {},
        `${words(acl.permission)} ${words(acl.operation)} on ${words(acl.type)} ${acl.resource}, from host ${acl.host}.`,
      ),
      (acl.pattern === "PREFIXED" || acl.resource === "*") &&
        notice("warn", "This ACL covers every name that it matches."),
      harm(acl.permission === "ALLOW" && { of: "access", name: acl.principal }, redraw),
    ],
    submit: () => post("delete-acl", acl),
  };
};

const text = (topic = "TOPIC") => ({
  noun: "ACL",
  hint: [
    "To let a user produce:",
    onCluster(`barnabas acls add --allow-principal User:NAME --producer --topic=${shellWord(topic)}`),
  ],
});

/** @type {(view: View, label: string, form: () => import("../dialog.js").Form) => Content} */
const action = (view, label, form) =>
  view.writes &&
  guard(
    button(label, () => openDialog(view, form())),
    deniedOnCluster(view, "Alter"),
  );

/**
 * Lists all ACLs, or those that cover a topic.
 * @type {(view: View, topic?: string) => Tag}
 */
export const aclList = (view, topic) =>
  card(
    "",
    toolbar(searchBox(view, "Search principals and resources")),
    loaded(view.use("acls", { ...listParams(view), topic }), (listing) =>
      h(
        "div.entries",
        {},
        pagedTable(view, listing, text(topic), [
          { title: "Principal", style: "name", cell: (a) => code(a.principal) },
          { title: "Permission", cell: (a) => badge(a.permission === "ALLOW" ? "good" : "bad", words(a.permission)) },
          { title: "Operation", cell: (a) => words(a.operation) },
          {
            title: "Resource",
            style: "name",
            cell: (a) =>
              inline(muted(words(a.type)), code(a.resource), a.pattern === "PREFIXED" && badge("plain", "Prefix")),
          },
          { title: "Host", style: "host", cell: (a) => code(a.host) },
          { title: "", cell: (a) => action(view, "Delete", () => deleteForm(a)) },
        ]),
      ),
    ),
  );

/** @type {Page} */
export const aclsPage = (view) => () => [
  heading(
    "ACLs",
    "Cluster",
    action(view, "Add ACL", () => addForm),
  ),
  aclList(view),
];
