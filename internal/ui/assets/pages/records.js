// Browsing, searching and tailing a topic's records.
import { downloadValue, problemOf } from "../api.js";
import { onCluster, shellWord } from "../commands.js";
import { toast } from "../dialog.js";
import { h, withFields, withValue } from "../dom.js";
import { stillUnknown } from "../download.js";
import { bytes, count, plural, time } from "../format.js";
import { keyPreview, payload, preview } from "../payload.js";
import { pageLink, table } from "../table.js";
import {
  badge,
  bullets,
  button,
  card,
  copyButton,
  empty,
  failure,
  icon,
  inline,
  input,
  loaded,
  muted,
  notice,
  pairs,
  select,
} from "../widgets.js";
import { sendAgainButton } from "./record-actions.js";
import { columnPicker, fieldColumns } from "./record-columns.js";
import { downloadStatus, exportPanel } from "./record-export.js";

const TAIL_ROWS = 200;
const PAGE_ROWS = 50;
/** The parameters of the URL that say which records are sought, and how they are shown. */
const SEARCH = ["name", "from", "at", "partition", "filter", "case", "keys", "values", "columns"];
const FORMATS = Object.entries({ "": "Automatic", text: "Text", integer: "Integer", uuid: "UUID", hex: "Hex" });
const TRANSACTIONS = {
  committed: "Its transaction is committed.",
  aborted: "Its transaction was aborted: read_committed consumers skip it.",
  open: "Its transaction is still open: read_committed consumers wait for it.",
  unknown: "Its transaction's outcome shows once all earlier transactions have ended.",
};

/** @type {(record: KafkaRecord) => Content} */
const transactionBadge = ({ transaction }) =>
  ({ aborted: badge("bad", "Aborted"), open: badge("warn", "Open"), unknown: badge("plain", "Not stable") })[
    String(transaction)
  ];

/** @type {(record: KafkaRecord) => string} */
const idOf = ({ partition, offset }) => `${partition}.${offset}`;

/** @param {View} view */
const filterOf = (view) => view.param("filter").trim();

/**
 * The controls hold no state of their own. The URL is the search, and the table and the export follow from it.
 * @type {(view: View, partitions: number) => Tag}
 */
const controls = (view, partitions) => {
  const [from, at, live] = [view.param("from"), view.param("at"), view.param("live")];
  /** @type {(changes: Params) => void} */
  const restart = (changes) => view.set({ ...changes, cursor: "", record: "" });
  /** @type {(label: string, name: string, options: [string, string][]) => Tag} */
  const choice = (label, name, options) =>
    select(label, { value: view.param(name), onchange: withValue((value) => restart({ [name]: value })) }, options);
  /** @param {string} name */
  const typing = (name) => withValue((text) => view.type({ [name]: text, cursor: "", record: "" }));
  /** @param {string} text */
  const startAt = (text) => restart({ at: new Date(text).getTime() || "" });
  const shownTime = time(Number(at)).slice(0, 19);
  // A half-typed time is none, so the URL gets it only when the person leaves the field.
  const leaveTime = withValue((text) => new Date(text).getTime() !== new Date(shownTime).getTime() && startAt(text));
  const onsubmit = withFields((field) => {
    if (from === "time") startAt(field("at"));
    else restart({});
    view.refresh();
  });
  const changeStart = withValue((value) =>
    restart({ from: value, live: "", at: { offset: 0, time: Date.now() - 36e5 }[value] }),
  );
  /** @type {(label: string, name: string) => Tag} */
  const panelButton = (label, name) =>
    h(
      "button",
      {
        type: "button",
        "aria-expanded": String(Boolean(view.param(name))),
        onclick: () => view.set({ [name]: view.param(name) ? "" : 1 }),
      },
      label,
    );
  /** @type {[string, string][]} */
  const numbers = Array.from({ length: partitions }, (_, i) => [String(i), String(i)]);
  return h(
    "form.toolbar",
    { onsubmit },
    select(
      "Start from",
      { value: from, onchange: changeStart },
      Object.entries({ "": "Newest", oldest: "Oldest", offset: "Offset", time: "Time" }),
    ),
    from === "offset" &&
      input("Offset", { name: "at", type: "number", min: 0, required: true, value: at, oninput: typing("at") }),
    from === "time" &&
      input("Local time", {
        name: "at",
        type: "datetime-local",
        step: 1,
        required: true,
        value: shownTime,
        onblur: leaveTime,
      }),
    select(
      "Partition",
      { value: view.param("partition"), onchange: withValue((partition) => restart({ partition })) },
      [["", "All"], ...numbers],
    ),
    input("Filter", {
      name: "filter",
      type: "search",
      placeholder: "Text, or amount > 100",
      value: view.param("filter"),
      oninput: typing("filter"),
    }),
    choice("Case", "case", Object.entries({ "": "Ignore", match: "Match" })),
    choice("Keys", "keys", FORMATS),
    choice("Values", "values", FORMATS),
    h("button", {}, "Search"),
    h(
      "button.live",
      {
        type: "button",
        "aria-pressed": String(Boolean(live)),
        onclick: () => restart({ live: live ? "" : 1, from: "", at: "" }),
      },
      "Live tail",
    ),
    panelButton("Columns", "pick"),
    panelButton("Export", "export"),
  );
};

