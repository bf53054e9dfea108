// Schemas, users, quotas and a share group's settings, on the data of registry_test.go.
import assert from "node:assert/strict";
import {
  browser,
  checkLayout,
  command,
  field,
  follow,
  MARKUP,
  open,
  page,
  paste,
  press,
  see,
  step,
} from "./harness.js";
import { outdateNotices } from "./notices.js";
import { failRegistry } from "./registry-outage.js";
import { searchRecords } from "./search.js";

const closed = () => page.locator("dialog").waitFor({ state: "detached" });

await step("versions, their difference and the compatibility check", async () => {
  await open("schemas");
  await see("tr", "orders-value", "Avro");
  await checkLayout("schemas");
  await follow("orders-value");
  await see(".stats", "Backward");
  await see(".diff ins", MARKUP);
  await press("Check compatibility");
  await see(".notice.good", "Compatible");
  await field("New schema").fill('{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}');
  await press("Check compatibility");
  await see(".notice.bad", "Order.id", "no default");
  await checkLayout("subject");
  await field("New schema").fill('{"type":"record",');
  await press("Check compatibility");
  await see(".notice.bad", "Not a valid schema");
  await checkLayout("invalid-schema");
  await field("Version").selectOption("1");
  await see("h3", "Version 1");
  await field("Compare with").selectOption("2");
  await see(".diff del", '"note"');
});

await step("produce encodes", async () => {
  await open("topic?name=orders");
  await see("tr", "0000000000000002", '{"amount":5.00}');
  assert.equal(
    await page
      .locator("td.key")
      .first()
      .evaluate((e) => e.scrollWidth - e.clientWidth),
    0,
    "a key is cut",
  );
  await checkLayout("records-keys");
  await press("Produce record");
  await see("dialog", "encoded as Avro");
  await field("Value").fill('{"amount":"1,000"}');
  await press("Produce");
  await see("dialog", "field amount");
  await checkLayout("produce-avro");
  await field("Value").fill('{"amount":1000}');
  await press("Produce");
  await closed();
  await see("tr", '{"amount":1000.00,"note"');
  await field("Filter").fill("amount > 1,000");
  await press("Search");
  await see(".notice", "without separators");
  await see("footer", "0 records of 5 searched");
});

await step("produce asks again if a schema was registered since it opened", async () => {
  command("topics create notes");
  await open("topic?name=notes");
  await press("Produce record");
  await field("Value").fill('{"n":1}');
  for (const name of ["First", "Second"]) {
    const schema = { type: "record", name: "Note", doc: name, fields: [{ name: "n", type: "int" }] };
    command("schemas register notes-value --type AVRO -f -", JSON.stringify(schema));
    await press("Produce");
    await see("dialog", "The schema of the value has changed", "Nothing was changed", name);
  }
  await checkLayout("produce-again");
  await press("Produce");
  await see("#toast p", "at offset 0");
});

await step("users", async () => {
  await open("users");
  await press("Add user");
  await field("Name").fill("alice");
  await field("Password").fill("secret");
  await press("Add user");
  await see("tr", "alice", "SCRAM-SHA-512");
  assert.match(command("configs --describe --user alice"), /SCRAM-SHA-512=iterations=4096/);
  await checkLayout("users");
  await press("Delete");
  await field("Type alice to confirm").fill("alice");
  await press("Delete user");
  await see(".empty", "No SCRAM users");
});

await step("quotas", async () => {
  await open("quotas");
  await press("Set quota");
  await field("Applies to").selectOption("User and client id");
  await field("User").fill("alice");
  await field("Limit").fill("1024");
  await checkLayout("set-quota");
  await press("Set quota");
  await see("tr", "client-id=<default>, user=alice", "producer_byte_rate", "1 KiB/s");
  await press("Edit");
  await field("Limit").fill("2048");
  await press("Save");
  await see("tr", "2 KiB/s");
  await press("Edit");
  await field("Remove the quota").check();
  await press("Save");
  await see(".empty", "No quotas");
});

await step("a share group's settings", async () => {
  await open("share-group?name=workers");
  await see(".stats a", "dlq.orders");
  await press("Edit share.record.lock.duration.ms");
  await field("Value").fill("45000");
  await press("Save");
  await see("tr", "45 s", "Group override");
  await checkLayout("share-settings");
});

await step("a config may have spaces around its value", async () => {
  await open("topics");
  await press("Create topic");
  await field("Name").fill("hooks");
  await field("Configs, one per line").fill("retention.ms = 3d ");
  await press("Create");
  await see("tr", "hooks", "3 d");
});

await step("a retention of 7 ms needs an answer, and Back keeps what was typed", async () => {
  await open("topic?name=hooks&tab=configs&q=retention.ms");
  await press("Edit retention.ms");
  await field("Value").fill("7");
  await field("Type hooks to confirm").fill("hooks");
  await page.keyboard.press("Enter");
  await see("dialog", "Is the unit right?", "7 deletes records after 7ms");
  await checkLayout("suspect-unit");
  await page.getByRole("button", { name: "Back" }).press("Enter");
  assert.equal(await field("Value").inputValue(), "7");
  assert.match(command("configs --describe --topic hooks"), /retention.ms=259200000/);

  await press("Save");
  await press("Use this value");
  await see(".stats", "7 ms");
});

await step("validation is turned on for a topic that exists", async () => {
  await open("topic?name=orders&tab=configs&q=validation");
  await page.getByRole("button", { name: "Edit confluent.value.schema.validation", disabled: true }).waitFor();
  await checkLayout("validation-off");
  paste(await page.locator("code.command").innerText());

  await page.getByRole("button", { name: "Edit confluent.value.schema.validation", disabled: false }).press("Enter");
  await field("Value").fill("true");
  await page.keyboard.press("Enter");
  await see(".stats", "values: id, reject");
  await see("tr", "schema.validation.level", "id", "Default");
  assert.equal(await page.locator("tr", { hasText: "confluent.value.schema.validation" }).count(), 1);
});

await searchRecords();
await outdateNotices();
await failRegistry();

await browser.close();
