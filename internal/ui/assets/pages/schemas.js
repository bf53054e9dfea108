// The subjects of the schema registry, and their versions.
import { onCluster } from "../commands.js";
import { diff } from "../diff.js";
import { h, withValue } from "../dom.js";
import { count, words } from "../format.js";
import { listParams, pagedTable, table } from "../table.js";
import { href } from "../url.js";
import { badge, card, heading, link, loaded, searchBox, select, stats, toolbar } from "../widgets.js";
import { deniedToRegister, subjectActions } from "./schema-actions.js";
import { FORMATS, readable, SchemaEditor } from "./schema-editor.js";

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
const formatName = (format) => FORMATS[format] ?? "–";

/** @type {Page} */
export const subjectsPage = (view) => () => [
  heading("Schemas", "Cluster", view.writes && h("a.button.primary", { href: href("new-subject") }, "New subject")),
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

/** @type {Page} */
export const newSubjectPage = (view) => {
  const editor = new SchemaEditor(view);
  const blank = { name: "", format: "AVRO", text: "", references: [] };
  return () => [heading("New subject", link("Schemas", "schemas")), card("First version", editor.draw(blank, ""))];
};

/** @type {Page} */
export const subjectPage = (view) => {
  const name = view.param("name");
  const editor = new SchemaEditor(view);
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

  return () => {
    const resource = view.use(
      "subject",
      { name, version: view.param("version"), against: view.param("against") },
      POLLING,
    );
    return [
      heading(
        name,
        link("Schemas", "schemas"),
        view.writes && resource.data && subjectActions(view, name, resource.data),
      ),
      loaded(resource, (subject) => {
        const { versions, compatibility, schema, against } = subject;
        const suggested = { name, format: schema.format, text: schema.text, references: schema.references };
        /** @type {[string, string][]} */
        const options = versions.toReversed().map((n) => [String(n), String(n)]);
        return [
          stats({
            Format: formatName(schema.format),
            Versions: count(versions.length),
            "Schema id": schema.id,
            Compatibility: [words(compatibility) || "–", subject.inherits && badge("plain", "Default")],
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
          card(
            view.writes ? "New version" : "Check a new version",
            editor.draw(suggested, deniedToRegister(subject), `${compatibility} ${versions.join()}`),
          ),
        ];
      }),
    ];
  };
};
