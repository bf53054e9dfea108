// Fields of decoded records as columns of the records' table. The URL keeps them.
import { h } from "../dom.js";
import { inStoredOrder, preview } from "../payload.js";
import { button, checkbox, inline, input, muted } from "../widgets.js";

/** A person can type the name of any other field. */
const MAX_OFFERED = 200;

/** @type {(encoded: string) => string} */
const decodeName = (encoded) => {
  try {
    return decodeURIComponent(encoded);
  } catch {
    return encoded; // someone has typed the URL
  }
};

/** @type {(view: View) => string[]} */
const chosenFields = (view) => view.param("columns").split(",").filter(Boolean).map(decodeName);

/** @type {(view: View, fields: string[]) => void} */
const choose = (view, fields) =>
  view.set({ columns: [...new Set(fields)].map((name) => name.replaceAll(/[%,]/g, encodeURIComponent)).join(",") });

/**
 * The server sends each field as text, since a JavaScript number would round a 64-bit id.
 * @type {(view: View) => import("../table.js").Column<KafkaRecord>[]}
 */
export const fieldColumns = (view) =>
  chosenFields(view).map((name) => ({
    title: inStoredOrder(name),
    style: "chosen",
    cell: ({ columns = {}, key, value }) => {
      const fields = { key, value, ...columns }; // as in the filter, a field of that name comes first
      const field = Object.hasOwn(fields, name) && Reflect.get(fields, name);
      return field ? preview(field) : muted("–");
    },
  }));

/**
 * Offers the fields of the table's rows, which they may lack while the table loads.
 * @type {(view: View, rows: KafkaRecord[], loading: boolean) => Tag}
 */
export const columnPicker = (view, rows, loading) => {
  const chosen = chosenFields(view);
  const found = [...new Set(rows.flatMap(({ fields = [] }) => fields))].toSorted().slice(0, MAX_OFFERED);
  const whyNone =
    rows.length === 0 || loading
      ? "The fields of the records appear here once the table has some."
      : "The records in the table have no fields. Only JSON objects and records with a schema do.";

  /** @type {(name: string) => Tag} */
  const choice = (name) =>
    checkbox(inStoredOrder(name), {
      checked: chosen.includes(name),
      onchange: () => choose(view, chosen.includes(name) ? chosen.filter((c) => c !== name) : [...chosen, name]),
    });

  /** @param {Event & { currentTarget: HTMLFormElement }} event */
  const onsubmit = (event) => {
    event.preventDefault();
    choose(view, [...chosen, String(new FormData(event.currentTarget).get("field"))]);
    event.currentTarget.reset();
  };

  return h(
    "section.stack.panel",
    { "aria-label": "Columns" },
    found.length === 0 && muted(whyNone),
    h("div.inline.choices", {}, [...new Set([...found, ...chosen])].map(choice)),
    h(
      "form.inline",
      { onsubmit },
      input("Another field", { name: "field", required: true, placeholder: "customer.id" }),
      inline(
        h("button", {}, "Add"),
        button("Remove all", () => choose(view, [])),
      ),
    ),
  );
};
