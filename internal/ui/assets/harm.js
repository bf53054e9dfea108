// Says in a dialog whom its change may hurt. The dialog never waits for that, and a failed lookup is only a note.
import { get, problemOf } from "./api.js";
import { h } from "./dom.js";
import { withQuery } from "./url.js";
import { bullets, muted, notice } from "./widgets.js";

/** The pause in typing after which a lookup starts. */
const TYPING_MS = 300;

/**
 * Returns a part of a dialog's body, which looks up each change that it is drawn with. It shows nothing for `false`.
 * @type {() => (change: Params | false, redraw: () => void) => Content}
 */
export const harmPreview = () => {
  /** @type {{ url: string, found?: Endpoints["harm"] }} */
  let latest = { url: "" };

  /** @type {(lookup: typeof latest, change: Params, redraw: () => void) => Promise<void>} */
  const load = async (lookup, change, redraw) => {
    if (lookup !== latest) return;
    lookup.found = await get("harm", change).catch((error) => ({
      warnings: [],
      note: `Whom this affects could not be checked. ${problemOf(error).message}`,
    }));
    redraw();
  };

  return (change, redraw) => {
    const url = change ? withQuery("harm", change) : "";
    if (url !== latest.url) {
      const lookup = { url };
      if (change) setTimeout(() => void load(lookup, change, redraw), change.value ? TYPING_MS : 0);
      latest = lookup;
    }
    if (!change) return false;

    const { found } = latest;
    if (!found) return h("span.muted", { "aria-busy": "true" }, "Checking whom this affects…");
    const [first, ...others] = found.warnings;
    return [first && notice("warn", first, others.length > 0 && bullets(others)), found.note && muted(found.note)];
  };
};
