// The subjects of the schema registry, their versions, and the compatibility check.
import { checkSchema, problemOf } from "../api.js";
import { onCluster } from "../commands.js";
import { diff } from "../diff.js";
import { h, withFields, withValue } from "../dom.js";
import { count, words } from "../format.js";
import { indented, inStoredOrder } from "../payload.js";
import { listParams, pagedTable, table } from "../table.js";
import {
  bullets,
  card,
  heading,
  inline,
  labeled,
  link,
  loaded,
  muted,
  notice,
  searchBox,
  select,
  stats,
  toolbar,
} from "../widgets.js";

// Schemas change rarely, and a list costs a request for each row.
const POLLING = { interval: 10_000 };

const listText = () => ({
  noun: "subject",
  hint: [
    "A serializer registers its schema. To do that yourself:",
    onCluster("barnabas schemas register TOPIC-value -f FILE"),
  ],
});

/** @type {(format: string) => string} */
const formatName = (format) => (format === "JSON" ? "JSON Schema" : words(format) || "–");

/** @type {(schema: SchemaVersion) => string} */
const readable = ({ text }) => inStoredOrder(indented(text));

/** @type {Page} */
export const subjectsPage = (view) => () => [
  heading("Schemas", "Cluster"),
  card(
    "",
    toolbar(searchBox(view, "Search subjects")),
    loaded(view.use("subjects", listParams(view), POLLING), (listing) =>
      pagedTable(view, listing, listText(), [
        { title: "Subject", sort: "name", style: "name", cell: ({ name }) => link(name, "subject", { name }) },
        { title: "Format", cell: (s) => formatName(s.format) },
        { title: "Latest version", style: "number extra", cell: (s) => count(s.version) },
        { title: "Schema id", style: "number extra", cell: (s) => (s.id < 0 ? "–" : s.id) },
      ]),
    ),
  ),
];

/** @type {(schema: SchemaVersion) => Content} */
const references = (schema) =>
  schema.references.length > 0 &&
  card(
    "References",
    table(schema.references, [
      { title: "Name", style: "name", cell: (r) => r.name },
      {
        title: "Subject",
        style: "name",
        cell: (r) => link(r.subject, "subject", { name: r.subject, version: r.version }),
      },
      { title: "Version", style: "number", cell: (r) => r.version },
    ]),
  );

/** @type {(view: View) => (schema: SchemaVersion) => Tag} */
const compatibilityCheck = (view) => {
  /** @type {string | undefined} */
  let draft;
  /** @type {Content} */
  let verdict;

  /** @type {(schema: SchemaVersion, text: string) => Promise<Tag>} */
  const check = async ({ format, references: kept }, text) => {
    try {
      const { compatible, reasons } = await checkSchema({ name: view.param("name"), format, references: kept, text });
      return compatible ? notice("good", "Compatible") : notice("bad", "Not compatible", bullets(reasons));
    } catch (error) {
      const { message, hint } = problemOf(error);
      return notice("bad", message, hint);
    }
  };

  return (schema) => {
    const onsubmit = withFields(async (field) => {
      const checked = draft;
      const result = await check(schema, field("schema"));
      if (draft === checked) verdict = result;
      view.redraw();
    });
    const oninput = withValue((text) => {
      [draft, verdict] = [text, false];
      view.redraw();
    });
    const value = draft ?? indented(schema.text);
    return card(
      "Check a new version",
      h(
        "form.padded.stack",
        { onsubmit },
        labeled(
          "New schema",
          h("textarea", { name: "schema", rows: 12, spellcheck: "false", required: true, value, oninput }),
        ),
        verdict,
        inline(h("button.primary", {}, "Check compatibility"), muted("Nothing is registered.")),
      ),
    );
  };
};

/** @type {Page} */
export const subjectPage = (view) => {
  const name = view.param("name");
  const check = compatibilityCheck(view);
  /** @type {WeakMap<object, Content>} */
  const texts = new WeakMap();

  /**
   * Compares once for each response, and not for each key that is typed.
   * @param {Endpoints["subject"]} subject
   */
  const text = (subject) => {
    const { schema, against } = subject;
    if (!texts.has(subject))
      texts.set(subject, [
        against && [h("h3", {}, `Changes from version ${against.version}`), diff(readable(against), readable(schema))],
        h("h3", {}, `Version ${schema.version}`),
        h("pre", {}, readable(schema)),
      ]);
    return texts.get(subject);
  };

  return () => [
    heading(name, link("Schemas", "schemas")),
    loaded(
      view.use("subject", { name, version: view.param("version"), against: view.param("against") }, POLLING),
      (subject) => {
        const { versions, compatibility, schema, against } = subject;
        /** @type {[string, string][]} */
        const options = versions.toReversed().map((n) => [String(n), String(n)]);
        return [
          stats({
            Format: formatName(schema.format),
            Versions: count(versions.length),
            "Schema id": schema.id,
            Compatibility: words(compatibility) || "–",
          }),
          card(
            "",
            toolbar(
              select(
                "Version",
                { value: schema.version, onchange: withValue((version) => view.set({ version, against: "" })) },
                options,
              ),
              versions.length > 1 &&
                select(
                  "Compare with",
                  { value: against?.version, onchange: withValue((version) => view.set({ against: version })) },
                  options,
                ),
            ),
            h("div.padded.stack", {}, text(subject)),
          ),
          references(schema),
          check(schema),
        ];
      },
    ),
  ];
};
