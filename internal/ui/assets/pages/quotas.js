// The quotas of users, client ids and IP addresses.
import { h } from "../dom.js";
import { bytes } from "../format.js";
import { listParams, pagedTable } from "../table.js";
import { card, code, heading, loaded, searchBox, toolbar } from "../widgets.js";

const TEXT = {
  noun: "quota",
  hint: 'Set one with "barnabas configs --alter --user NAME --add-config producer_byte_rate=1048576".',
};

/** @type {(quota: { key: string, value: number }) => string} */
const limit = ({ key, value }) => {
  if (key.endsWith("byte_rate")) return `${bytes(value)}/s`;
  return key.endsWith("percentage") ? `${value}%` : `${value}/s`;
};

/** @type {Page} */
export const quotasPage = (view) => () => [
  heading("Quotas", "Cluster"),
  card(
    "",
    toolbar(searchBox(view, "Search users, clients and addresses")),
    loaded(view.use("quotas", listParams(view)), (listing) =>
      h(
        "div.entries",
        {},
        pagedTable(view, listing, TEXT, [
          { title: "Entity", style: "name", cell: (q) => code(q.entity) },
          { title: "Quota", style: "name", cell: (q) => code(q.key) },
          { title: "Limit", style: "number", cell: limit },
        ]),
      ),
    ),
  ),
];
