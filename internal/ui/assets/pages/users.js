// The users that have SCRAM passwords.
import { get, post } from "../api.js";
import { loadDialog, openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { count } from "../format.js";
import { harmPreview } from "../harm.js";
import { deniedOnCluster, guard } from "../rights.js";
import { listParams, pagedTable } from "../table.js";
import {
  button,
  card,
  checkbox,
  code,
  heading,
  inline,
  input,
  link,
  loaded,
  muted,
  searchBox,
  select,
  toolbar,
} from "../widgets.js";

const TEXT = {
  noun: "SCRAM user",
  hint: "Users of PLAIN, Kerberos, OAuth and certificates are defined outside the cluster, and are not listed.",
};

const passwordInput = () =>
  input("Password", { name: "password", type: "password", required: true, autocomplete: "new-password" });

/** @type {(choices: Endpoints["choices"]) => import("../dialog.js").Form} */
const addForm = ({ mechanisms }) => ({
  title: "Add a user",
  action: "Add user",
  body: () => [
    input("Name", { name: "name", required: true }),
    select(
      "Mechanism",
      { name: "mechanism" },
      mechanisms.map((name) => [name, name]),
    ),
    passwordInput(),
  ],
  submit: (field) =>
    post("alter-user", {
      name: field("name").trim(),
      mechanism: field("mechanism"),
      password: field("password"),
      create: true,
    }),
});

/** @type {(user: User) => import("../dialog.js").Form} */
const passwordForm = ({ name }) => ({
  title: `Change the password of ${name}`,
  action: "Change password",
  body: () => [
    passwordInput(),
    checkbox("Close open connections and delete delegation tokens", { name: "revoke", checked: true }),
    muted("Clear that only for a planned change. The change applies to all of the user's mechanisms."),
    muted("If barnabas apply sets this password, change the declared secret first, or the old one returns."),
  ],
  submit: (field) => post("alter-user", { name, password: field("password"), revoke: Boolean(field("revoke")) }),
});

/** @type {(user: User) => import("../dialog.js").Form} */
const deleteForm = ({ name }) => {
  const harm = harmPreview();
  return {
    title: `Delete the user ${name}`,
    action: "Delete user",
    confirm: name,
    body: (_, redraw) => [
      h("p", {}, "It loses its passwords, connections and delegation tokens, and the ACLs that allow it."),
      harm({ of: "access", name: `User:${name}` }, redraw),
    ],
    submit: (field) => post("alter-user", { name, confirm: field("confirm") }),
  };
};

/** @type {(view: View, label: string, open: () => void) => Content} */
const action = (view, label, open) => view.writes && guard(button(label, open), deniedOnCluster(view, "Alter"));

/** @type {Page} */
export const usersPage = (view) => () => [
  heading(
    "Users",
    "Cluster",
    action(view, "Add user", () => loadDialog(view, "Add a user", async () => addForm(await get("choices")))),
  ),
  card(
    "",
    toolbar(searchBox(view, "Search users")),
    loaded(view.use("users", listParams(view)), (listing) =>
      h(
        "div.entries",
        {},
        pagedTable(view, listing, TEXT, [
          { title: "User", style: "name", cell: (u) => code(u.name) },
          { title: "Mechanisms", cell: (u) => Object.keys(u.iterations).map((name) => h("div", {}, name)) },
          {
            title: "Iterations",
            style: "number extra",
            cell: (u) => Object.values(u.iterations).map((n) => h("div", {}, count(n))),
          },
          {
            title: "Access",
            cell: ({ name }) =>
              inline(
                link("ACLs", "acls", { q: `"User:${name}"` }),
                !deniedOnCluster(view, "DescribeConfigs") && link("Quotas", "quotas", { q: `"user=${name}"` }),
              ),
          },
          {
            title: "",
            style: "number",
            cell: (u) =>
              inline(
                action(view, "Change password", () => openDialog(view, passwordForm(u))),
                action(view, "Delete", () => openDialog(view, deleteForm(u))),
              ),
          },
        ]),
      ),
    ),
  ),
];
