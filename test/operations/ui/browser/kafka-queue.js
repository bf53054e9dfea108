// A queue on Apache Kafka, which has no delay and no backoff.
import assert from "node:assert/strict";
import { browser, command, press, see, step } from "./harness.js";
import { addLetters, previewQueue } from "./queues.js";

await step("a queue is created, and its letters are replayed", async () => {
  await previewQueue("workers", "jobs");
  await see("dialog", "workers is new");
  await press("Create");
  await see(".stats", "dlq.workers");

  addLetters("workers", "jobs", ["again"]);
  await press("Replay dead letters");
  await press("Replay");
  await see(".notice", "Replayed 1 dead letter.");
  assert.equal(command("consume jobs"), "again\n");
});

await browser.close();
