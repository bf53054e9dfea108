// Tables whose order and page are in the URL.
import { h } from "./dom.js";
import { count, plural } from "./format.js";
import { empty, inline, muted, notice } from "./widgets.js";

const PAGE_SIZE = 50;

/**
 * `style` holds classes: "number" aligns right, and "extra" is hidden on narrow screens.
 * @template T
 * @typedef {{ title: string, cell: (row: T) => Content, style?: string, sort?: string }} Column
 */

/** @type {(column: Column<never>, view?: View) => Tag} */
const header = ({ title, style, sort }, view) => {
  if (!sort || !view) return h("th", { scope: "col", class: style }, title);
  const current = view.param("sort") || view.defaultSort;
  const [first, second] = sort === "name" ? [sort, `-${sort}`] : [`-${sort}`, sort];
  const order = { [sort]: "ascending", [`-${sort}`]: "descending" }[current];
  return h(
    "th",
    { scope: "col", class: style, "aria-sort": order },
    h("a", { href: view.href({ sort: current === first ? second : first, page: "" }) }, title),
  );
};

/** @type {<T>(rows: T[], columns: Column<T>[], options?: { view?: View, expand?: (row: T) => Content }) => Tag} */
export const table = (rows, columns, { view, expand } = {}) => {
  const body = rows.map((row) => {
    const cells = columns.map(({ title, cell, style }) => h("td", { class: style, "data-title": title }, cell(row)));
    const detail = expand?.(row);
    return [h("tr", {}, cells), detail && h("tr.detail", {}, h("td", { colspan: columns.length }, detail))];
  });
  const headers = columns.map((column) => header(column, view));
  return h("div.scroll", {}, h("table", {}, h("thead", {}, h("tr", {}, headers)), h("tbody", {}, body)));
};

/** @type {(view: View) => Params} */
export const listParams = (view) => ({ q: view.param("q"), sort: view.param("sort"), page: view.param("page") });

/**
 * Pages rows that the server sent whole.
 * @type {<T>(view: View, rows: T[]) => Listing<T>}
 */
export const paginate = (view, rows) => {
  const pages = Math.max(1, Math.ceil(rows.length / PAGE_SIZE));
  const page = Math.min(Math.max(Math.trunc(Number(view.param("page"))) || 1, 1), pages);
  return { rows: rows.slice((page - 1) * PAGE_SIZE, page * PAGE_SIZE), total: rows.length, page, pages, warning: null };
};

/**
 * Without changes it leads nowhere, but stays a link. It would otherwise lose the focus on the last page.
 * @type {(view: View, text: string, changes: Params | false, onclick?: () => void) => Tag}
 */
export const pageLink = (view, text, changes, onclick) =>
  h("a.button", { href: view.href(changes || {}), "aria-disabled": !changes && "true", onclick }, text);

/** @type {<T>(view: View, listing: Listing<T>, text: { noun: string, hint?: Content }, columns: Column<T>[]) => Tag} */
export const pagedTable = (view, { rows, total, items, page, pages, warning }, { noun, hint }, columns) => {
  /** @type {(text: string, to: number) => Tag} */
  const turn = (text, to) => pageLink(view, text, to >= 1 && to <= pages && { page: to });
  const pager =
    pages > 1 &&
    inline(muted(`Page ${count(page)} of ${count(pages)}`), turn("Previous", page - 1), turn("Next", page + 1));
  const none = view.param("q")
    ? empty(`No matching ${noun}s`, "Change or clear the search.")
    : empty(`No ${noun}s`, hint);
  const footer = h("footer", {}, muted([warning && "At least ", plural(items ?? total, noun)]), pager);
  return h(
    "div",
    {},
    warning && notice("warn", `This list is incomplete. ${warning.message}`, warning.hint),
    total === 0 ? !warning && none : [table(rows, columns, { view }), footer],
  );
};
