// Every page and action on three Barnabas brokers. The commands verify the writes.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import {
  barnabas,
  browser,
  checkLayout,
  command,
  field,
  follow,
  open,
  page,
  paste,
  press,
  see,
  setting,
  step,
} from "./harness.js";
import { readCluster, readReassignment, readRecords } from "./reading.js";

/** @param {string} name */
const confirm = async (name) => {
  const input = field(`Type ${name} to confirm`);
  await input.fill(name.slice(1));
  assert.ok(await page.locator("button.destructive").isDisabled());
  await input.fill(name);
  await input.press("Enter");
  await page.locator("dialog").waitFor({ state: "detached" });
};

/** Runs the commands of the notice that follows a change of offsets. */
const goBack = async () => {
  const notice = page.locator("main .notice", { hasText: "You changed the offsets" });
  const file = `${setting("SCRATCH")}/offsets.csv`;
  writeFileSync(file, await notice.locator("pre:visible").innerText());
  for (const line of await notice.locator("code.command:visible").allInnerTexts()) paste(line.replace("FILE", file));
  await notice.getByRole("button", { name: "Dismiss" }).click();
  await notice.waitFor({ state: "detached" });
};

const rebalancePlan = async () => (await page.request.get(`${setting("UI")}api/moves-plan?action=rebalance`)).text();

const drafts = () =>
  command("consume drafts --partition 1 --raw -o json")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));

const offsetsOfMixed = () =>
  [...command("consumer-groups --describe --group mixed").matchAll(/^mixed +(\S+) +(\d+) +(\d+)/gm)]
    .map(([, topic, partition, offset]) => `${topic}-${partition}@${offset}`)
    .toSorted()
    .join(" ");

await readCluster("Barnabas");
await readRecords();

await step("create and grow a topic", async () => {
  await open("topics");
  await press("Create topic");
  await page.keyboard.type("drafts");
  await field("Partitions").fill("2");
  await field("Replication factor").fill("4");
  await field("Configs, one per line").fill("segment.ms=3600000");
  await press("Create");
  await see("dialog [role=alert]", /replication factor/i);
  await checkLayout("create");
  await field("Replication factor").fill("3");
  await press("Create");
  await see("tr", "drafts", "0 B");
  await follow("drafts");
  await see(".empty", "This topic is empty");
  command("consumer-groups reset-offsets --group editors --topic drafts --to-earliest --execute");
  await press("Add partitions");
  await confirm("drafts");
  await see(".stats", "Partitions3Replicas3Records0");

  await checkLayout("grown");
  assert.equal(await page.locator("main .notice", { hasText: "You added partitions" }).count(), 0);
  assert.match(command("consumer-groups --describe --group editors"), /^editors +drafts +2 +0 /m);
  command("consumer-groups --delete --group editors");
});

await step("produce", async () => {
  await press("Produce record");
  await field("Key").fill("ключ");
  await page.keyboard.press("Enter"); // moves to the value
  await page.keyboard.type("6");
  await field("Format").selectOption("hex");
  await field("Partition").fill("1");
  await field("Headers, one per line").fill("a=b=c");
  await press("Produce");
  await see("dialog", "pairs of hexadecimal digits");
  await field("Value").fill("68 69");
  await press("Produce");
  await see("#toast p", "partition 1 at offset 0");
  await see("tr", "ключ", "hi");
  const consume = "console-consumer --topic drafts --partition 1 --offset 0 --max-messages 1";
  assert.equal(command(`${consume} --property print.key=true --property print.headers=true`), "a:b=c\tключ\thi\n");
});

await step("send a record again", async () => {
  await follow("Offset 0 of partition 1");
  await press("Send again");
  await see("dialog", "again?", "ключ", "new timestamp");
  assert.doesNotMatch(await page.locator("dialog").innerText(), /compacted/);
  await press("Cancel");
  assert.equal(drafts().length, 1);

  command("configs set drafts cleanup.policy=[compact,delete] retention.bytes=1GiB");
  await see(".stats", "Retention7 d or 1 GiB per partition, compacted");
  await press("Send again");
  await see("dialog", "This topic is compacted", "becomes its key's value");
  await checkLayout("send-again");
  await press("Send again");
  await see("#toast p", "Sent again to partition 1 at offset 1");
  const [original, copy] = drafts();
  assert.deepEqual({ ...copy, offset: 0, timestamp: original.timestamp }, original);
  assert.ok(copy.timestamp > original.timestamp);
});

