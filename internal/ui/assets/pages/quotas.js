// The quotas of users, client ids and IP addresses.
import { post } from "../api.js";
import { onCluster } from "../commands.js";
import { openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { bytes } from "../format.js";
import { deniedOnCluster, guard } from "../rights.js";
import { listParams, pagedTable } from "../table.js";
import { button, card, checkbox, code, heading, input, loaded, muted, searchBox, select, toolbar } from "../widgets.js";

const text = () => ({
  noun: "quota",
  hint: ["To set one:", onCluster("barnabas configs set --user NAME producer_byte_rate=1MiB")],
});

/** @type {(quota: { key: string, value: number }) => string} */
const limit = ({ key, value }) => {
  if (key.endsWith("byte_rate")) return `${bytes(value)}/s`;
  return key.endsWith("percentage") ? `${value}%` : `${value}/s`;
};

const ENTITIES = { user: "User", "client-id": "Client id", "user,client-id": "User and client id", ip: "IP address" };
const CLIENT_QUOTAS = ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"];

/** @type {(key: string, typed: string, props?: Tag["props"]) => Content} */
const limitInput = (key, typed, props) => [
  input("Limit", { name: "value", type: "number", min: 0, step: "any", required: true, ...props }),
  muted(typed ? `${limit({ key, value: Number(typed) })} on each broker` : "It applies on each broker."),
];

/** @type {(field: import("../dom.js").Fields) => string[]} */
const kindsOf = (field) => (field("entity") || "user").split(",");

/** @type {import("../dialog.js").Form} */
const addForm = {
  title: "Set a quota",
  action: "Set quota",
  body: (field) => {
    const keys = field("entity") === "ip" ? ["connection_creation_rate"] : CLIENT_QUOTAS;
    return [
      select("Applies to", { name: "entity" }, Object.entries(ENTITIES)),
      h(
        "div.stack",
        {},
        Object.entries(ENTITIES).map(
          ([kind, label]) =>
            kindsOf(field).includes(kind) && input(label, { name: kind, placeholder: "Empty for the default of all" }),
        ),
      ),
      select(
        "Quota",
        { name: "key" },
        keys.map((key) => [key, key]),
      ),
      limitInput(keys.find((key) => key === field("key")) ?? keys[0] ?? "", field("value")),
    ];
  },
  submit: (field) =>
    post("alter-quota", {
      parts: Object.fromEntries(kindsOf(field).map((kind) => [kind, field(kind).trim() || null])),
      key: field("key"),
      value: Number(field("value")),
      limit: { value: null },
    }),
};

/** @type {(quota: Quota) => import("../dialog.js").Form} */
const editForm = ({ entity, parts, key, value }) => ({
  title: `Edit ${key}`,
  action: "Save",
  body: (field) => [
    code(entity),
    limitInput(key, field("value"), { value, disabled: Boolean(field("remove")) }),
    checkbox("Remove the quota", { name: "remove" }),
  ],
  submit: (field) =>
    post("alter-quota", { parts, key, limit: { value }, value: field("remove") ? null : Number(field("value")) }),
});

/** @type {(view: View, label: string, form: import("../dialog.js").Form) => Content} */
const action = (view, label, form) =>
  view.writes &&
  guard(
    button(label, () => openDialog(view, form)),
    deniedOnCluster(view, "AlterConfigs"),
  );

/** @type {Page} */
export const quotasPage = (view) => () => [
  heading("Quotas", "Cluster", action(view, "Set quota", addForm)),
  card(
    "",
    toolbar(searchBox(view, "Search users, clients and addresses")),
    loaded(view.use("quotas", listParams(view)), (listing) =>
      h(
        "div.entries",
        {},
        pagedTable(view, listing, text(), [
          { title: "Entity", style: "name", cell: (q) => code(q.entity) },
          { title: "Quota", style: "name", cell: (q) => code(q.key) },
          { title: "Limit", style: "number", cell: limit },
          {
            title: "",
            style: "number",
            cell: (q) => action(view, "Edit", editForm(q)),
          },
        ]),
      ),
    ),
  ),
];
