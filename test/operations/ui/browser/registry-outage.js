// A UI whose external schema registry hangs, is down, or denies it. The topic orders has Avro records.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { checkLayout, field, follow, open, page, press, see, setting, step } from "./harness.js";

export const failRegistry = async () => {
  let status = 0; // without one it never responds
  const registry = createServer((_, response) => status && response.writeHead(status).end('{"message":"Go away"}'));
  const listen = () => once(registry.listen(Number(setting("EXTERNAL_PORT")), "127.0.0.1"), "listening");
  const stop = () => {
    registry.close();
    registry.closeAllConnections();
  };

  await listen();
  await step("while the registry hangs, records show as bytes, and a search says what it lacks", async () => {
    await open("topic?name=orders", "EXTERNAL_UI");
    await see("tr", "schema 1", "hex 00 00 00 00 01");
    await field("Filter").fill("amount > 1");
    await see(".notice", "Matches may be missing", "schema registry request failed");
    await checkLayout("registry-hangs");
  });

  await step("a decoded download waits for the registry, and can be canceled", async () => {
    await field("Filter").fill("");
    await press("Export");
    await press("Download CSV");
    await see(".download", "Trying again", "registry");
    await press("Cancel");
    await see(".download", "Nothing was saved");
  });

  await step("the list of subjects gives up on a registry that hangs", async () => {
    await follow("Schemas");
    await see(".empty.bad", "Schema registry request failed", "Check that the registry is running");
  });

  await step("a registry that is down, or denies the UI, is not taken for an empty one", async () => {
    stop();
    await page.reload();
    await see(".empty.bad", "Schema registry request failed", "connection refused");
    status = 401;
    await listen();
    await see(".empty.bad", "denied the request", "Go away");
    assert.equal(await page.getByText("No subjects").count(), 0);
  });
  stop();
};
