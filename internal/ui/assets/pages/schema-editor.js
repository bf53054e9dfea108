// The form that checks a subject's next version, and then registers it.
import { checkSchema, post, problemOf } from "../api.js";
import { toast } from "../dialog.js";
import { diff } from "../diff.js";
import { h, withFields, withValue } from "../dom.js";
import { holds } from "../facts.js";
import { bytes } from "../format.js";
import { indented, inStoredOrder } from "../payload.js";
import { failureNotice } from "../results.js";
import { guard } from "../rights.js";
import { href } from "../url.js";
import { bullets, button, inline, input, labeled, muted, notice, select } from "../widgets.js";

/** That of a request to the UI's server. */
const MAX_FILE_BYTES = 4 << 20;

/** @type {Record<string, string>} */
export const FORMATS = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" };

/**
 * A .json file can be either Avro or JSON Schema.
 * @type {Map<string | undefined, string>}
 */
const EXTENSIONS = new Map([
  ["avsc", "AVRO"],
  ["proto", "PROTOBUF"],
]);

/** @type {(schema: { text: string }) => string} */
export const readable = ({ text }) => inStoredOrder(indented(text));

/** @type {(draft: SchemaDraft, report: DraftReport) => Content} */
const describe = (draft, { compatible, invalid, reasons, latest, same }) => {
  const changes = latest && [
    h("h3", {}, `Your changes from version ${latest.version}`),
    diff(readable(latest), readable(draft)),
  ];
  if (invalid) return notice("bad", "Not a valid schema", bullets(reasons));
  if (!compatible) return [notice("bad", latest ? "Not compatible" : "Not accepted", bullets(reasons)), changes];
  if (same > 0) return [notice("good", "Compatible", `Version ${same} already has this schema.`), changes];
  return [notice("good", "Compatible", !latest && `This would be the first version of ${draft.name}.`), changes];
};

/** @type {(references: SchemaDraft["references"], replace: (next: SchemaDraft["references"]) => void) => Content} */
const referenceRows = (references, replace) => [
  references.map((reference, i) => {
    /** @type {(label: string, key: keyof typeof reference, props: Tag["props"]) => Tag} */
    const part = (label, key, props) => {
      const oninput = withValue((text) =>
        replace(references.with(i, { ...reference, [key]: key === "version" ? Number(text) : text })),
      );
      return input(label, { required: true, value: reference[key] || "", oninput, ...props });
    };
    return h(
      "div.reference",
      { role: "group", "aria-label": `Reference ${i + 1}` },
      part("Referenced name", "name", { placeholder: "A type, an import or a $ref" }),
      part("Its subject", "subject", {}),
      part("Its version", "version", { type: "number", min: 1, max: 2 ** 31 - 1 }),
      button("Remove", () => replace(references.toSpliced(i, 1))),
    );
  }),
  inline(button("Add reference", () => replace([...references, { name: "", subject: "", version: 1 }]))),
];

/** Holds a draft for one visit of a page. Only the very draft that passed the check can be registered. */
export class SchemaEditor {
  #view;
  /**
   * Undefined until the person changes or checks what the page suggests. Each change replaces the object.
   * @type {SchemaDraft | undefined}
   */
  #draft;
  /** @type {{ draft: SchemaDraft, content: Content, isRegistrable?: boolean, latest?: number } | undefined} */
  #outcome;
  #isBusy = false;

  /** @param {View} view */
  constructor(view) {
    this.#view = view;
  }

  /** @param {SchemaDraft} draft */
  #change(draft) {
    this.#draft = draft;
    this.#view.redraw();
  }

  /**
   * Runs one step at a time, and shows its error in place of the verdict.
   * @param {SchemaDraft} draft
   * @param {() => Promise<void>} step
   */
  async #attempt(draft, step) {
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#change(draft);
    try {
      await step();
    } catch (error) {
      this.#outcome = { draft, content: failureNotice(problemOf(error)) };
    }
    this.#isBusy = false;
    this.#view.redraw();
  }

  /** @param {SchemaDraft} draft */
  async #check(draft) {
    const report = await checkSchema(draft);
    this.#outcome = {
      draft,
      content: describe(draft, report),
      isRegistrable: report.compatible && report.same === 0,
      latest: report.latest?.version,
    };
  }

  /** @param {SchemaDraft} draft */
  async #register(draft) {
    const origin = location.hash;
    const latest = { value: this.#outcome?.latest ?? null };
    toast((await post("register-schema", { ...draft, latest })).message);
    this.#outcome = undefined;
    if (this.#draft === draft) this.#draft = undefined;
    if (location.hash !== origin) return; // the person has moved on

    location.hash = href("subject", { name: draft.name });
    this.#view.refresh();
  }

  /**
   * @param {SchemaDraft} draft
   * @param {HTMLInputElement} chooser
   */
  async #load(draft, chooser) {
    const file = chooser.files?.[0];
    chooser.value = ""; // or choosing the same file after an edit would do nothing
    if (!file) return;
    if (file.size > MAX_FILE_BYTES) throw new Error(`${file.name} is larger than ${bytes(MAX_FILE_BYTES)}.`);

    const text = (await file.text()).replaceAll("\r\n", "\n");
    this.#draft = { ...draft, text, format: EXTENSIONS.get(file.name.split(".").at(-1)) ?? draft.format };
  }

  /**
   * @param {SchemaDraft} suggested without a name, the form asks for one
   * @param {string} denial why the person may not register, if that is known
   * @param {string} [facts] of the subject, with which the verdict of a check ends
   */
  draw(suggested, denial, facts) {
    const draft = this.#draft ?? { ...suggested, text: indented(suggested.text) };
    if (this.#outcome?.isRegistrable !== undefined && !holds(this.#outcome, facts)) this.#outcome = undefined;
    const outcome = this.#outcome?.draft === draft ? this.#outcome : undefined;
    /** @type {(key: "name" | "format" | "text") => Tag["props"]} */
    const bound = (key) => ({
      required: true,
      value: draft[key],
      oninput: withValue((text) => this.#change({ ...draft, [key]: text })),
    });
    /** @param {{ target: HTMLInputElement }} event */
    const onchange = ({ target }) => this.#attempt(draft, () => this.#load(draft, target));

    const register = button("Register", () => void this.#attempt(draft, () => this.#register(draft)), "primary");
    const unchecked = outcome?.isRegistrable ? "" : "This needs a new schema that has passed the check.";
    return h(
      "form.padded.stack",
      {
        onsubmit: withFields(() => void this.#attempt(draft, () => this.#check(draft))),
        "aria-busy": String(this.#isBusy),
      },
      !suggested.name &&
        input("Subject", {
          ...bound("name"),
          placeholder: "TOPIC-value",
          pattern: "\\S(.*\\S)?",
          title: "A name without spaces at its ends",
        }),
      h(
        "div.columns",
        {},
        select("Format", bound("format"), Object.entries(FORMATS)),
        input("Read from a file", { type: "file", onchange }),
      ),
      labeled("New schema", h("textarea", { rows: 12, spellcheck: "false", ...bound("text") })),
      referenceRows(draft.references, (references) => this.#change({ ...draft, references })),
      outcome?.content && h("div.stack", {}, outcome.content),
      inline(
        h("button", {}, "Check compatibility"),
        this.#view.writes ? guard(register, denial || unchecked) : muted("Nothing is registered."),
      ),
    );
  }
}
