// The read-only pages, on the data of fill in fixture_test.go.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import {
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
  setting,
  step,
  text,
} from "./harness.js";

const FIRST_ROW = "tbody tr:first-child";

/** @param {string} option which only the present search has */
const exportedKeys = async (option) => {
  await see("[aria-busy=false] pre.export", option);
  const lines = paste(await page.locator("pre.export").innerText());

  const [file] = await Promise.all([page.waitForEvent("download"), press("Download JSON Lines")]);
  assert.equal(readFileSync(await file.path(), "utf8"), lines);
  return lines
    .trim()
    .split("\n")
    .map((line) => /order-\d+/.exec(line)?.[0]);
};

/** @param {string} software of broker 1 */
export const readCluster = async (software) => {
  await step("overview and broker", async () => {
    await open("");
    await see(".notice", "The cluster is healthy");
    await see("tr", "Broker 1", software);
    await see("tr", "Broker 2", "Barnabas");
    await see("tr", "Controller");
    await see("figcaption", /Records in per second[1-9]/);
    await see("figcaption", /Bytes in per second[1-9]/);
    await see(".chart svg");
    await see("tr", "page-views");
    await checkLayout("overview");
    await follow("Broker 1");
    await see("tr", "Online");
    await see("tr", "broker.id", "Static broker config");
    await checkLayout("broker");
  });

  await step("topics sort, and are searched and opened by keyboard", async () => {
    await follow("Topics");
    await see(FIRST_ROW, "orders", "Healthy", "Forever", "300", "KiB");
    await follow("Size");
    await see("th[aria-sort=descending]", "Size");
    await follow("Size");
    await see(FIRST_ROW, "payments");
    await page.keyboard.press("/");
    await page.keyboard.press("Tab");
    await page.keyboard.press("Space");
    await see("tr", "__consumer_offsets");
    await checkLayout("topics");
    await page.keyboard.press("Shift+Tab");
    await page.keyboard.type("ORD");
    await see("footer", "1 topic");
    for (let i = 0; i < 9; i++) await page.keyboard.press("Tab"); // the checkbox and seven headers come first
    await page.keyboard.press("Enter");
    await see("h1", "orders");
  });

  await step("a topic's tabs", async () => {
    await follow("Partitions");
    await see(FIRST_ROW, "Leader", "50");
    await checkLayout("partitions");
    await follow("Consumers");
    await see("tr", "billing", "165");
    await see("footer", "3 groups");
    await follow("Configs");
    await see(FIRST_ROW, "retention.ms", "Topic override");
    await checkLayout("configs");
  });

  await step("groups", async () => {
    await follow("Groups");
    await see("tr", "archiver", "ZooKeeper", "Empty", "292");
    await see("tr", "analytics", "Stable");
    await checkLayout("groups");
    await follow(`${MARKUP}/..?#`);
    await see("h1", MARKUP);
    await see("figcaption", "165");
    await page.goBack();
    await follow("ledger");
    await see("tr", "ledger_", "payments 0, 1");
    await page.goBack();
    await follow("analytics");
    await see("tr", "dashboard", "page-views 0, 1, 2");
    await see(".chart svg");
    await checkLayout("group");
  });

  await step("znodes", async () => {
    await follow("ZooKeeper");
    await follow(MARKUP);
    await see("pre", MARKUP);
    await see("dt", "digest:app:[redacted]");
    await follow("private");
    await see(".empty", "denies access");
    await field("Path").fill("/config/users/etl/");
    await press("Go");
    await see("pre", '"SCRAM-SHA-256": "[redacted]"', '"producer_byte_rate": "1048576');
    assert.doesNotMatch(await text(), /stored_key/);
    await open("zookeeper?path=/brokers/ids/1");
    await see("pre", "endpoints");
    await see("dl", /ephemeralOwner0x[^0]/);
    await checkLayout("zookeeper");
  });

  await step("ACLs and quotas", async () => {
    await follow("ACLs");
    await see("tr", "User:etl", "Allow", "Write", "staging-", "Prefix");
    await checkLayout("acls", { wholeRows: true });
    await follow("Quotas");
    await see("tr", "user=etl", "1 MiB/s");
    await checkLayout("quotas");
  });
};

