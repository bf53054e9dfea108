// The charts of the past, as the admin, a team's member and an outsider see them. charts_test.go writes that past.
import assert from "node:assert/strict";
import { browser, checkLayout, field, follow, open, page, press, see, setting, step, text } from "./harness.js";

const HOUR = 3_600_000;

/** @type {string[]} */
const requests = [];
page.on("request", (request) => request.url().includes("api/figures") && requests.push(request.url()));

/** @param {string} user */
const signIn = async (user) => {
  await field("User").fill(user);
  await field("Password").fill("secret");
  await press("Sign in");
  await see(".session", user);
};

const signOut = async () => {
  await press("Sign out");
  await field("User").waitFor();
};

/** @param {string} title */
const chart = (title) => page.getByRole("slider", { name: `${title} over time` });

/**
 * Opens a page, and returns the response for its charts once they are drawn.
 * @type {(route: string) => Promise<Figures>}
 */
const openCharts = async (route) => {
  const [response] = await Promise.all([page.waitForResponse(/api\/figures/), open(route)]);
  await see(".past[aria-busy=false] [role=slider]");
  return response.json();
};

/** @type {(figures: Figures, hoursAgo: number) => number} */
const positionOf = ({ from, step: length }, hoursAgo) =>
  Math.floor((Number(setting("NOW")) - hoursAgo * HOUR - from) / length);

/**
 * Moves the cursor by keyboard, and returns what a screen reader says there.
 * @type {(title: string, figures: Figures, hoursAgo: number, modifier?: string) => Promise<string>}
 */
const walk = async (title, figures, hoursAgo, modifier = "") => {
  const slider = chart(title);
  const [target, pageSteps] = [positionOf(figures, hoursAgo), Math.ceil(figures.points.length / 24)];
  await slider.focus();
  let distance = target - Number(await slider.getAttribute("aria-valuenow"));
  while (Math.abs(distance) > 0) {
    const isFar = Math.abs(distance) > pageSteps / 2;
    const [back, forward] = isFar ? ["PageDown", "PageUp"] : ["ArrowLeft", "ArrowRight"];
    await page.keyboard.press(modifier + (distance < 0 ? back : forward));
    distance = target - Number(await slider.getAttribute("aria-valuenow"));
  }
  return (await slider.getAttribute("aria-valuetext")) ?? "";
};

/** @type {(title: string, figures: Figures, hoursAgo: number) => Promise<[x: number, y: number]>} */
const spot = async (title, figures, hoursAgo) => {
  await chart(title).scrollIntoViewIfNeeded();
  const box = (await chart(title).boundingBox()) ?? assert.fail(`${title} is not visible`);
  return [box.x + (box.width * positionOf(figures, hoursAgo)) / figures.points.length, box.y + box.height / 2];
};

/** @type {(title: string, figures: Figures, hoursAgo: number) => Promise<string>} */
const read = async (title, figures, hoursAgo) => {
  await page.mouse.move(...(await spot(title, figures, hoursAgo)));
  await chart(title).locator(".cursor").waitFor({ state: "attached" });
  return (await chart(title).getAttribute("aria-valuetext")) ?? "";
};

/** @type {(title: string, path: string) => Promise<number>} */
const pieces = async (title, path) =>
  ((await chart(title).locator(path).getAttribute("d")) ?? "").split("M").length - 1;

const BYTES = "Bytes in per second";

await step("the overview has a day, in which a missing broker leaves the sum unknown", async () => {
  await open("topics");
  await signIn("admin");
  const day = await openCharts("overview");
  await see("[aria-current]", "Day");
  assert.match(await walk(BYTES, day, 15.5), / · at least [\d.]+ KiB \(no figures of broker 3\)$/);
  assert.match(await walk(BYTES, day, 14), /\d · [\d.]+ KiB$/);
  assert.ok((await pieces(BYTES, ".line")) >= 2 && (await pieces(BYTES, ".bound")) >= 1);
  await see(".reading", "the sum is unknown");
  assert.equal(day.points.at(-1)?.values, undefined, "a part of a step is drawn");

  await walk(BYTES, day, 14.5, "Shift+");
  await see(".selected", "0 events");
  await walk(BYTES, day, 17, "Shift+");
  await see(".selected", "1 event from", "node 3 was shut down");
  await page.keyboard.press("Escape");
  assert.equal(await page.locator(".selected").count(), 0);
});

