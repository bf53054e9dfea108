// Takes every action of change-table.js as each of the ROLES of a team, and shows the team its limits.
// roles_test.go declares the teams. A role's user has the role's name.
import assert from "node:assert/strict";
import { awaitState, button, logIn, prepare, selected, setUp, visit } from "./change-steps.js";
import { CHANGES, commit, createTopic, partitionsOf } from "./change-table.js";
import { browser, checkLayout, command, field, follow, page, press, see, setting, text } from "./harness.js";
import { previewQueue } from "./queues.js";

/**
 * The actions that each role may take on the team's names.
 * @type {Record<string, string>}
 */
const ALLOWED = {
  applications: "create-topic produce send-again reset-offsets replay register-schema",
  deployers:
    "create-topic grow-topic empty-topic delete-topic alter-config delete-group create-queue " +
    "register-schema set-compatibility delete-version delete-subject",
  readers: "",
};

/** The pages of the actions that concern the whole cluster. No role has them. */
const OF_CLUSTER = /^(acls|quotas|users|balance|connector)\b/;

/** @type {(user: string) => Promise<void>} */
const switchTo = async (user) => {
  await page.goto(setting("UI"));
  await page.evaluate(() => sessionStorage.clear());
  await page.goto("about:blank");
  await logIn(page, user);
};

/** @type {(change: import("./change-table.js").Change, name: string) => Promise<void>} */
const succeeds = async (change, name) => {
  await (await prepare(change, name)).press("Enter");
  await see(".notice, #toast p", change.says);
  awaitState(() => change.state(name), change.after);

  // The page to which the change leads must work for this person too.
  await page.locator("main .empty[aria-busy]").first().waitFor({ state: "detached" });
  assert.doesNotMatch(await page.locator("main").innerText(), /does not exist|authoriz/i);
};

/** @type {(change: import("./change-table.js").Change, name: string) => Promise<void>} */
const namesTheMissingRight = async (change, name) => {
  await visit(change.page(name));
  const opener = button(change.opener || change.action);
  const withheld = page.locator("main .empty", { hasText: "This needs" });
  await opener.or(withheld).first().waitFor();
  if (!(await opener.isVisible())) return;

  await opener.press("Enter");
  if (await opener.isEnabled()) {
    // The cluster cannot say beforehand, as for a new name.
    assert.ok(change.isOffered, "the action is offered");
    await change.fill?.(name);
    if (change.route !== "create-queue") await press(change.action); // whose preview is denied
  }
  await see("#toast p, dialog .notice", "This needs");
};

createTopic("readable.a", "1\n2\n3\n");
createTopic("b", "1\n2\n3\n");
createTopic("other.readable.a");

for (const role of setting("ROLES").split(" ")) {
  await switchTo(role);
  await selected(`${role} get no page of the cluster in the menu`, async () => {
    await see("aside nav", "Teams");
    await page.locator("aside nav a", { hasText: "Quotas" }).waitFor({ state: "detached" });
    assert.doesNotMatch(await page.locator("aside nav").innerText(), /ACLs|Users|Balance|Connectors/);
  });

  for (const change of CHANGES.filter((row) => !OF_CLUSTER.test(row.page("")))) {
    const name = `readable.${role}-${change.route}`;
    const isAllowed = ALLOWED[role]?.split(" ").includes(change.route);
    await selected(`${role} ${isAllowed ? "can" : "cannot"} ${change.route}`, async () => {
      await setUp(change, name);
      if (isAllowed) return succeeds(change, name);
      await namesTheMissingRight(change, name);
      assert.equal(change.state(name), change.before);
    });
  }
}

await switchTo("deployers");

await selected("a member's preview counts the team's groups, and names no other", async () => {
  commit("readable.own", "--topic b", 0);
  commit("other.consumer", "--topic b", 0);
  await visit("topic?name=b");
  await press("Empty");
  await see("dialog", "Group readable.own may lose 3 unread records", "Not all groups could be checked");
  assert.doesNotMatch(await text(), /other\.consumer/);
  await checkLayout("unread-member");
});

await selected("the preview of a queue applies the team's limits, within which it is created", async () => {
  const used = Number(JSON.parse(command("teams list -o json")).teams.at(-1).partitions);
  const limits = [`max.total.partitions=${used + 3}`, "max.total.bytes=50GiB", "max.partitions=4", "min.replicas=1"];
  command(`configs set --broker-defaults ${limits.map((limit) => `team.shop.${limit}`).join(" ")}`);
  awaitState(() => String(command("teams list").includes("at most 4 partitions")), "true");

  await visit("nowhere");
  await previewQueue("readable.workers", "readable.jobs", { "Partitions of a new topic": "3" });
  await see("dialog [role=alert]", "it needs a retention.bytes");
  await field("Configs of a new topic, one per line").fill("retention.bytes=1GiB");
  await press("Preview");
  await see("dialog [role=alert]", "dlq.readable.workers", "max.total.partitions");
  await checkLayout("queue-over-limit");
  assert.equal(partitionsOf("readable.jobs"), "");

  await field("Partitions of a new topic").fill("2");
  await page.keyboard.press("Enter");
  await see("dialog", "1 GiB per partition", "readable.jobs, with retention.bytes=1073741824");
  await checkLayout("queue-within-limit");
  await press("Create");
  await see("tr", "readable.jobs");
  await checkLayout("queue-of-deployer");
  await visit("groups?q=workers");
  await see("tr", "readable.workers");
});

await selected("a team sees its limits, its quotas and its excess, and another team none of them", async () => {
  command("configs set --broker-defaults team.shop.max.total.partitions=2");
  await visit("overview");
  await see(".finding", "team-over-limit", /Team shop has \d+ partitions of 2/);
  await checkLayout("team-over-limit");
  await follow("Teams");
  await see("tr", "over 2", "at most 4 partitions", "at least 1 replica", "User:applications may write 10.0 MiB/s");
  await checkLayout("team-limits", { wholeRows: true });

  await switchTo("other");
  await visit("overview");
  await see("main", "The cluster is");
  assert.doesNotMatch(await text(), /team-over-limit|shop/);
  await follow("Teams");
  await see("tr", "other.*");
  assert.doesNotMatch(await text(), /shop|applications/);
});

await selected("a team's link lists only its prefix, and a broker offers no change of its keys", async () => {
  await switchTo("admin");
  await visit("teams");
  await page.setViewportSize({ width: 420, height: 800 });
  await page.locator("td[data-title=Reserved]", { hasText: "of 50 GiB" }).waitFor();
  await checkLayout("teams-admin", { wholeRows: true });
  await page.getByRole("link", { name: "readable.*", exact: true }).press("Enter");
  await see("tr", "readable.a");
  assert.doesNotMatch(await page.locator("table").innerText(), /other\.readable/);

  await visit("broker?name=1&q=team.");
  await see("tr", "team.shop.max.partitions");
  assert.equal(await page.getByRole("button", { name: /^Edit/ }).count(), 0, "buttons to edit a team's keys");
  await checkLayout("broker-team-keys");
});

await browser.close();
