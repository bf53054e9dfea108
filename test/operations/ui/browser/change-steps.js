// The steps that take a row of change-table.js through the pages. ONLY is a pattern that selects steps.
import assert from "node:assert/strict";
import { awaitPreview, page, setting, step } from "./harness.js";

/** @typedef {import("./change-table.js").Change} Change */

export const PATIENCE_MS = 60_000;

/** @type {typeof step} */
export const selected = async (name, run) => {
  if (new RegExp(process.env.ONLY ?? "").test(name)) await step(name, run);
};

/**
 * Returns a tab of a person, and the header of its session.
 * @type {(tab: typeof page, user: string) => Promise<{ tab: typeof page, authorization: string }>}
 */
export const logIn = async (tab, user) => {
  await tab.goto(`${setting("UI")}#/nowhere`);
  await tab.getByLabel("User", { exact: true }).fill(user);
  await tab.getByLabel("Password", { exact: true }).fill("secret");
  await tab.keyboard.press("Enter");
  await tab.locator("aside", { hasText: user }).waitFor();
  return { tab, authorization: `Bearer ${await tab.evaluate(() => sessionStorage.getItem("barnabas.token"))}` };
};

/** @type {(name: string, tab?: typeof page) => import("playwright-core").Locator} */
export const button = (name, tab = page) => tab.getByRole("button", { name, exact: true }).last();

/**
 * Opens a page anew, without the dialog and the data of the last one.
 * @type {(route: string, tab?: typeof page) => Promise<void>}
 */
export const visit = async (route, tab = page) => {
  await tab.goto(`${setting("UI")}#/nowhere`);
  await tab.getByText("There is no such page.").waitFor();
  await tab.evaluate(() => document.querySelector("#toast")?.replaceChildren());
  await tab.goto(`${setting("UI")}#/${route}`);
};

/**
 * Brokers learn of a change one after another.
 * @type {(read: () => string, want: string) => void}
 */
export const awaitState = (read, want) => {
  const deadline = Date.now() + PATIENCE_MS;
  let state = read();
  while (state !== want && Date.now() < deadline) state = read();
  assert.equal(state, want, "the cluster's state");
};

export const typeName = async () => {
  const input = page.getByLabel(/^Type .* to confirm$/);
  const label = await input.locator("..").innerText();
  await input.fill(label.split(" ")[1] ?? "");
};

/**
 * Returns the button that confirms a change.
 * @type {(change: Change, name: string, click?: "click" | "dblclick") => Promise<import("playwright-core").Locator>}
 */
export const prepare = async ({ page: route, opener, fill, action, typesName }, name, click = "click") => {
  await visit(route(name));
  if (opener) await button(opener)[click]();
  await fill?.(name);
  if (typesName) await typeName();
  const confirm = page.locator(opener ? "dialog" : "main").getByRole("button", { name: action, exact: true });
  await confirm.waitFor();
  await awaitPreview();
  assert.equal(await page.locator("dialog[open]").count(), opener ? 1 : 0, "open dialogs");
  return confirm;
};

/** @type {(change: Change, name: string) => Promise<void>} */
export const setUp = async (change, name) => {
  await change.setUp?.(name);
  awaitState(() => change.state(name), change.before);
};
