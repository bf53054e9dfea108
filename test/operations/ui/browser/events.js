// The history, as the admin, a team's member and an outside consumer see it. events_test.go fills the cluster.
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
  press,
  see,
  setting,
  step,
  text,
} from "./harness.js";

const RETENTION = "set retention.ms of shop.orders from 3d to 2d";
const RESET = "moved group shop.billing back by 16 records";
const ODD_GROUP = `bank.${MARKUP}/..?#`;

/** @param {string} user */
const signIn = async (user) => {
  await open("topics");
  await field("User").fill(user);
  await field("Password").fill("secret");
  await press("Sign in");
  await see(".session", user);
};

const signOut = async () => {
  await press("Sign out");
  await field("User").waitFor();
};

/** @param {string} sentence */
const row = (sentence) => page.locator(".events tr", { hasText: sentence });

/** @param {string} sentence */
const seeNo = (sentence) => row(sentence).first().waitFor({ state: "detached" });

/** @param {string} title */
const tab = (title) => page.locator("nav.tabs").getByRole("link", { name: title, exact: true });

/**
 * Presses Tab until a control has the focus, and then Enter.
 * @param {import("playwright-core").Locator} control
 */
const useByKeyboard = async (control) => {
  await control.waitFor();
  for (let tabs = 0; !(await control.evaluate((e) => e === document.activeElement)); tabs++) {
    assert.ok(tabs < 200, `Tab does not reach ${control}`);
    await page.keyboard.press("Tab");
  }
  await page.keyboard.press("Enter");
};

/** Returns each partition's committed offset, as the command reports it. */
const committed = () =>
  [...command("consumer-groups describe shop.billing").matchAll(/shop\.orders +\d+ +(\d+)/g)].map((m) => m[1]).join("");

/**
 * The line of a change is the same at each look, unlike that of a problem.
 * @param {unknown} line
 */
const isChange = (line) => /^(someone|reader) /.test(String(line));

/** @param {string} clock as in 07:30 */
const minuteOfDay = (clock) => 60 * Number(clock.slice(0, 2)) + Number(clock.slice(3, 5));

await step("the overview counts the last 24 hours, and leads to the lines of barnabas events", async () => {
  await signIn("admin");
  await follow("Overview");
  await see(".last-day", /In the last 24 hours: \d+ changes/);
  await checkLayout("events-overview");
  await useByKeyboard(page.getByRole("link", { name: "See the events" }));
  await see("section.card", "Peaks", /Highest writes: shop.orders/, /Highest lags: shop.billing/);

  const shown = await page.locator(".sentence").evaluateAll((cells) => cells.map((c) => c.firstChild?.textContent));
  const printed = [...command("events").matchAll(/^\w{3} [ \d]\d [\d:]{8} {2}(.*)/gm)].map((m) => m[1]);
  assert.ok(printed.some(isChange));
  assert.deepEqual(shown.filter(isChange), printed.toReversed().filter(isChange));
  await checkLayout("events", { wholeRows: true });
});

await step("names and client ids stay text, and an event links to its subject", async () => {
  await see(".events tr", `(client ${MARKUP}) moved group ${ODD_GROUP} back by 2 records`);
  await useByKeyboard(row(ODD_GROUP).getByRole("link").first());
  await see("h1", ODD_GROUP);
  await see("tr", "bank.cards");

  for (const [sentence, title, detail] of /** @type {const} */ ([
    [RETENTION, "shop.orders", "Retention"],
    ["to 1001", "Broker 1", "Log directories"],
    ["set the offsets of group shop.jobs", "shop.jobs", "Dead-letter topic"],
  ])) {
    await page.goBack();
    await row(sentence).getByRole("link", { name: title, exact: true }).click();
    await see("h1", title);
    await see("main", detail);
  }
});

await step("the filters are in the URL", async () => {
  await follow("Events");
  await field("Topic").waitFor();
  await page.keyboard.press("/");
  await page.keyboard.type("shop.orders\n");
  await seeNo("bank.cards");
  await see(".events tr", RETENTION);
  assert.ok(page.url().endsWith("#/events?topic=shop.orders"), page.url());

  await open("events?group=shop.billing");
  await seeNo(RETENTION);
  assert.equal(await field("Topic").inputValue(), "");
  assert.equal(await row("committed offsets").count(), 0);
  await field("Also rejected and routine requests").press("Space");
  await useByKeyboard(page.getByRole("button", { name: "Show" }));
  await see(".events tr", "committed offsets for group shop.billing");
  await page.reload();
  await see(".events tr", "committed offsets for group shop.billing");
  assert.equal(await field("Group").inputValue(), "shop.billing");
  await page.goBack();
  await seeNo("committed offsets");

  await open("events?node=1");
  await see(".events tr", "to 1001");
  assert.doesNotMatch(await text(), /Peaks|shop\./);
  await open("events?user=reader");
  await see(".events tr", `reader ${RETENTION}`);
  await seeNo("to 1001");
});

