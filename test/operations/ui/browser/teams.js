// The teams, as an outside consumer, a member and the admin see them. teams_test.go fills the cluster.
import assert from "node:assert/strict";
import { browser, checkLayout, field, follow, MARKUP, open, page, press, see, setting, step, text } from "./harness.js";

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

await step("an outside consumer gets the contact, and no more", async () => {
  await open("topic?name=shop.orders");
  await signIn("reader");
  await see(".owner", "Team", "shop", `${MARKUP}shop-oncall`);
  await see(".stats div", "Size", "–");
  await see("td", "first order");
  assert.equal(await page.getByRole("link", { name: /^(Teams|Clients)$/ }).count(), 0);
  await signOut();
});

await step("a member sees the size and the clients of a topic", async () => {
  await open("topic?name=shop.orders");
  await signIn("alice");
  await see(".stats div", "Size", /\d B/);
  await follow("Clients");
  await see("tr", "checkout", "writes");
  await see("tr", "a client outside the team", "reads");
  assert.doesNotMatch(await text(), /User:reader/);
  await checkLayout("team-topic");
});

await step("a member sees only that team", async () => {
  await follow("Teams");
  await see("tr", "shop", "shop-oncall", "of 10", "of 100 GiB");
  assert.doesNotMatch(await text(), /bank/);
  await signOut();
});

await step("the admin sees all teams", async () => {
  await open("teams");
  await signIn("admin");
  await see("tr", "bank", "over 1", "1 topic without a size limit");
  await checkLayout("teams", { wholeRows: true });
});

await step("a member sees why a topic needs attention, and which figures a stopped broker leaves unknown", async () => {
  await signOut();
  process.kill(Number(setting("FOLLOWER_PID")), "SIGTERM");
  await open("topic?name=shop.orders");
  await signIn("alice");
  await see(".notice", "Needs attention", "replica 2 is not in sync");
  await follow("Teams");
  await see(".notice", "Some figures are unknown", "Broker 2");
});

await browser.close();