await step("edit configs", async () => {
  await open("broker?name=2&q=log.cleaner.backoff");
  await press("Edit log.cleaner.backoff.ms");
  await field("Value").fill("20000");
  await press("Save");
  await see("tr", "20 s", "Broker override");
  await open("topic?name=drafts&tab=configs");
  await press("Edit segment.ms");
  await field("Remove the override").check();
  await press("Save");
  await see("tr", /^segment.ms/, "Default");
  await field("Search configs").fill("retention.ms");
  await press("Edit retention.ms");
  await field("Value").fill("86400000");
  await confirm("drafts");
  await see("tr", "retention.ms", "(1 d)", "Topic override");
  assert.match(command("configs --describe --topic drafts"), /retention.ms=86400000/);
});

await step("empty and delete a topic", async () => {
  await press("Empty");
  await confirm("drafts");
  assert.match(command("get-offsets --topic drafts --time earliest"), /drafts:1:2/);
  await press("Delete");
  await confirm("drafts");
  await see("footer", "4 topics");
});

await step("reset offsets in Kafka and in ZooKeeper", async () => {
  const describe = "consumer-groups --describe --group billing --output json";
  await open("group?name=billing");
  await see(".notice", "has a backlog of", "no members");
  await press("Reset offsets");
  await field("Reset to").selectOption("A time");
  await field("Local time").fill("2024-01-31T03:00");
  await press("Preview");
  await see("dialog tr", "orders-5", "Rereads 15");
  await see("dialog", "skips 15 records and repeats 30 records", "orders,0,10", "orders,5,35", "--from-file FILE");
  await checkLayout("reset");
  await press("Back");
  assert.equal(await field("Local time").inputValue(), "2024-01-31T03:00");
  await press("Preview");
  assert.match(command(describe), /"totalLag":165/);
  await confirm("billing");
  assert.match(command(describe), /"totalLag":180/);

  // The button of a row moves only its partition.
  for (const [shift, lag] of Object.entries({ 1: 179, "-1": 180 })) {
    await press("Reset");
    await field("Reset to").selectOption("Shift by");
    await field("Records (negative to go back)").fill(shift);
    await press("Preview");
    await confirm("billing");
    assert.match(command(describe), new RegExp(`"totalLag":${lag}`));
  }

  await open("group?kind=zookeeper&name=archiver");
  await see("h1", "archiver");
  await press("Reset offsets");
  await field("Reset to").selectOption("Shift by");
  await field("Records (negative to go back)").fill("-3");
  await press("Preview");
  await confirm("archiver");
  assert.match(barnabas(`zookeeper-shell ${setting("ZOOKEEPER")} get /consumers/archiver/offsets/orders/0`), /^5$/m);

  for (const [kind, name] of Object.entries({ kafka: "analytics", zookeeper: "ledger" })) {
    await open(`group?kind=${kind}&name=${name}`);
    await see("h1", name);
    await page.getByRole("button", { name: "Reset offsets", disabled: true }).press("Enter");
    await see("#toast p", "Stop its consumers");
  }
});

await step("a reset and a deletion of offsets can be undone", async () => {
  command("consumer-groups reset-offsets --group mixed --topic orders:1 --topic samples --to-offset 2 --execute");
  const before = "orders-1@2 samples-0@2";
  await open("group?name=mixed");
  await see("tr", "samples");

  await press("Reset offsets");
  await field("Topic").selectOption("orders");
  await field("Reset to").selectOption("Latest");
  await press("Preview");
  await see("dialog", "skips 48 records", "no offset in orders:0,2,3,4,5");
  await confirm("mixed");
  assert.match(offsetsOfMixed(), /^orders-0@50 orders-1@50/);
  await checkLayout("way-back");
  await goBack();
  assert.equal(offsetsOfMixed(), before);

  await press("Delete offsets");
  await field("Topic").selectOption("samples");
  await press("Preview");
  await see("dialog", "samples,0,2", "skips 1 record if", "repeats 2 records");
  await checkLayout("delete-offsets");
  await confirm("mixed");
  assert.equal(offsetsOfMixed(), "orders-1@2");
  await goBack();
  assert.equal(offsetsOfMixed(), before);

  await press("Delete");
  await see("dialog", "orders,1,2", "samples,0,2");
  await confirm("mixed");
  await see("h1", "Groups");
  await goBack();
  assert.equal(offsetsOfMixed(), before);
});