await step("times are the browser's, in the filters and within sentences", async () => {
  await open("events?topic=shop.orders");
  const at = await row(RETENTION).locator("time").innerText();
  const [peak] = /\d\d:\d\d/.exec(await page.locator("li", { hasText: "writes" }).innerText()) ?? [""];
  const apart = Math.abs(minuteOfDay(at.slice(11)) - minuteOfDay(peak));
  assert.ok(Math.min(apart, 24 * 60 - apart) < 30, `the peak is at ${peak}, and the change beside it at ${at}`);

  await open("events?since=2h&until=30m");
  await see(".empty", "No events");
  await open(`events?since=${at}`);
  await see(".events tr", RETENTION);
});

await step("a filter that cannot be read says so", async () => {
  for (const [query, message] of Object.entries({
    "since=soon": 'Since: "soon" is neither a time',
    "until=2d": "which is after the end",
    "node=one": "is not a node's id",
  })) {
    await open(`events?${query}`);
    await see(".empty.bad", message);
  }
});

await step("each subject has a tab with its own events", async () => {
  for (const [name, route, own, other] of /** @type {const} */ ([
    ["topic", "topic?name=shop.orders", RETENTION, "bank.cards"],
    ["group", "group?name=shop.billing", RESET, RETENTION],
    ["share-group", "share-group?name=shop.jobs", "set the offsets of group shop.jobs", RESET],
    ["broker", "broker?name=1", "to 1001", "node 2"],
  ])) {
    await open(route);
    await see("h1", route.split("=")[1] ?? "");
    if (name !== "topic") await checkLayout(`${name}-details-tab`);
    await useByKeyboard(tab("Events"));
    await see(".events tr", own);
    assert.equal(await row(other).count(), 0, `${route} has an event of ${other}`);
    await checkLayout(`${name}-events-tab`);
  }
  await useByKeyboard(page.getByRole("link", { name: "Change the filters" }));
  await see("h1", "Events");
  assert.equal(await field("Node").inputValue(), "1");
  await signOut();
});

await step("a member sees the team's events, and nothing of another team or of an outsider", async () => {
  await signIn("alice");
  await follow("Overview");
  await see(".last-day", "In the last 24 hours");
  const response = page.waitForResponse(/api\/events/);
  await follow("Events");
  await see(".events tr", `someone outside the team ${RETENTION}`);
  await see("section.card", "Peaks", "shop.orders");
  assert.doesNotMatch(await (await response).text(), /bank|marquee|reader|backoff/);

  await open("events?topic=bank.cards&all=1");
  await see(".empty", "No events");
  assert.doesNotMatch(await text(), /bank/);
});

await step("a reset shows all its offsets, and is undone through the preview", async () => {
  await open("group?name=shop.billing");
  await useByKeyboard(tab("Events"));
  await useByKeyboard(row(RESET).locator("summary"));
  await see("details[open]", /orders-0.*orders-1.*orders-7/, "from 3 to 1");
  await checkLayout("events-values");
  await useByKeyboard(row(RESET).getByRole("button", { name: "Undo" }));
  await see("dialog tr", "shop.orders-7", "Skips 2");
  assert.equal(committed(), "11111111");
  await checkLayout("events-way-back");
  await field("Type shop.billing to confirm").fill("shop.billing");
  await page.keyboard.press("Enter");
  await see("#toast p", "Reset the offsets of shop.billing");
  assert.equal(committed(), "33333333");
  await press("Dismiss");
});

await step("the way back says if its records are gone", async () => {
  command("groups reset-offsets shop.billing --topic shop.orders --to-offset 0 --execute");
  command("topics empty shop.orders --yes");
  await page.reload();
  await row("back by 24 records").getByRole("button", { name: "Undo" }).click();
  await see("dialog .notice", "no longer in the log");
  await see("dialog tr", "shop.orders-0", "Skips 4");
  await page.keyboard.press("Escape");
  await signOut();
});

await step("an outside consumer is offered no events", async () => {
  await signIn("reader");
  await open("topic?name=shop.orders");
  await see(".owner", "shop");
  await page.getByRole("link", { name: "Events" }).first().waitFor({ state: "detached" });
  await open("events");
  await see(".empty", "The history needs Describe and DescribeConfigs on the cluster, or the membership of a team.");
  await signOut();
});

await step("a node whose share is missing is named", async () => {
  await signIn("admin");
  process.kill(Number(setting("NODE_3_PID")), "SIGTERM");
  await follow("Overview");
  await see(".notice.warn", "Some events are missing", "The history of broker 3 is missing");
  await checkLayout("events-gap-overview");
  await follow("Events");
  await see(".events tr", "to 1001");
  await see(".notice.warn", "Some events are missing", "The history of broker 3 is missing");
});

await browser.close();