await step("dragging lists the events of a range, and a poll of the page does not load the past again", async () => {
  await page.goto("about:blank");
  const day = await openCharts("overview");
  const before = requests.length;
  await page.mouse.move(...(await spot(BYTES, day, 10)));
  await page.mouse.down();
  await page.mouse.move(...(await spot(BYTES, day, 7)), { steps: 3 });
  await page.mouse.up();
  await see(".selected", "2 events", "writes to shop.orders rose", "alice set retention.ms");
  await page.waitForResponse(/api\/overview/);
  assert.equal(requests.length, before);
  await checkLayout("past-overview");

  await page.mouse.click(...(await spot(BYTES, day, 20.1)));
  await see(".selected", "1 event from", "carol set retention.ms");
  await follow("Open in Events");
  await see(".events", "carol set retention.ms");
  assert.doesNotMatch(await text(), /alice/);
});

await step("an idle day is zero, and a day without figures is a gap", async () => {
  const week = await openCharts("overview?past=7d");
  assert.match(await read(BYTES, week, 84.5), / · 0 B$/);
  assert.match(await read(BYTES, week, 48), / · no figures$/);
  await checkLayout("past-week");
  await follow("Live");
  await see(".chart svg[role=img]");
});

await step("after a week has failed to load, a shorter time can be chosen", async () => {
  await page.route(/api\/figures.*7d/, (route) =>
    route.fulfill({ status: 502, json: { message: "Too slow.", hint: "" } }),
  );
  await follow("7 days");
  await see(".past", "The past cannot be shown now. Too slow.");
  await follow("Hour");
  await see("[role=slider]");
  await page.unrouteAll();
});

await step("a topic has its own traffic and events, and says when it was not among the busiest", async () => {
  const orders = await openCharts("topic?name=shop.orders&tab=traffic");
  assert.match(await read(BYTES, orders, 8.7), / · 1.5 MiB$/);
  assert.match(await read("Bytes out per second", orders, 8.7), / · 3 MiB$/);
  assert.match(await read("Records in per second", orders, 8.7), / · 3,072$/);
  await chart(BYTES).press("Shift+Home");
  await see(".selected", "1 event from", "writes to shop.orders rose");
  await checkLayout("past-topic");

  const returns = await openCharts("topic?name=shop.returns&tab=traffic");
  assert.match(await read(BYTES, returns, 2.5), / · 3 KiB$/);
  assert.match(await read(BYTES, returns, 5), / · idle, or not among the busiest topics$/);
  await see(".reading", "not among the 20 busiest");
  assert.equal(await pieces(BYTES, ".line"), 1);
});

await step("a group has its lag, and a broker its disk", async () => {
  const group = await openCharts("group?name=shop.billing");
  await see(".reading", "Highest: 90,000");
  assert.match(await read("Total lag", group, 12), / · no lag, or not among the highest lags$/);
  await checkLayout("past-group");

  const disk = await openCharts("broker?name=3");
  assert.match(await read("Fullest disk", disk, 3), / · 42%$/);
  assert.match(await read("Fullest disk", disk, 15.5), / · no figures$/);
  await checkLayout("past-broker");
  await open("topics");
  await signOut();
});

await step("a member sees nothing of another team", async () => {
  await signIn("alice");
  const day = await openCharts("overview");
  await see(".reading", "Highest: 1.5 MiB");
  await see(".reading", "your team's topics");
  assert.doesNotMatch(JSON.stringify(day), /bank|carol/);

  const token = await page.evaluate(() => Object.entries(sessionStorage).find(([key]) => key.includes("token"))?.[1]);
  for (const filter of ["topic=bank.cards", "group=bank.audit", "node=1"]) {
    const response = await fetch(`${setting("UI")}api/figures?${filter}`, {
      headers: { Authorization: `Bearer ${token}` },
    });
    /** @type {Figures} */
    const other = await response.json();
    assert.deepEqual([other.points.filter((p) => p.values), other.events], [[], []], filter);
  }
  await signOut();
});

await step("an outsider has the live charts", async () => {
  await signIn("reader");
  await see(".past[aria-busy=false] svg[role=img]");
  assert.equal(await page.locator(".past nav").count(), 0);
});

await browser.close();