/**
 * The page has only the beginning of a large value, which must not pass for all of it.
 * @type {(data: Bytes, label: string) => Content}
 */
const copyWhole = (data, label) => data && !data.truncated && copyButton(data.text, label);

/** @type {(view: View, topic: Topic) => Content} */
const detail = (view, topic) => {
  const [partition, offset] = view.param("record").split(".");
  const params = { name: view.param("name"), partition, offset };
  const download = () =>
    downloadValue(params, `${params.name}-${partition}-${offset}.bin`).catch((error) =>
      toast(problemOf(error).message),
    );
  const close = () => {
    const toggle = document.querySelector("a.toggle[aria-expanded=true]");
    if (toggle instanceof HTMLElement) toggle.focus();
    view.set({ record: "" });
  };
  const resource = view.use(
    "record",
    { ...params, keys: view.param("keys"), values: view.param("values") },
    { next: () => false },
  );
  if (resource.error && !resource.loading)
    return h("div.stack", {}, failure(resource.error), inline(button("Close", close)));
  return loaded(resource.loading ? { loading: true } : resource, (/** @type {KafkaRecord} */ record) =>
    h(
      "div.record",
      {},
      h("div", {}, h("h3", {}, "Value"), payload(record.value)),
      h(
        "div",
        {},
        h("h3", {}, "Key"),
        payload(record.key),
        h("h3", {}, `Headers (${count(record.headerCount)})`),
        pairs(record.headers.map(([key, value]) => [preview(key), preview(value)])),
        record.headers.length < record.headerCount && muted(`Showing the first ${count(record.headers.length)}.`),
        h("h3", {}, "Position"),
        pairs([
          ["Partition", record.partition],
          ["Offset", record.offset],
          ["Timestamp", time(record.time)],
          ["Time zone", new Intl.DateTimeFormat().resolvedOptions().timeZone],
        ]),
        record.transaction && muted(TRANSACTIONS[record.transaction]),
        inline(
          copyWhole(record.value, "Copy value"),
          copyWhole(record.key, "Copy key"),
          record.value && button("Download value", download),
          sendAgainButton(view, topic, record),
          button("Close", close),
        ),
      ),
    ),
  );
};

/** @type {(view: View, topic: Topic, rows: KafkaRecord[]) => Tag} */
const recordTable = (view, topic, rows) => {
  const open = view.param("record");
  /** @type {(record: KafkaRecord) => Tag} */
  const toggle = (record) => {
    const expanded = idOf(record) === open;
    return h(
      "a.toggle",
      {
        href: view.href({ record: expanded ? "" : idOf(record) }),
        "aria-expanded": String(expanded),
        "aria-label": `Offset ${record.offset} of partition ${record.partition}`,
      },
      icon(expanded ? "open" : "closed"),
      record.offset,
    );
  };
  const fields = fieldColumns(view);
  const chosen = fields.length > 0;
  return table(
    rows,
    [
      { title: "Offset", cell: toggle },
      { title: "Partition", style: "extra", cell: (r) => r.partition },
      { title: "Timestamp", style: "extra muted", cell: (r) => time(r.time) },
      { title: "Key", style: chosen ? "chosen" : "clip key", cell: (r) => keyPreview(r.key) },
      ...fields,
      {
        title: "Value",
        style: chosen ? "clip value last" : "clip value",
        cell: (r) => [transactionBadge(r), " ", preview(r.value)],
      },
      { title: "Size", style: "number extra muted", cell: (r) => bytes(r.value?.size) },
    ],
    { expand: (r) => idOf(r) === open && detail(view, topic) },
  );
};

