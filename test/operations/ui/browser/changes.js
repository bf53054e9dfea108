// Takes every action through missing rights, a change since its preview, a lost response and a double click, and
// compares what the page says with what the commands report. ONLY is a pattern that selects steps.
import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { awaitState, button, logIn, PATIENCE_MS, prepare, selected, setUp, typeName, visit } from "./change-steps.js";
import {
  CHANGES,
  commit,
  createTopic,
  loginOf,
  offsetsOf,
  partitionsOf,
  recordsOf,
  register,
  schemas,
  schemaWith,
} from "./change-table.js";
import { browser, checkLayout, command, field, follow, open, page, paste, press, see, setting } from "./harness.js";
import { previewsOfAccess, previewsOfRecords } from "./previews.js";
import { addLetters, previewQueue } from "./queues.js";

const ON_KAFKA = setting("CLUSTER") === "Kafka";
const UNKNOWN = "It is unknown whether the change was made.";

// One dialog handles a lost response and a double click for every action. So CI tries them only where a
// repetition would store or skip records, delete them, or change who has access.
const EVERY_VARIANT = setting("EVERY_VARIANT") === "true";
const HARMFUL_TO_REPEAT = new Set([
  "produce",
  "send-again",
  "replay",
  "reset-offsets",
  "empty-topic",
  "delete-topic",
  "create-acl",
  "delete-acl",
  "alter-user",
  "cancel-moves", // its last step also ends the moves that the others have left
]);

assert.deepEqual(
  new Set(CHANGES.map(({ route }) => route)),
  new Set(setting("ROUTES").split(" ")),
  "change-table.js must have a row for each action of server.go",
);

/** @type {(route: string, handle: (request: import("playwright-core").Route) => Promise<void>) => Promise<unknown>} */
const interceptOnce = (route, handle) => page.route(`**/api/${route}`, handle, { times: 1 });

/** @type {(route: string) => Promise<unknown>} */
const loseResponse = (route) => interceptOnce(route, (request) => request.fetch().then(() => request.abort()));

/** @type {(tab: typeof page, name: string, reason: string) => Promise<void>} */
const seeDisabled = async (tab, name, reason) => {
  await button(name, tab).and(tab.locator("[aria-disabled]")).press("Enter");
  await tab.locator("#toast p", { hasText: reason }).waitFor();
};

await logIn(page, "admin");
const reader = await logIn(await browser.newPage(), "reader");
reader.tab.setDefaultTimeout(PATIENCE_MS);
createTopic("readable.a", "1\n2\n3\n");
createTopic("b", "1\n2\n3\n");

for (const change of CHANGES.filter(({ needsBarnabas }) => !needsBarnabas || !ON_KAFKA)) {
  const { route, before, after, disturbance } = change;
  const id = [route, change.variant].filter(Boolean).join("-");
  const [first, second, third] = [`readable.${id}1`, `readable.${id}2`, `readable.${id}3`];

  await selected(`${id} without all rights, and after another change`, async () => {
    await setUp(change, first);
    if (!change.isOffered) {
      await visit(change.page(first), reader.tab);
      await seeDisabled(reader.tab, change.opener || change.action, change.needs);
      await visit("nowhere", reader.tab);
    }

    // The person has lost the right since the preview.
    await interceptOnce(route, (request) =>
      request.continue({ headers: { ...request.request().headers(), authorization: reader.authorization } }),
    );
    await (await prepare(change, first)).click();
    await see(".notice.bad", "Nothing was changed.", change.needs);
    assert.equal(change.state(first), before);

    // No poll of the page can have seen this.
    const isRejected = disturbance.says !== change.says;
    await interceptOnce(route, async (request) => {
      await disturbance.run(first);
      if (isRejected) awaitState(() => change.state(first), disturbance.state);
      await request.continue();
    });
    await (await prepare(change, first)).click();
    await see(".notice, #toast p", disturbance.says);
    if (isRejected) await see(".notice.bad", "Nothing was changed.");
    awaitState(() => change.state(first), disturbance.state);
  });

  if (!EVERY_VARIANT && !HARMFUL_TO_REPEAT.has(route)) continue;

  await selected(`${id} with a lost response`, async () => {
    await setUp(change, second);
    await loseResponse(route);
    await (await prepare(change, second)).press("Enter");
    await see(".notice.bad", UNKNOWN, "may have");
    assert.equal(await page.locator("dialog button:not([type])").count(), 0, "buttons that repeat the change");
    if (process.env.BARNABAS_SCREENSHOTS) await checkLayout(`unknown-${id}`);
    awaitState(() => change.state(second), after);
    if (change.state === offsetsOf) await see("main .notice", "may have changed the offsets", second, "b,0,1");
  });

  await selected(`${id} with double clicks`, async () => {
    await setUp(change, third);
    let requests = 0;
    /** @param {import("playwright-core").Request} request */
    const count = (request) => (requests += Number(request.url().endsWith(`/api/${route}`)));
    page.on("request", count);
    const confirm = await prepare(change, third, "dblclick");
    if (process.env.BARNABAS_SCREENSHOTS) await checkLayout(`confirm-${id}`);
    await confirm.dblclick();
    await see(".notice, #toast p", change.says);
    awaitState(() => change.state(third), after);
    page.off("request", count);
    assert.equal(requests, 1, "requests for the change");
  });
}

