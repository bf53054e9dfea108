// Displays keys, values and znode data as JSON, text or hexadecimal.
import { h } from "./dom.js";
import { bytes, time } from "./format.js";
import { code, muted } from "./widgets.js";

const MAX_INDENT = 32;

/**
 * Escapes the controls that make a browser reorder text, so that a record reads as it is stored.
 * @type {(text: string) => string}
 */
export const inStoredOrder = (text) =>
  text.replaceAll(/[\u202A-\u202E\u2066-\u2069]/g, (control) => `\\u${control.codePointAt(0)?.toString(16)}`);

/** @type {(text: string) => boolean} */
const isJSON = (text) => {
  try {
    return typeof JSON.parse(text) === "object";
  } catch {
    return false;
  }
};

/**
 * Splits JSON into its original tokens, and indents them. Parsing would round 64-bit ids and drop repeated keys.
 * @type {(text: string) => string[]}
 */
const indentedTokens = (text) => {
  let depth = 0;
  /** @type {(change: number) => string} */
  const newline = (change) => `\n${"  ".repeat(Math.min((depth += change), MAX_INDENT))}`;
  return (text.match(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g) ?? []).map((token) => {
    if (token === "{" || token === "[") return token + newline(1);
    if (token === "}" || token === "]") return newline(-1) + token;
    if (token === ",") return token + newline(0);
    return token === ":" ? ": " : token;
  });
};

/**
 * Indents a text if it is JSON.
 * @type {(text: string) => string}
 */
export const indented = (text) => (isJSON(text) ? indentedTokens(text).join("") : text);

/** @type {(text: string) => Content} */
const formatJSON = (text) => {
  const tokens = indentedTokens(text);
  return tokens.map((token, i) => {
    if (/^(?:[{[,]\n|\n|:)/.test(token)) return token;
    if (tokens[i + 1] === ": ") return h("span.json-key", {}, token);
    const ms = /timestamp"$/i.test(tokens[i - 2] ?? "") && /^"?(\d{13})"?$/.exec(token)?.[1];
    return h(
      token.startsWith('"') ? "span.json-string" : "span.json-literal",
      { "data-time": ms && time(Number(ms)) },
      token,
    );
  });
};

/** @type {(hex: string) => string[]} */
export const octets = (hex) => hex.match(/../g) ?? [];

/** @type {(hex: string) => string} */
const hexDump = (hex) =>
  (hex.match(/.{1,32}/g) ?? [])
    .map(octets)
    .map((line, i) => {
      const text = String.fromCodePoint(...line.map((octet) => Number.parseInt(octet, 16))).replaceAll(/[^ -~]/g, ".");
      return `${(i * 16).toString(16).padStart(8, "0")}  ${line.join(" ").padEnd(i > 0 ? 47 : 0)}  ${text}`;
    })
    .join("\n");

/** @type {(data: Bytes) => Content} */
export const preview = (data) => {
  if (!data?.text) return muted(data ? "empty" : "null");
  return code([
    data.problem && data.schemaId && muted(`schema ${data.schemaId} `),
    data.binary ? [muted("hex "), octets(data.text).join(" ")] : inStoredOrder(data.text),
    data.truncated && "…",
  ]);
};

/**
 * A binary key of up to 16 bytes is never cut: integers differ only at their end.
 * @type {(data: Bytes) => Content}
 */
export const keyPreview = (data) =>
  data?.binary && data.size <= 16 && !data.format
    ? h("code.whole", {}, muted("hex "), data.text)
    : h("span", { title: data?.text }, preview(data));

/** @type {(data: Bytes) => Content} */
export const payload = (data) => {
  if (!data?.text) return h("pre", {}, preview(data));
  const { binary, truncated, size, format, schemaId, schema, problem, omitted, doubt, ambiguous } = data;
  const encoding = [format, schemaId && `schema ${schemaId}`].filter(Boolean).join(", ");
  const text = inStoredOrder(data.text);
  return [
    binary ? h("pre.hex", {}, hexDump(text)) : h("pre", {}, isJSON(text) ? formatJSON(text) : text),
    truncated && muted(`Showing the beginning of ${bytes(size)}.`),
    problem && h("p.muted", {}, `Not decoded${encoding && ` (${encoding})`}: ${inStoredOrder(problem)}.`),
    omitted && h("p.muted", {}, `Decoded in part: ${inStoredOrder(omitted)}.`),
    doubt && h("p.muted", {}, `The schema is uncertain: ${inStoredOrder(doubt)}.`),
    ambiguous && h("p.muted", {}, "It may begin with its length, as Barnabas 0.7.0 and earlier wrote Avro bytes."),
    schema ? h("details", {}, h("summary", {}, encoding), payload(schema)) : !problem && encoding && muted(encoding),
  ];
};
