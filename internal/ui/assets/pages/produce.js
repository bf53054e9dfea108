// The dialog that produces a record, encoded if its topic has a schema.
import { get, post, problemOf } from "../api.js";
import { loadDialog } from "../dialog.js";
import { h } from "../dom.js";
import { octets, payload } from "../payload.js";
import { input, labeled, muted, notice, select } from "../widgets.js";
import { optionalNumber, parsePairs } from "./topic-actions.js";

// The formats that bypass a schema.
const RAW = new Set(["text", "hex"]);

/** @type {(text: string, format?: string) => string | null} */
const toBase64 = (text, format) => {
  if (format === "null") return null;
  if (format === "json") JSON.parse(text);
  const hex = text.replaceAll(/\s/g, "");
  if (format === "hex" && (hex.length % 2 !== 0 || /[^\da-f]/i.test(hex)))
    throw new Error("Expected pairs of hexadecimal digits.");
  const data =
    format === "hex" ? octets(hex).map((octet) => Number.parseInt(octet, 16)) : new TextEncoder().encode(text);
  return btoa(Array.from(data, (byte) => String.fromCodePoint(byte)).join(""));
};

/**
 * Enter would otherwise produce a record whose value is still empty.
 * @param {KeyboardEvent & { target: HTMLInputElement }} event
 */
const enterMovesToValue = (event) => {
  if (event.key !== "Enter") return;
  event.preventDefault();
  event.target.form?.querySelector("textarea")?.focus();
};

/** @type {(side: "Key" | "Value", schema: ProducingSchema | undefined, used: boolean) => Content} */
const schemaOf = (side, schema, used) => {
  if (!schema) return false;
  if (!used)
    return notice("warn", `The ${side.toLowerCase()} is not encoded.`, `Consumers may expect ${schema.format}.`);
  return [
    h(
      "details",
      {},
      h(
        "summary",
        {},
        `The ${side.toLowerCase()} is JSON, encoded as ${schema.format} with the schema of ${schema.origin}`,
      ),
      payload(schema.text),
    ),
    schema.messages.length > 1 &&
      select(
        `${side} message`,
        { name: `${side}Message` },
        schema.messages.map((name) => [name, name]),
      ),
  ];
};

/** @type {(topic: Topic) => Promise<import("../dialog.js").Form>} */
const produceForm = async ({ name, id, partitions }) => {
  let failure = "";
  const readSchemas = () => {
    failure = "";
    return get("topic-schemas", { name }).catch((error) => {
      failure = problemOf(error).message;
    });
  };
  let schemas = await readSchemas();

  /**
   * Shows a schema that has changed, beside the record that was typed.
   * @param {unknown} error
   */
  const askAgain = async (error) => {
    if (problemOf(error).status === 409) schemas = await readSchemas();
    throw error;
  };
  return {
    title: `Produce to ${name}`,
    action: "Produce",
    body: (field) => [
      input("Key", { name: "key", placeholder: "null", onkeydown: enterMovesToValue }),
      labeled(
        "Value",
        h("textarea", { name: "value", rows: 6, spellcheck: "false", disabled: field("format") === "null" }),
      ),
      h(
        "div.columns",
        {},
        select(
          "Format",
          { name: "format" },
          Object.entries({ "": "Automatic", text: "Text", json: "JSON", hex: "Hexadecimal", null: "Null (tombstone)" }),
        ),
        (schemas?.key || failure) &&
          select(
            "Key format",
            { name: "keyFormat" },
            Object.entries({ "": "Automatic", text: "Text", hex: "Hexadecimal" }),
          ),
        input("Partition", {
          name: "partition",
          type: "number",
          min: 0,
          max: partitions - 1,
          placeholder: "By key",
          onkeydown: enterMovesToValue,
        }),
      ),
      failure && muted(failure),
      schemaOf("Key", schemas?.key, !field("keyFormat")),
      field("format") !== "null" && schemaOf("Value", schemas?.value, !RAW.has(field("format"))),
      labeled("Headers, one per line", h("textarea", { name: "headers", rows: 2, placeholder: "name=value" })),
    ],
    submit: (field) =>
      post("produce", {
        name,
        topicId: id,
        partition: optionalNumber(field("partition")),
        key: toBase64(field("key"), field("keyFormat")) || null,
        value: toBase64(field("value"), field("format")),
        rawKey: Boolean(field("keyFormat")),
        rawValue: RAW.has(field("format")),
        keyMessage: field("KeyMessage"),
        valueMessage: field("ValueMessage"),
        keySchema: { value: schemas?.key?.digest },
        valueSchema: { value: schemas?.value?.digest },
        headers: parsePairs(field("headers")).map(([key, value]) => ({ key, value: toBase64(value) })),
      }).catch(askAgain),
  };
};

/** @type {(view: View, topic: Topic) => void} */
export const produceRecord = (view, topic) => loadDialog(view, `Produce to ${topic.name}`, () => produceForm(topic));