/** @type {(view: View, topic: Endpoints["topic"]) => Partition[]} */
const selectedPartitions = (view, topic) =>
  topic.layout.filter(({ id }) => ["", String(id)].includes(view.param("partition")));

/**
 * The offsets of a partition without a leader are unknown, which is -1.
 * @param {Partition} partition
 */
const isEmpty = ({ start, end }) => end >= 0 && start === end;

/**
 * Reports whether the records that the URL's cursor led to have been deleted, in all of its partitions.
 * @type {(view: View, starts: number[]) => boolean}
 */
const isCursorDeleted = (view, starts) =>
  view
    .param("cursor")
    .split("_")
    .every((position) => {
      const [partition = NaN, offset = NaN] = position.split(".").map(Number);
      const next = view.param("from") ? offset : offset - 1;
      return next < (starts[partition] ?? -1);
    });

/** @type {(view: View, topic: Endpoints["topic"], conditions: boolean) => Tag} */
const noRecords = (view, topic, conditions) => {
  if (view.param("live")) return empty("Waiting for records", "They appear here as they are produced.");
  if (topic.records === 0)
    return empty(
      "This topic is empty",
      !topic.internal && [
        "To produce each line that you type:",
        onCluster(`barnabas produce --topic=${shellWord(topic.name)}`),
      ],
    );
  if (conditions)
    return empty("No records found", [
      "None meets the conditions.",
      /\bkey\b/.test(filterOf(view)) && " To compare a binary key, choose its format.",
    ]);
  if (filterOf(view))
    return empty(
      "No records found",
      "The filter was searched as text. Conditions have this form: status = paid and items.price > 100.",
    );
  const end = Math.max(...selectedPartitions(view, topic).map((p) => p.end));
  return empty("No records found", `The highest end offset is ${count(end)}. Start earlier or in another partition.`);
};

