// The chart of a disk that is filling. charts_test.go floods it.
import assert from "node:assert/strict";
import { browser, checkLayout, open, page, see, step } from "./harness.js";

await step("the line continues to 100%", async () => {
  // On a busy machine the flood is uneven, so the forecast may pause.
  for (let attempt = 0; attempt < 10 && (await page.locator(".forecast").count()) === 0; attempt++) {
    await page.goto("about:blank");
    await open("broker?name=1&past=1h");
    await see("[role=slider]");
  }
  await see(".reading", /Forecast: full in about [\d.]+ s/);
  assert.match((await page.locator(".forecast").getAttribute("d")) ?? "", /^M\d+ \d+L[\d.]+ 0$/);
  await checkLayout("past-forecast");
});

await browser.close();
