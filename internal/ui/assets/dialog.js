// Modal forms for the actions that change the cluster.
import { problemOf } from "./api.js";
import { h, render, withFields } from "./dom.js";
import { button, input, notice } from "./widgets.js";

const TOAST_MS = 6000;

/** @param {string} message */
export const toast = (message) => {
  const element = document.createElement("p");
  element.textContent = message;
  document.querySelector("#toast")?.replaceChildren(element);
  setTimeout(() => element.remove(), TOAST_MS);
};

/**
 * @typedef {object} Form
 * @property {string} title
 * @property {string} action the text of the submit button
 * @property {string} [confirm] the name to type, in the field "confirm", before a destructive action
 * @property {(field: import("./dom.js").Fields) => Content} body
 * @property {(field: import("./dom.js").Fields) => Promise<{ message: string } | Form>} submit ends, or gives the next step
 */

/** @type {(view: View, form: Form) => void} */
export const openDialog = (view, form) => {
  const dialog = document.body.appendChild(document.createElement("dialog"));
  /** @type {{ field: import("./dom.js").Fields, busy?: boolean, problem?: Problem }} */
  const state = { field: () => "" };

  /** @param {import("./dom.js").Fields} field */
  const submit = async (field) => {
    if (state.busy) return;
    draw({ busy: true, problem: undefined });
    try {
      const result = await form.submit(field);
      dialog.close();
      if ("message" in result) {
        toast(result.message);
        view.refresh();
      } else {
        openDialog(view, result);
      }
    } catch (error) {
      if (!dialog.open) toast(problemOf(error).message);
      draw({ busy: false, problem: problemOf(error) });
    }
  };

  /** @param {Partial<typeof state>} changes */
  const draw = (changes) => {
    const { field, busy, problem } = Object.assign(state, changes);
    const { title, action, confirm, body } = form;
    const disabled = confirm !== undefined && field("confirm") !== confirm;
    render(
      dialog,
      h(
        "form.stack",
        {
          onsubmit: withFields(submit),
          oninput: withFields((current) => draw({ field: current })),
          "aria-busy": String(Boolean(busy)),
        },
        h("h2", {}, title),
        h("div.stack", {}, body(field)),
        confirm && input(`Type ${confirm} to confirm`, { name: "confirm" }),
        problem && notice("bad", problem.message, problem.hint),
        h(
          "div.inline.end",
          {},
          button("Cancel", () => dialog.close()),
          h(confirm ? "button.destructive" : "button.primary", { disabled }, action),
        ),
      ),
    );
  };

  dialog.ariaLabel = form.title;
  dialog.addEventListener("close", () => dialog.remove());
  draw({});
  dialog.showModal();
};
