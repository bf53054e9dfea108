// Downloads a search: a plan fixes its offsets, and then each piece is a request of its own.
import { get, getPiece, problemOf, saveFile } from "./api.js";
import { bytes } from "./format.js";

/** More would make the URL too long for some proxies. */
const SPANS_PER_REQUEST = 50;
const RETRY_MS = 1000;
/** Long enough for the partitions of a failed broker to get new leaders. */
const PATIENCE_MS = 45_000;
const BUSY = 429;

/** @type {(spans: DownloadStatus["spans"]) => number} */
const offsetsIn = (spans) => spans.reduce((sum, [, from, to]) => sum + to - from, 0);

/**
 * A field is unknown only if it is so in each response whose filter saw a record.
 * @type {(before: UnknownFields, next: UnknownFields) => UnknownFields}
 */
export const stillUnknown = (before, next) => next?.filter((note) => before?.includes(note) ?? true) ?? before;

export class Download {
  #abort = new AbortController();
  /** @type {BlobPart[]} */
  #parts = [];

  /** @type {"running" | "complete" | "partial" | "failed" | "canceled"} */
  state = "running";
  filename = "";
  records = 0;
  size = 0;
  offsets = { total: 0, left: 0 };
  /** @type {Set<string>} */
  warnings = new Set();
  /** @type {UnknownFields} */
  unknownFields = null;
  /** Why the present request is being repeated. */
  waiting = "";
  /** Why it has ended early. */
  stopped = "";

  /**
   * @param {Params} search
   * @param {"jsonl" | "csv"} format
   * @param {() => void} onChange
   */
  constructor(search, format, onChange) {
    this.params = { ...search, format };
    this.topic = String(search.name);
    this.onChange = onChange;
  }

  cancel() {
    this.state = "canceled";
    this.#abort.abort();
    this.onChange();
  }

  /** Saves what it gets, unless it is canceled, or fails before its first record. */
  async run() {
    const complete = await this.#read().catch((error) => {
      this.stopped = problemOf(error).message;
      return false;
    });
    const parts = this.#parts.splice(0);
    if (this.#abort.signal.aborted) return;

    if (!this.stopped || this.records > 0) {
      this.state = complete ? "complete" : "partial";
      this.filename = `${this.topic}${complete ? "" : ".partial"}.${this.params.format}`;
      saveFile(new Blob(parts), this.filename);
    } else {
      this.state = "failed";
    }
    this.onChange();
  }

  /** Returns whether it has all records of the search. */
  async #read() {
    const { signal } = this.#abort;
    const plan = await this.#patiently(() => get("download-plan", this.params, signal));
    let { spans, incomplete } = plan;
    this.#parts.push(plan.head);
    this.offsets = { total: offsetsIn(spans), left: offsetsIn(spans) };
    this.warnings = new Set(plan.warnings);

    while (spans.length > 0) {
      this.onChange();
      if (this.size >= plan.limit) {
        this.stopped = `A download stops at ${bytes(plan.limit)}. Narrow the search, or use the command.`;
        return false;
      }

      const next = spans.slice(0, SPANS_PER_REQUEST).map((span) => span.join("."));
      const params = { ...this.params, topicId: plan.topicId, spans: next.join("_") };
      const piece = await this.#patiently(() => getPiece(params, signal));
      spans = [...piece.spans, ...spans.slice(SPANS_PER_REQUEST)];
      incomplete ||= piece.incomplete;

      this.#parts.push(piece.data);
      this.records += piece.records;
      this.size += piece.data.size;
      this.offsets.left = offsetsIn(spans);
      this.unknownFields = stillUnknown(this.unknownFields, piece.unknownFields);
      for (const warning of piece.warnings) this.warnings.add(warning);
    }
    return !incomplete;
  }

  /**
   * Repeats a request during an outage. That is safe, because the server keeps nothing of a download.
   * @template T
   * @param {() => Promise<T>} request
   */
  async #patiently(request) {
    let deadline = performance.now() + PATIENCE_MS;
    for (;;) {
      try {
        const response = await request();
        this.waiting = "";
        return response;
      } catch (error) {
        const { status = 500, message } = problemOf(error);
        if (status === BUSY) deadline = performance.now() + PATIENCE_MS;
        else if (status < 500 || performance.now() > deadline || this.#abort.signal.aborted) throw error;
        this.waiting = message;
      }
      this.onChange();
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}