export const readRecords = async () => {
  await step("records by position, time and filter", async () => {
    await open("topic?name=orders");
    await see(FIRST_ROW, "order-299");
    await follow("Offset 49 of partition 4");
    await see(".record", '"currency": "EUR"', "checkout");
    await checkLayout("records");
    await follow("Older");
    await see(FIRST_ROW, "order-249");
    await field("Start from").selectOption("Time");
    await field("Local time").fill("2024-01-31T03:00");
    await press("Search");
    await see(FIRST_ROW, "order-120", "2024-01-31 03:00:00.000+01:00");
    await field("Start from").selectOption("Offset");
    await field("Partition").selectOption("2");
    await field("Offset").fill("10");
    await press("Search");
    await see(FIRST_ROW, "order-062");
    await field("Filter").fill("order-200");
    await press("Search");
    await page.reload();
    await see("footer", "1 record of 40 searched");
  });

  await step("the export command prints the records of the search", async () => {
    await press("Export");
    assert.deepEqual(await exportedKeys("--offset 10-"), ["order-200"]);
    await checkLayout("export");

    await open("topic?name=orders&export=1&from=offset&at=49&filter=status = paid and items.quantity > 2");
    await see("footer", "2 records of 6 searched");
    assert.deepEqual(await exportedKeys("--offset 49-"), ["order-296", "order-299"]);
    await open(`topic?name=orders&export=1&from=time&at=${Date.UTC(2024, 0, 31, 4, 58)}`);
    await see("footer", "2 records");
    assert.deepEqual(await exportedKeys("--since"), ["order-298", "order-299"]);
  });

  await step("markup stays text, ids stay exact, and binary is hex", async () => {
    await open("topic?name=samples&record=0.0");
    await see("pre", '"id": 9007199254740993', MARKUP, String.raw`\u202egnp.exe`);
    await see("td.value", String.raw`\u202egnp.exe`);
    await see(".record dl", MARKUP + MARKUP);
    await see("tr", "tombstone", "null");
    await follow("Offset 1 of partition 0");
    await see("pre", "00 ff 10 50 4b", "...PK");
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await press("Copy value");
    await page.locator("button[data-outcome=Copied]").waitFor();
    assert.equal(await page.evaluate(() => navigator.clipboard.readText()), "00ff10504b");
    const [download] = await Promise.all([page.waitForEvent("download"), press("Download value")]);
    assert.equal(readFileSync(await download.path(), "hex"), "00ff10504b");
    await open("topic?name=__consumer_offsets");
    await see("tr", '"group":"billing"');
  });

  await step("the live tail follows a fast topic with a bounded table", async () => {
    await open("topic?name=page-views");
    await see("tr", "/products/");
    await press("Live tail");
    await see("tbody tr:nth-child(200)");
    const newest = await page.locator(".toggle").first().getAttribute("aria-label");
    await page.locator(`${FIRST_ROW} [aria-label="${newest}"]`).waitFor({ state: "detached" });
    await see("footer", "skipped to keep up");
    assert.equal(await page.locator("tbody tr").count(), 200);
  });
};

export const readReassignment = () =>
  step("a throttled reassignment shows its progress and its reason", async () => {
    await open("overview");
    command("topics --create --topic moving --replica-assignment 1");
    command("console-producer --topic moving", `${randomBytes(5000).toString("hex")}\n`.repeat(600));
    // Kafka applies this config when it is altered, not when the topic is created.
    command("configs --alter --topic moving --add-config leader.replication.throttled.replicas=*");
    command("configs --alter --broker 1 --add-config leader.replication.throttled.rate=1");
    const plan = `${setting("SCRATCH")}/plan.json`;
    writeFileSync(plan, JSON.stringify({ version: 1, partitions: [{ topic: "moving", partition: 0, replicas: [2] }] }));
    command(`reassign-partitions --execute --reassignment-json-file ${plan}`);
    await see(".stuck", "1 reassigning", "is being reassigned");
    await follow("moving");
    await see("tr", "removing", /Adding.* \d\d?%/);
    await checkLayout("reassignment");
  });
