// Exporting a search: as a file, or with a command.
import { holdReload, toast } from "../dialog.js";
import { h } from "../dom.js";
import { Download } from "../download.js";
import { holds } from "../facts.js";
import { bytes, plural } from "../format.js";
import { guard } from "../rights.js";
import { bar, bullets, button, copyButton, inline, loaded, muted, notice } from "../widgets.js";

/**
 * The last download of each topic. It goes on while the person looks at other pages.
 * @type {Map<string, Download>}
 */
const downloads = new Map();

/** @type {(download: Download) => string} */
const summary = ({ state, filename, records, size }) =>
  ({
    running: "Downloading…",
    complete: `Saved ${plural(records, "record")} (${bytes(size)}) as ${filename}.`,
    partial: `The download is incomplete. Saved ${plural(records, "record")} (${bytes(size)}) as ${filename}.`,
    failed: "The download failed. Nothing was saved.",
    canceled: "The download was canceled. Nothing was saved.",
  })[state];

/** @type {(view: View, search: Params, format: "jsonl" | "csv") => Promise<void>} */
const start = async (view, search, format) => {
  const download = new Download(search, format, view.redraw);
  downloads.set(download.topic, download);
  view.redraw();
  await holdReload(download.run().then(() => toast(summary(download)))); // the person may be on another page by now
};

/**
 * A download that has ended shows only beside its own search. One that runs can be canceled beside any.
 * @type {(view: View, search: Params) => Content}
 */
export const downloadStatus = (view, search) => {
  const topic = String(search.name);
  const download = downloads.get(topic);
  if (!download) return false;

  const { state, records, size, offsets, waiting, stopped, warnings, unknownFields } = download;
  const running = state === "running";
  if (!holds(download, JSON.stringify(search)) && !running) return false;

  /** @type {Record<typeof state, Tone>} */
  const tones = {
    running: "info",
    complete: unknownFields?.length ? "warn" : "good",
    partial: "warn",
    failed: "bad",
    canceled: "plain",
  };
  const notes = [stopped, ...warnings, ...((!running && unknownFields) || [])].filter(Boolean);
  const dismiss = () => {
    downloads.delete(topic);
    view.redraw();
  };
  return h(
    "div.download",
    {},
    notice(
      tones[state],
      summary(download),
      h(
        "div.stack.tight",
        {},
        running && bar(offsets.total - offsets.left, offsets.total, "Progress of the download"),
        running && muted([`${plural(records, "record")}, ${bytes(size)}. `, waiting && `Trying again: ${waiting}`]),
        state !== "canceled" && notes.length > 0 && bullets(notes),
        inline(running ? button("Cancel", () => download.cancel()) : button("Dismiss", dismiss)),
      ),
    ),
  );
};

/** @type {(view: View, search: Params) => Tag} */
export const exportPanel = (view, search) => {
  const busy = downloads.get(String(search.name))?.state === "running" ? "A download of this topic is running." : "";
  return h(
    "section.stack.panel",
    { "aria-label": "Export" },
    inline(
      guard(
        button("Download JSON Lines", () => void start(view, search, "jsonl"), "primary"),
        busy,
      ),
      guard(
        button("Download CSV", () => void start(view, search, "csv")),
        busy,
      ),
    ),
    downloadStatus(view, search),
    muted(
      "Both formats have the whole records of all pages: each partition oldest first, up to its end when the download " +
        "starts, without aborted or open transactions. A download stops at 512 MiB. " +
        "CSV is decoded, and has the chosen columns. JSON Lines has the stored bytes, which " +
        '"barnabas produce" reads back with the option --input json. This command prints the same, without a limit:',
    ),
    loaded(view.use("export", { ...search, columns: "" }, { next: () => false }), (lines) =>
      lines.length === 0
        ? muted("No partition has reached this offset, so there is nothing to export.")
        : [h("pre.export", {}, lines.join("\n")), inline(copyButton(lines.join("\n"), "Copy command"))],
    ),
  );
};
