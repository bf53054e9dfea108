// The cluster's ACLs.
import { h } from "../dom.js";
import { words } from "../format.js";
import { listParams, pagedTable } from "../table.js";
import { badge, card, code, heading, inline, loaded, muted, searchBox, toolbar } from "../widgets.js";

/** @type {Page} */
export const aclsPage = (view) => () => [
  heading("ACLs", "Cluster"),
  card(
    "",
    toolbar(searchBox(view, "Search principals and resources")),
    loaded(view.use("acls", listParams(view)), (listing) =>
      h(
        "div.entries",
        {},
        pagedTable(view, listing, { noun: "ACL", hint: 'Add one with "barnabas acls --add".' }, [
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
        ]),
      ),
    ),
  ),
];
