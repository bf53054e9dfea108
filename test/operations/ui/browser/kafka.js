// A read-only UI on Apache Kafka, with one Barnabas broker beside it.
import assert from "node:assert/strict";
import { browser, follow, open, page, see, step } from "./harness.js";
import { readCluster, readReassignment, readRecords } from "./reading.js";

delete process.env.BARNABAS_SCREENSHOTS; // cluster.js saves the same pages

await readCluster("Apache Kafka");
await readRecords();
await readReassignment();

await step("no action is offered", async () => {
  await open("topic?name=samples&record=0.0");
  await see(".record", "Download value");
  assert.equal(await page.getByRole("button", { name: "Send again" }).count(), 0);
  await follow("Configs");
  await see("tr", "retention.ms");
  await see("aside", "Read-only");
  assert.equal(await page.locator("main button").count(), 0);
});

await browser.close();
