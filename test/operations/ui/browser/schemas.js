// Decoded records, on the data of schemas_test.go.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { browser, checkLayout, field, MARKUP, open, page, press, see, setting, step, text } from "./harness.js";

/** @param {string} filter */
const search = async (filter) => {
  await field("Filter").fill(filter);
  await press("Search");
};

await step("without a registry, the schema id shows, and JSON behind it", async () => {
  await open("topic?name=avro", "PLAIN_UI");
  await see("tr", "schema 2", "hex 00 00 00 00 02");
  await open("topic?name=json", "PLAIN_UI");
  await see("tr", '{"amount":150');
});

await step("sign in", async () => {
  await open("");
  await field("Access token").fill(setting("TOKEN"));
  await press("Sign in");
  await see("h1", "Overview");
});

for (const [topic, format] of Object.entries({ avro: "Avro", protobuf: "Protobuf", json: "JSON" })) {
  await step(`${format} is decoded and filtered`, async () => {
    await open(`topic?name=${topic}`);
    await see("footer", "3 records");
    await field("Keys").selectOption("integer");
    await see("tr", "7000", MARKUP);
    await search("ZOË");
    await see("footer", "1 record of 3 searched");
    await see("tr", "7001");
    await search("amount => 100");
    await see("main", "searched as text");
    await search("amount < 100");
    await see("footer", "2 records of 3 searched");
    await search("amount < 100 and key = 7000");
    await see("footer", "1 record of 3 searched");
    await page.getByRole("link", { name: "Offset 0 of partition 0" }).click();
    await page.getByText(`${format}, schema`).click();
    await see("pre", "who", MARKUP);
    if (format !== "Protobuf") await see("details pre", MARKUP);
    assert.equal(await page.locator("marquee").count(), 0);
    await checkLayout(`records-${topic}`);

    await open(`topic?name=${topic}&keys=integer&columns=amount,who.name&export=1`);
    await see("td.chosen", /^Zoë$/);
    const [file] = await Promise.all([page.waitForEvent("download"), press("Download CSV")]);
    assert.match(readFileSync(await file.path(), "utf8"), /,"7001","150","Zoë","\{/);
  });
}

await step("a record that does not decode shows its bytes and the reason", async () => {
  await open("topic?name=local&record=0.1");
  await see(".record", "00 00 00 01 00 78", "Not decoded (schema 256)", "Schema not found");
});

await step("transactions are marked", async () => {
  await open("topic?name=payments");
  await see("tr", "Aborted", "dropped");
  await see("tr", "Open", "pending");
  assert.doesNotMatch(await page.locator("tr", { hasText: "kept" }).innerText(), /Aborted|Open|stable/);
});

await step("delete a group", async () => {
  await open("group?name=stale");
  await press("Delete");
  await field("Type stale to confirm").fill("stale");
  await press("Delete group");
  await see("h1", "Groups");
  await see("footer", "1 group");
});

await step("add and delete an ACL", async () => {
  await open("acls");
  await press("Add ACL");
  await field("Principal").fill("User:alice");
  await field("Read").check();
  await field("Resource name").fill("pay");
  await field("Pattern").selectOption("PREFIXED");
  await press("Add ACL");
  await see("tr", "User:alice", "Read", "pay", "Prefix");
  await press("Delete");
  await field("Type User:alice to confirm").fill("User:alice");
  await press("Delete ACL");
  await page.locator("tr", { hasText: "User:alice" }).waitFor({ state: "detached" });
  assert.doesNotMatch(await text(), /User:alice/);
});

await browser.close();