/** @type {(view: View) => (topic: Endpoints["topic"]) => Content} */
export const recordsTab = (view) => {
  /** @type {KafkaRecord[]} */
  let rows = [];
  let [scanned, searching] = [0, false];
  let [skipped, after] = [0, ""];
  let filterNote = "";
  /** @type {UnknownFields} */
  let unknownFields = null;
  // Both stay set, so that closing the columns does not restart the search, and the links keep the focus.
  let [wantsFields, hasPages] = [false, false];
  /** Changes when rows are deleted, which restarts the search. */
  let deletedOffsets = 0;
  let topicId = "";

  /** @type {(page: Endpoints["records"], first: boolean) => void} */
  const keepNotes = (page, first) => {
    if (first) [filterNote, unknownFields] = ["", null];
    filterNote = page.filterNote || filterNote;
    unknownFields = stillUnknown(unknownFields, page.unknownFields);
  };

  /** @type {import("../view.js").Polling<Endpoints["records"]>} */
  const search = {
    interval: 0,
    onData: (page, first) => {
      rows = first ? page.records : [...rows, ...page.records];
      keepNotes(page, first);
      scanned = (first ? 0 : scanned) + page.scanned;
      searching = page.cursor !== "" && rows.length < PAGE_ROWS && page.warnings.length === 0;
    },
    next: ({ cursor }) => searching && { cursor },
  };

  /** @type {import("../view.js").Polling<Endpoints["records"]>} */
  const tail = {
    interval: 500,
    onData: (page, first) => {
      keepNotes(page, first);
      if (first) [rows, skipped, searching] = [page.records, 0, false];
      else if (view.param("record"))
        return; // paused, so that the open record stays in place
      else [rows, skipped] = [[...page.records, ...rows].slice(0, TAIL_ROWS), skipped + page.remaining];
      after = page.ends;
    },
    next: () => ({ after }),
  };

  /**
   * Only a search that has reached its end states what it has searched. Any other has passed over matches.
   * @type {(page: Endpoints["records"]) => string}
   */
  const tally = ({ cursor, remaining, more }) => {
    const records = plural(rows.length, "record");
    if (!filterOf(view)) return remaining > 0 ? `${records}, ${plural(remaining, "offset")} left` : records;

    const isFirstPage = !view.param("cursor");
    const matches = `${count(rows.length)} ${rows.length === 1 ? "match" : "matches"}`;
    if (searching) return `${matches} so far, ${plural(remaining, "offset")} left to search`;
    if (cursor) return `The ${isFirstPage ? "first" : "next"} ${matches}. More ${more ? "follow" : "may follow"}.`;
    return isFirstPage ? `${records} of ${count(scanned)} searched` : `The last ${matches}`;
  };

  /**
   * Follows a deletion by somebody else, or by retention.
   * @param {Endpoints["topic"]} topic
   */
  const dropDeleted = ({ id, layout }) => {
    const starts = layout.map(({ start }) => start);
    const isRecreated = topicId !== "" && topicId !== id;
    topicId = id;
    const deleted = new Set(rows.filter((r) => isRecreated || r.offset < (starts[r.partition] ?? -1)).map(idOf));
    if (deleted.size > 0) {
      rows = rows.filter((r) => !deleted.has(idOf(r)));
      deletedOffsets = starts.reduce((sum, start) => sum + start, 0);
    }

    // The URL must not change while the page is being drawn.
    const startsAgain = view.param("cursor") && (isRecreated || isCursorDeleted(view, starts));
    if (startsAgain) queueMicrotask(() => view.set({ cursor: "", record: "" }));
    else if (deleted.has(view.param("record"))) queueMicrotask(() => view.set({ record: "" }));
  };

  /** @type {(cursor: string, busy: boolean) => Content} */
  const pageLinks = (cursor, busy) => {
    const shown = view.param("cursor");
    hasPages ||= Boolean(shown || (cursor && !busy));
    // After a page that could read nothing, the next one has the same URL.
    const repeat = () => {
      if (!busy && cursor && cursor === shown) view.refresh();
    };
    return (
      hasPages && [
        pageLink(view, "First page", shown !== "" && { cursor: "", record: "" }),
        pageLink(
          view,
          view.param("from") ? "Newer" : "Older",
          cursor !== "" && !busy && { cursor, record: "" },
          repeat,
        ),
      ]
    );
  };

  /** @type {(page: Endpoints["records"], loading: boolean) => Content} */
  const progress = (page, loading) => {
    if (view.param("live") && !loading)
      return inline(
        view.param("record") ? badge("plain", "Paused while a record is open") : badge("good", "Live"),
        skipped > 0 && muted(`${plural(skipped, "offset")} skipped to keep up`),
      );
    const busy = loading || searching;
    return [
      muted(!loading && tally(page)),
      inline(busy && badge("info", "Searching…"), !view.param("live") && pageLinks(page.cursor, busy)),
    ];
  };

  return (topic) => {
    dropDeleted(topic);
    wantsFields ||= Boolean(view.param("pick"));
    // With the id, a topic that has been created again is another search.
    const whole = { ...Object.fromEntries(SEARCH.map((name) => [name, view.param(name)])), topicId: topic.id };
    const params = { ...whole, cursor: view.param("cursor"), live: view.param("live"), fields: wantsFields ? 1 : "" };
    // A search does not poll, so it begins again when its partitions get their first records or lose their last.
    const contents = selectedPartitions(view, topic).every(isEmpty) ? "none" : deletedOffsets;
    const resource = params.live
      ? view.use("records", params, tail)
      : view.use("records", { ...params, contents }, search);
    const notes = resource.loading ? [] : [filterNote, ...((!searching && unknownFields) || [])].filter(Boolean);
    const open = view.param("record");
    return card(
      "",
      controls(view, topic.partitions),
      view.param("pick") && columnPicker(view, rows, resource.loading),
      view.param("export") ? exportPanel(view, whole) : downloadStatus(view, whole),
      loaded(resource, (page) =>
        h(
          "div",
          {},
          page.warnings.length > 0 &&
            notice(
              "warn",
              "Some partitions could not be read",
              bullets(page.warnings),
              !params.live && page.cursor && "The next page tries them again.",
            ),
          notes.length > 0 && notice("warn", "The filter may miss records", bullets(notes)),
          h("footer", {}, progress(page, resource.loading)),
          open && !rows.some((r) => idOf(r) === open) && h("div.padded", {}, detail(view, topic)),
          rows.length > 0
            ? recordTable(view, topic, rows)
            : !searching && !resource.loading && page.warnings.length === 0 && noRecords(view, topic, page.conditions),
        ),
      ),
    );
  };
};
