// The pages of Kafka Connect, on the data of connectors_test.go.
import assert from "node:assert/strict";
import { browser, checkLayout, follow, MARKUP, open, page, press, see, setting, step } from "./harness.js";

const menuEntries = () => page.getByRole("link", { name: "Connectors", exact: true }).count();

await step("without Connect, the menu has no connectors", async () => {
  const searched = page.waitForResponse("**/api/connect");
  await open("topics", "WITHOUT_CONNECT");
  assert.deepEqual(await (await searched).json(), { found: false });
  await see("h1", "Topics");
  assert.equal(await menuEntries(), 0);
});

await step("the frame does not wait for the search, which needs no setting", async () => {
  /** @type {Promise<import("playwright-core").Route>} */
  const held = new Promise((resolve) => void page.route("**/api/connect", resolve, { times: 1 }));
  await open("topics", "WITHOUT_SETTINGS");
  await see("tr", "connect-status");
  assert.equal(await menuEntries(), 0);
  await (await held).continue();

  await follow("Connectors");
  await see("tbody tr:first-child", "archive", "Failed", "NoSuchFileException");
  await see("tr", "json-1", MARKUP);
  await checkLayout("connectors");
});

await step("without a URL, a button says what is missing", async () => {
  await follow("archive");
  await see("button[aria-disabled][title*='ui.connect.urls']", "Restart failed");
});

await step("a read-only UI shows the trace, and changes nothing", async () => {
  await open("connector?kind=connect-cluster&name=archive", "READ_ONLY");
  await see("pre", "Caused by: java.nio.file.NoSuchFileException");
  assert.equal(await page.getByRole("button", { name: "Restart failed" }).count(), 0);
  const data = { name: "archive", cluster: "connect-cluster", change: "restart" };
  assert.equal((await page.request.post(`${setting("READ_ONLY")}api/change-connector`, { data })).status(), 403);
});

await step("a failed connector is restarted", async () => {
  await open("connectors");
  await follow("archive");
  await see("tr", "Task 0", "Failed");
  await checkLayout("connector");
  await press("Restart failed");
  await press("Restart failed");
  await see("#toast p", "archive is RUNNING");
  await see("tr", "Task 0", "Running");
});

await browser.close();