await selected("a reset with Read on one of two topics moves neither", async () => {
  commit("readable.half", "--topic readable.a --topic b", 1);
  await visit("group?kind=kafka&name=readable.half", reader.tab);
  await button("Reset offsets", reader.tab).click();
  await reader.tab.locator("dialog .notice", { hasText: "needs Read on the topic b" }).waitFor();
  assert.ok(await button("Preview", reader.tab).isDisabled());
  await reader.tab.getByLabel("Topic", { exact: true }).selectOption("readable.a");
  assert.ok(await button("Preview", reader.tab).isEnabled());
  await visit("nowhere", reader.tab);

  const output = paste(
    `! barnabas groups reset-offsets readable.half --to-earliest --execute ${loginOf("reader")} 2>&1`,
  );
  assert.match(output, /needs Read on the topic b/);
  assert.equal(offsetsOf("readable.half"), "a-0@1 b-0@1");
});

await selected("a reset of all topics includes a partition without an offset", async () => {
  command("topics create grown --partitions 2 --replication-factor 1");
  commit("grown", "--topic grown:0", 0);
  await visit("group?kind=kafka&name=grown");
  await press("Reset offsets");
  await press("Preview");
  await see("dialog tr", "grown-1", "First offset");
  await typeName();
  await page.keyboard.press("Enter");
  await see("#toast p", "Reset the offsets");
  assert.equal(offsetsOf("grown"), "grown-0@0 grown-1@0");
});

await selected("the way back outlasts a session, for the same person only", async () => {
  commit("shop.ended", "--topic b", 1);
  const tab = await browser.newPage();
  tab.setDefaultTimeout(PATIENCE_MS);
  /** @param {string} authorization */
  const endSession = async (authorization) => {
    await tab.request.post(`${setting("UI")}api/logout`, { headers: { authorization }, data: {} });
    await tab.getByText("The session has ended.").waitFor();
  };

  const first = await logIn(tab, "admin");
  await visit("group?kind=kafka&name=shop.ended", tab);
  await button("Reset offsets", tab).click();
  await button("Preview", tab).click();
  await tab.getByLabel("Type shop.ended to confirm").fill("shop.ended");
  await tab.keyboard.press("Enter");
  const wayBack = tab.locator("main > .notice", { hasText: "b,0,1" });
  await wayBack.waitFor();

  await endSession(first.authorization);
  const second = await logIn(tab, "admin");
  assert.equal(await wayBack.count(), 1, "ways back of the same person");
  await endSession(second.authorization);
  await logIn(tab, "alice");
  assert.equal(await wayBack.count(), 0, "ways back of another person");
  await tab.close();
});

await selected("a replay is offered from all its rights, and sends nothing without one", async () => {
  command("share-groups create shop.mailer --topic shop.mail --partitions 1");
  command("share-groups create shop.mailer --topic readable.mail --partitions 1");
  addLetters("shop.mailer", "shop.mail", ["first"]);
  addLetters("shop.mailer", "readable.mail", ["second"]);
  const { tab } = await logIn(await browser.newPage(), "alice");
  await visit("share-group?name=shop.mailer", tab);
  await seeDisabled(tab, "Replay dead letters", "needs Read on the topic dlq.shop.mailer");

  command("acls add --allow-principal User:alice --operation Read --topic readable.mail --topic dlq.shop.mailer");
  await button("Replay dead letters", tab).click();
  await tab.locator("dialog .notice", { hasText: "needs Write on the topic readable.mail" }).waitFor();
  assert.equal(recordsOf("shop.mail"), "");
  await tab.close();
});

await selected("a canceled preview opens nothing", async () => {
  /** @type {Promise<import("playwright-core").Route>} */
  const held = new Promise((resolve) => void interceptOnce("topic-schemas?*", async (request) => resolve(request)));
  await visit("topic?name=b");
  await press("Produce record");
  await see("dialog", "Loading");
  await page.keyboard.press("Escape");
  const answered = page.waitForEvent("requestfinished", (request) => request.url().includes("topic-schemas"));
  await (await held).continue();
  await answered;
  await follow("Partitions");
  await see("tr", "Leader");
  assert.equal(await page.locator("dialog").count(), 0);
});

await selected("a change whose dialog was closed still reports its failure", async () => {
  /** @type {Promise<import("playwright-core").Route>} */
  const held = new Promise((resolve) => void interceptOnce("produce", async (request) => resolve(request)));
  await visit("topic?name=b");
  await press("Produce record");
  await press("Produce");
  await press("Close");
  await (await held).abort();
  await see("dialog[open]", UNKNOWN, "may have been stored");
});