await step("preview and start moves", async () => {
  command("topics --create --topic thin --replica-assignment 1");
  await open("balance");
  await see("tr", "Broker 3", "Up");
  await checkLayout("balance");
  await press("Decommission");
  await press("Preview");
  await see("dialog [role=alert]", "needs 3 brokers");
  await page.keyboard.press("Escape");

  await press("Rebalance");
  await press("Preview");
  await field("Type rebalance to confirm").fill("rebalance");
  command(`topics --create --topic lopsided --replica-assignment ${"1,".repeat(11)}1`);
  for (const deadline = Date.now() + 60_000; !(await rebalancePlan()).includes("lopsided");)
    assert.ok(Date.now() < deadline, "the plan lacks the new topic");
  await page.keyboard.press("Enter");
  await see("dialog", "The plan has grown", "Nothing was changed");
  await checkLayout("moves-grown");
  await page.keyboard.press("Escape");
  command("topics --delete --topic lopsided");

  await press("Replication factor");
  await field("Topic").fill("thin");
  await field("Replication factor").fill("3");
  await press("Preview");
  await see("dialog tr", "thin-0", "replication factor");
  await checkLayout("moves");
  await confirm("thin");
  await open("topic?name=thin");
  await see(".stats", "Replicas3");
  // The next step sets a throttle of its own, so these moves must have ended.
  command("topics --alter --topic thin --replication-factor 3");
  await open("overview");
  command("topics --delete --topic thin");
});

await readReassignment();

await step("the clients are listed and searched", async () => {
  await follow("Clients");
  await see("tr", "dashboard", "User:ANONYMOUS", "127.0.0.1", "kgo");
  await follow("In/s");
  await checkLayout("clients");
  await field("Search clients").fill("nobody-has-this-name");
  await see(".empty", "No matching clients");
});

await step("a topic's clients are listed", async () => {
  await follow("Topics");
  await follow("orders");
  await page.locator("nav.tabs").getByRole("link", { name: "Clients" }).click();
  await see("tr", "writes", "User:ANONYMOUS", "127.0.0.1");
  await see("tr", "barnabas-ui", "does not count as use");
  await see("p", "have watched this topic for");
  await checkLayout("topic-clients");
});

await step("a topic's clients stay listed while a leader fails over", async () => {
  assert.match(command("topics --describe --topic page-views"), /Leader: 3/);
  const tab = await browser.newPage();
  await tab.goto(`${setting("UI")}#/topic?name=page-views&tab=clients`);
  const writer = tab.locator("tr", { hasText: /kgo.*writes.*now/ });
  await writer.waitFor();

  await follow("Overview");
  await see("tr", "Broker 3", "Up");
  process.kill(Number(setting("BROKER_3_PID")), "SIGKILL");
  await tab.locator(".notice", { hasText: /This list is incomplete.*broker 3/i }).waitFor({ timeout: 60_000 });
  assert.ok(await writer.isVisible(), "the writer is missing just after the failure");
  await see("tr", "Broker 3", "Down");
  await tab.reload();
  await writer.waitFor({ timeout: 60_000 });
  await tab.locator("tr", { hasText: /dashboard.*reads/ }).waitFor();
  await tab.close();
});

await step("a killed broker shows without a reload", async () => {
  await see(".notice", "degraded", "Broker 3 is down");
  await see(".finding", "broker-down", "on an empty disk");
  command("configs --alter --topic payments --add-config min.insync.replicas=3");
  await see(".notice", "reject writes", "2 partitions below");
  await see(".finding", "broker-down", "partition-under-min-isr", "docs/recover/lost-machine.md");
  await see(".stuck", "orders", "6 under-replicated", "Partitions 0, 1, 2, 3, 4, 5: replica 3");
  await checkLayout("degraded");
  await follow("orders");
  await see("tr", "Leader", "In sync", "Offline");
  await see(".notice", "reject writes", "See the problems");
  await checkLayout("degraded-topic");
});

await browser.close();
