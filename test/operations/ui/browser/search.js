// The search of a topic's records, and what follows from it. It brings its own topic.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { checkLayout, command, field, focused, follow, open, page, press, see, step, text } from "./harness.js";

/** Every tenth of 1,250 records has failed. */
const createVisits = () => {
  command("topics create visits --partitions 2");
  const visits = Array.from({ length: 1250 }, (_, i) => ({
    key: i,
    status: i % 10 === 0 ? "failed" : "paid",
    page: `/products/${"long-name-".repeat(6)}`,
    agent: "a browser with a long name ".repeat(3),
    referrer: "https://example.org/".repeat(4),
  }));
  command("produce visits", visits.map((visit) => `${JSON.stringify(visit)}\n`).join(""));
};

/** @type {(format: string) => Promise<string[]>} */
const downloadLines = async (format) => {
  const [file] = await Promise.all([page.waitForEvent("download"), press(`Download ${format}`)]);
  return readFileSync(await file.path(), "utf8")
    .trimEnd()
    .split(/\r?\n/);
};

export const searchRecords = async () => {
  createVisits();

  await step("the download and the partitions follow the filter's box, without Enter", async () => {
    await open("topic?name=visits&export=1");
    await see("tr", "paid");
    await page.keyboard.press("/");
    await page.keyboard.type("failed");
    assert.equal((await downloadLines("JSON Lines")).length, 125);
    await see("pre.export", "--where failed");

    await field("Filter").press("Escape");
    await page.locator(".download").waitFor({ state: "detached" });
    assert.equal((await downloadLines("JSON Lines")).length, 1250);

    await field("Filter").fill("no such text");
    await field("Partition").selectOption("1");
    await see("footer", "0 records of");
  });

  await step("the download follows the boxes of an offset and a time too", async () => {
    await open("topic?name=visits&export=1&from=offset&at=0");
    await field("Offset").fill("5000");
    await see("main", "No partition has reached this offset");
    await field("Start from").selectOption("Time");
    await field("Local time").fill("2099-01-01T00:00");
    assert.deepEqual(await downloadLines("JSON Lines"), [""]);
  });

  await step("a page of matches says that more follow", async () => {
    await open("topic?name=visits&filter=status = failed");
    await see("footer", "The first 50 matches. More follow.");
    await checkLayout("matches");
    await page.getByRole("link", { name: "Older" }).press("Enter");
    await see("footer", "The next 50 matches. More follow.");
    await page.keyboard.press("Enter");
    await see("footer", "The last 25 matches");
    assert.equal(await focused(), "Older");
  });

  await step("a record that is closed leaves the focus on its row", async () => {
    const toggle = page.locator("a.toggle").nth(3);
    await toggle.press("Enter");
    await page.getByRole("button", { name: "Close" }).press("Enter");
    assert.equal(await focused(), await toggle.getAttribute("aria-label"));
  });

  await step("a record that cannot be loaded can be closed", async () => {
    await open("topic?name=visits&record=0.999999");
    await page.getByRole("button", { name: "Close" }).press("Enter");
    await page.waitForURL(/name=visits$/);
  });

  await step("the columns on offer are the fields of the rows, and a column takes the filter's names", async () => {
    await open("topic?name=visits&pick=1&filter=no such text");
    await see(".empty", "No records found");
    await see(".panel", "appear here once the table has some");
    await open("topic?name=visits&pick=1&live=1&filter=arrived&columns=key.region,value.late,STATUS");
    await see(".empty", "Waiting for records");
    command("produce visits --key-separator |", '{"region":"eu"}|{"status":"arrived","late":true}\n');
    await see("tr", /eutruearrived/);
    assert.deepEqual(await page.locator(".choices label").allInnerTexts(), [
      "key.region",
      "late",
      "status",
      "value.late",
      "STATUS",
    ]);
    await checkLayout("columns-live");
  });

  await step("a misspelled field is named", async () => {
    await open("topic?name=visits&filter=stauts = failed");
    await see(".notice", 'None of the searched records has the field "stauts".');
    assert.doesNotMatch(await text(), /binary key/);
    await press("Export");
    await downloadLines("JSON Lines");
    await see(".download", "Saved 0 records", 'has the field "stauts"');
    await checkLayout("unknown-field");
    await page.getByRole("button", { name: "Dismiss" }).press("Enter");
    assert.equal(await focused(), "Export", "the focus stays in the panel");
  });

  await step("a space at the filter's end does not count", async () => {
    await open("topic?name=visits&export=1&filter=:1249,%20");
    await see("footer", "1 record of 1,251 searched");
    assert.equal((await downloadLines("JSON Lines")).length, 1);
  });

  await step("the columns of a CSV file have distinct titles", async () => {
    await open("topic?name=visits&export=1&columns=key,value.key");
    await see("th.chosen", "value.key");
    const [titles] = await downloadLines("CSV");
    assert.equal(titles, '\uFEFFpartition,offset,timestamp,key,"value.key","value.value.key",value,headers');
  });

  await step("a record's buttons are in view beside three columns", async () => {
    await open("topic?name=visits&filter=failed&columns=page,agent,referrer");
    await see("[aria-busy=false] > .stack > div > .scroll th", "referrer");
    await page.locator("a.toggle").first().press("Enter");
    await see(".record", "Close");
    const [record, table] = [await page.locator(".record").boundingBox(), await page.locator(".scroll").boundingBox()];
    assert.ok(record && table && record.x + record.width <= table.x + table.width, "the record is cut off");
    await page.locator(".record").scrollIntoViewIfNeeded();
    await checkLayout("record-beside-columns");
  });

  await step("the filter and the columns outlast a visit to another tab", async () => {
    await follow("Configs");
    await field("Search configs").fill("retention");
    await follow("Records");
    await see("th.chosen", "referrer");
    assert.equal(await field("Filter").inputValue(), "failed");
  });

  await step("the table starts again when somebody else empties the topic", async () => {
    await open("topic?name=visits");
    await follow("Older");
    await page.locator("a.toggle").first().click();
    await see(".record", "Close");
    command("topics empty visits");
    command("produce visits", "a later visit\n");
    await see("footer", /^1 record/);
    await see("tr", "a later visit");
    assert.doesNotMatch(page.url(), /cursor|record=/);

    await press("Live tail");
    await see("footer", "Live");
    command("topics empty visits");
    await see(".empty", "Waiting for records");
    command("produce visits", "the last visit\n");
    await see("tr", "the last visit");
  });

  await step("a download's notice ends with its topic", async () => {
    await open("topic?name=visits&export=1");
    await see("footer", /^1 record/);
    await downloadLines("JSON Lines");
    await see(".download", "Saved 1 record");
    command("topics delete visits");
    await open("topics");
    await press("Create topic");
    await field("Name").fill("visits");
    await press("Create");
    await page.locator("dialog").waitFor({ state: "detached" });
    await follow("visits");
    await see(".empty", "This topic is empty");
    assert.equal(await page.locator(".download").count(), 0);
  });

  await step("an empty topic's page shows the first records that arrive", async () => {
    command("produce visits", "the first visit\n");
    await see("tr", "the first visit");
  });
};
