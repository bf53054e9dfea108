// The pages of a cluster that keeps no history.
import assert from "node:assert/strict";
import { browser, follow, open, page, see, setting, step, text } from "./harness.js";

await step("the overview leaves out the last 24 hours", async () => {
  const lastDay = page.waitForResponse(/api\/last-day/);
  await open("overview");
  assert.deepEqual(await (await lastDay).json(), {});
  await see(".stats", "Brokers up");
  assert.doesNotMatch(await text(), /24 hours|history/);
});

await step("the page and a tab say why there are no events", async () => {
  await follow("Events");
  await see(".empty.info", "These brokers keep no history.", setting("REASON"));
  await open("topic?name=clicks&tab=events");
  await see("h1", "clicks");
  await see(".empty.info", "These brokers keep no history.", setting("REASON"));
});

await step("the charts stay live, and a topic says why it has none", async () => {
  await open("overview?past=7d");
  await see(".past[aria-busy=false] svg[role=img]");
  assert.equal(await page.locator(".past nav").count(), 0);
  await open("topic?name=clicks&tab=traffic");
  await see(".empty", "no figures of the past", setting("REASON"));
});

await browser.close();