await selected("an ACL means what was typed, or is rejected", async () => {
  await visit("acls");
  await press("Add ACL");
  await field("Read").check();
  for (const [principal, resource, reason] of /** @type {const} */ ([
    ["user:bob", "orders", "Kafka spells it User:bob"],
    ["User:bob", "  ", "name is missing"],
    ["User:bob", "a*b", "not a wildcard"],
    ["User:bob", "a,b", "not a list"],
  ])) {
    await field("Principal").fill(principal);
    await field("Resource name").fill(resource);
    await page.keyboard.press("Enter");
    await see("dialog .notice.bad", reason);
  }
  await field("Resource name").fill("shop.*");
  await see("dialog", 'begins with "shop."');
  await checkLayout("acl-prefix");
  await page.keyboard.press("Enter");
  await see("#toast p", "Added 1 ACL");

  assert.match(
    paste("barnabas acls add --allow-principal User:al --operation Read --topic a,b -b $BOOTSTRAP 2>&1"),
    /not a list/,
  );
  command("acls add --allow-principal User:bobby --operation Read --topic b");
  command("users create bob --password-file -", "the-first-password");
  await visit("users?q=bob");
  await page.locator("tr").getByRole("link", { name: "ACLs" }).click();
  await see("tr", "User:bob", "shop.", "Prefix");
  await see("footer", "1 ACL");
});

await selected("the forms offer what the brokers accept", async () => {
  await visit("users");
  await press("Add user");
  await field("Name").waitFor();
  assert.deepEqual(await page.locator("dialog option").allInnerTexts(), ["SCRAM-SHA-512"]);
  await visit("groups?q=none");
  await press("Create queue");
  assert.equal(await field("Attempts").getAttribute("max"), "10");
});

await previewsOfRecords();

if (!ON_KAFKA) {
  await previewsOfAccess();

  await selected("deleting a queue says what stays, and creating it what it inherits", async () => {
    command("share-groups create again --topic again --partitions 1 --delay 15m");
    addLetters("again", "again", ["1", "2"]);
    await visit("share-group?name=again");
    await press("Delete");
    await see("dialog", "Its settings stay", "dlq.again keeps 2 dead letters");
    await checkLayout("delete-queue");
    await typeName();
    await page.keyboard.press("Enter");
    await see("h1", "Groups");
    await previewQueue("again", "again");
    await see("dialog", "inherits its settings, with a delay of 15 min", "left in topic dlq.again", "Create the group");
    await checkLayout("inherited-queue");
  });

  await selected(
    "a topic that validates by a subject guards its new versions, and is named before its deletion",
    async () => {
      register("checked", 1);
      command("topics create checked --replication-factor 1 --config confluent.value.schema.validation=true");
      command("acls add --allow-principal User:reader --operation Write --topic checked");
      await visit("subject?name=checked-value", reader.tab);
      await button("Register", reader.tab).and(reader.tab.locator("[title*='needs AlterConfigs']")).waitFor();
      await visit("nowhere", reader.tab);

      await visit("subject?name=checked-value");
      await press("Delete");
      await see("dialog .notice", "Topic checked validates by this subject");
      await checkLayout("delete-validating-subject");
      assert.match(paste(`barnabas schemas delete checked-value ${loginOf("admin")} 2>&1`), /topic checked validates/);
    },
  );

  await selected("the registry's rejections are in words for a person", async () => {
    schemas("register open --type JSON -f -", '{"type":"object"}');
    await visit("subject?name=open");
    await field("New schema").fill('{"type":"object","properties":{"id":{"type":"string"}}}');
    await press("Check compatibility");
    await see(".notice.bad", "Not compatible", "set the subject's compatibilityPolicy to LENIENT");

    schemas("register part --type AVRO -f -", schemaWith(1));
    schemas("register whole --type AVRO --reference Order=part:1 -f -", '{"type":"array","items":"Order"}');
    await visit("subject?name=part");
    await press("Delete");
    await typeName();
    await page.keyboard.press("Enter");
    await see("dialog .notice.bad", "Another schema has a reference", "Nothing was changed.");
  });

  // This comes last, because the backup stays broken.
  await selected("a topic that the backup has not copied is deleted only after a second confirmation", async () => {
    renameSync(setting("BACKUP"), `${setting("SCRATCH")}/unmounted`);
    createTopic("uncopied", "only here\n");
    await open("topic?name=uncopied");
    await press("Delete");
    await typeName();
    await page.keyboard.press("Enter");
    await see("dialog", "The backup of uncopied is incomplete", "lost for good");
    assert.equal(recordsOf("uncopied"), "only here");

    await loseResponse("delete-topic");
    await typeName();
    await button("Delete without backup").dblclick();
    await see("dialog", UNKNOWN, "may have been deleted");
    awaitState(() => partitionsOf("uncopied"), "");
  });
}

await browser.close();
