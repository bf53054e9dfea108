// Fields of decoded values as columns of the records' table. The URL keeps them.
import { h } from "../dom.js";
import { inStoredOrder, preview } from "../payload.js";
import { button, checkbox, inline, input, loaded, muted } from "../widgets.js";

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
    cell: ({ columns = {} }) => {
      const field = Object.hasOwn(columns, name) && columns[name];
      return field ? preview(field) : muted("–");
    },
  }));

/** @type {(view: View, search: Params) => Tag} */
export const columnPicker = (view, search) => {
  const chosen = chosenFields(view);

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
    loaded(view.use("fields", search, { next: () => false }), (found) => [
      found.length === 0 && muted("The values on this page have no fields: they are not JSON, and have no schema."),
      h("div.inline.choices", {}, [...new Set([...found, ...chosen])].map(choice)),
    ]),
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
