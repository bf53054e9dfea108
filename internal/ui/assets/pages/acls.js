// The cluster's ACLs.
import { post } from "../api.js";
import { onCluster } from "../commands.js";
import { openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { words } from "../format.js";
import { listParams, pagedTable } from "../table.js";
import {
  badge,
  button,
  card,
  code,
  heading,
  inline,
  input,
  loaded,
  muted,
  searchBox,
  select,
  toolbar,
} from "../widgets.js";

/** @type {(names: string) => [string, string][]} */
const options = (names) => names.split(" ").map((name) => [name, words(name)]);

/** @type {import("../dialog.js").Form} */
const addForm = {
  title: "Add an ACL",
  action: "Add ACL",
  body: (field) => [
    input("Principal", { name: "principal", placeholder: "User:alice or Group:payments", required: true }),
    select("Permission", { name: "permission" }, options("ALLOW DENY")),
    select(
      "Operation",
      { name: "operation" },
      options(
        "READ WRITE DESCRIBE CREATE DELETE ALTER DESCRIBE_CONFIGS ALTER_CONFIGS CLUSTER_ACTION IDEMPOTENT_WRITE CREATE_TOKENS DESCRIBE_TOKENS ALL",
      ),
    ),
    select("Resource type", { name: "type" }, options("TOPIC GROUP TRANSACTIONAL_ID CLUSTER DELEGATION_TOKEN USER")),
    field("type") !== "CLUSTER" && [
      input("Resource name", { name: "resource", placeholder: "A name, or * for all", required: true }),
      select("Pattern", { name: "pattern" }, options("LITERAL PREFIXED")),
    ],
    input("Host", { name: "host", placeholder: "An IP address, or empty for all" }),
    muted("Once a resource has an ACL, allow.everyone.if.no.acl.found no longer applies to it."),
    field("permission") === "DENY" &&
      muted("A Deny for a group binds only logins with a token, and only if the provider always sends the groups."),
  ],
  submit: (field) =>
    post("create-acl", {
      ...Object.fromEntries(["principal", "permission", "operation", "type"].map((name) => [name, field(name).trim()])),
      resource: field("resource").trim() || "kafka-cluster",
      pattern: field("pattern") || "LITERAL",
      host: field("host").trim() || "*",
    }),
};

/** @type {(acl: Endpoints["acls"]["rows"][number]) => import("../dialog.js").Form} */
const deleteForm = (acl) => ({
  title: "Delete an ACL",
  action: "Delete ACL",
  confirm: acl.principal,
  body: () =>
    h(
      "p",
      {},
      `${words(acl.permission)} ${words(acl.operation)} on ${words(acl.type)} ${acl.resource}, from host ${acl.host}.`,
    ),
  submit: () => post("delete-acl", acl),
});

const text = () => ({
  noun: "ACL",
  hint: ["To let a user produce:", onCluster("barnabas acls add --allow-principal User:NAME --producer --topic TOPIC")],
});

/** @type {Page} */
export const aclsPage = (view) => () => [
  heading("ACLs", "Cluster", view.writes && button("Add ACL", () => openDialog(view, addForm))),
  card(
    "",
    toolbar(searchBox(view, "Search principals and resources")),
    loaded(view.use("acls", listParams(view)), (listing) =>
      h(
        "div.entries",
        {},
        pagedTable(view, listing, text(), [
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
          { title: "", cell: (a) => view.writes && button("Delete", () => openDialog(view, deleteForm(a))) },
        ]),
      ),
    ),
  ),
];
