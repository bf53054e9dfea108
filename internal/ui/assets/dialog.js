// Modal forms for the actions that change the cluster.
import { problemOf } from "./api.js";
import { h, render, withFields } from "./dom.js";
import { failureNotice, mayHaveChanged } from "./results.js";
import { button, input, muted, notice } from "./widgets.js";

const TOAST_MS = 6000;
const SAVED_TOAST = "barnabas.toast";

/** @param {string} message */
export const toast = (message) => {
  const element = document.createElement("p");
  element.textContent = message;
  document.querySelector("#toast")?.replaceChildren(element);
  setTimeout(() => element.remove(), TOAST_MS);
};

/**
 * What has yet to report its result.
 * @type {Promise<unknown>}
 */
let unreported = Promise.resolve();

/** @type {(work: Promise<void>) => Promise<void>} */
export const holdReload = (work) => {
  unreported = Promise.allSettled([unreported, work]);
  return work;
};

/**
 * Waits for the changes and downloads that are running, and keeps their toast for after the reload that ends a session.
 * A change may itself end the session, as that of one's own password does.
 */
export const saveToast = async () => {
  await unreported;
  sessionStorage.setItem(SAVED_TOAST, document.querySelector("#toast")?.textContent ?? "");
};

export const restoreToast = () => {
  const saved = sessionStorage.getItem(SAVED_TOAST);
  sessionStorage.removeItem(SAVED_TOAST);
  if (saved) toast(saved);
};

/**
 * @typedef {object} Form
 * @property {string} title
 * @property {string} action the text of the submit button, which is "Preview" for a step that only reads
 * @property {string} [confirm] the name to type, in the field "confirm", before a destructive action
 * @property {(field: import("./dom.js").Fields, redraw: () => void) => Content} [body]
 * @property {(field: import("./dom.js").Fields) => string} [denial] why these fields cannot be submitted
 * @property {(field: import("./dom.js").Fields) => Promise<{ message: string } | Form>} submit ends, or gives the next step
 */

/** Whether the first click of a double click was in a dialog. */
let beganInDialog = false;

/**
 * The second click of a double click would land on whatever the first has opened or uncovered, and could confirm it.
 * @param {MouseEvent} event
 */
const ignoreSecondClick = (event) => {
  if (!(event.target instanceof Element)) return;
  const isInDialog = event.target.closest("dialog") !== null;
  if (event.detail < 2) {
    beganInDialog = isInDialog;
  } else if ((beganInDialog || isInDialog) && event.target.closest("button, a")) {
    event.preventDefault();
    event.stopPropagation();
  }
};
addEventListener("click", ignoreSecondClick, { capture: true });

/**
 * `back` shows the previous step again.
 * @type {(view: View, form: Form, back?: () => void) => HTMLDialogElement}
 */
export const openDialog = (view, form, back) => {
  const dialog = document.createElement("dialog");
  const onlyReads = form.action === "Preview";
  /** @type {{ field: import("./dom.js").Fields, busy?: boolean, problem?: Problem }} */
  const state = { field: () => "" };

  const show = () => document.body.appendChild(dialog).showModal();

  /** The closed dialog has kept what was typed into it. */
  const resume = () => {
    draw({ busy: false });
    show();
  };

  const goBack = () => {
    dialog.close();
    back?.();
  };

  /** @param {import("./dom.js").Fields} field */
  const submit = async (field) => {
    if (state.busy || mayHaveChanged(state.problem)) return;
    draw({ busy: true, problem: undefined });

    // Closing the dialog cancels a preview. It cannot take back a change, whose result is therefore still shown.
    try {
      const result = await form.submit(field);
      if (onlyReads && !dialog.open) return;
      dialog.close();
      if ("message" in result) {
        toast(result.message);
        view.refresh();
      } else {
        openDialog(view, result, form.body && resume);
      }
    } catch (error) {
      if (onlyReads && !dialog.open) return;
      const problem = problemOf(error);
      draw({ busy: false, problem });
      if (!dialog.open) show();
      dialog.querySelector(".failure")?.scrollIntoView({ block: "center" });
      const close = dialog.querySelector("button.close");
      if (mayHaveChanged(problem) && close instanceof HTMLElement) close.focus();
      if (mayHaveChanged(problem) || problem.status === 409) view.refresh();
    }
  };

  /**
   * A rejection is about the earlier input. The notice of a change that may be made stays, since it prevents a repeat.
   * @param {import("./dom.js").Fields} field
   */
  const edit = (field) => draw({ field, problem: mayHaveChanged(state.problem) ? state.problem : undefined });

  /** @param {Partial<typeof state>} changes */
  const draw = (changes) => {
    const { field, busy, problem } = Object.assign(state, changes);
    const { title, action, confirm, body } = form;
    const denial = form.denial?.(field);
    const disabled = Boolean(denial) || (confirm !== undefined && field("confirm") !== confirm);
    // To repeat a change that may be made could make it twice.
    const hasEnded = mayHaveChanged(problem);
    render(
      dialog,
      h(
        "form.stack",
        {
          onsubmit: withFields((fields) => void (onlyReads ? submit(fields) : holdReload(submit(fields)))),
          oninput: withFields(edit),
          "aria-busy": String(Boolean(busy)),
        },
        h("h2", {}, title),
        h("div.stack", {}, body ? body(field, () => draw({})) : busy && muted("Loading…")),
        denial && notice("info", denial),
        confirm && !hasEnded && input(`Type ${confirm} to confirm`, { name: "confirm" }),
        problem && h("div.failure", {}, failureNotice(problem)),
        h(
          "div.inline.end",
          {},
          button(hasEnded || (busy && !onlyReads) ? "Close" : "Cancel", () => dialog.close(), "close"),
          back && !hasEnded && !busy && button("Back", goBack),
          !hasEnded && h(confirm ? "button.destructive" : "button.primary", { disabled }, action),
        ),
      ),
    );
  };

  dialog.ariaLabel = form.title;
  dialog.addEventListener("close", () => !dialog.open && dialog.remove());
  draw({});
  show();
  return dialog;
};

/**
 * Opens a dialog at once for a form that must be loaded, so that the person can cancel it and cannot open a second.
 * @type {(view: View, title: string, load: Form["submit"]) => void}
 */
export const loadDialog = (view, title, load) => {
  openDialog(view, { title, action: "Preview", submit: load }).querySelector("form")?.requestSubmit();
};
