// Notices end with the facts that they describe, on the data of registry_test.go.
import assert from "node:assert/strict";
import { checkLayout, command, field, follow, open, page, press, see, step } from "./harness.js";

/** @type {(to: string) => Promise<void>} */
const resetAuditors = async (to) => {
  await press("Reset offsets");
  await field("Reset to").selectOption(to);
  await press("Preview");
  await field("Type auditors to confirm").fill("auditors");
  await checkLayout("reset-preview");
  await page.keyboard.press("Enter");
  await page.locator("dialog").waitFor({ state: "detached" });
};

export const outdateNotices = async () => {
  await step("a replay's outcome ends when new letters arrive", async () => {
    await open("share-group?name=workers");
    await see(".stats", "To replay0");
    await press("Replay dead letters");
    await see(".notice", "no dead letters to replay");
    await see("main > [aria-busy=false]", "To replay0");
    await follow("Topics");

    const headers = Object.entries({ topic: "orders", partition: "0", offset: "0", group: "workers" }).map(
      ([name, value]) => ({ key: `__dlq.errors.${name}`, value }),
    );
    command("produce dlq.orders --input json", `${JSON.stringify({ value: "job", headers })}\n`);
    await page.goBack();
    await see(".stats", "To replay1");
    assert.equal(await page.getByText("no dead letters to replay").count(), 0);
  });

  await step("a dialog's rejection ends when its input changes", async () => {
    await open("topics");
    await press("Create topic");
    await field("Name").fill("orders");
    await press("Create");
    await see("dialog .failure", "already exists");
    await field("Name").fill("orders-eu");
    assert.equal(await page.locator("dialog .failure").count(), 0);
    await press("Cancel");
  });

  await step("a narrow screen shows a group's offsets, and the button of each row", async () => {
    command("consumer-groups reset-offsets --group auditors --topic orders --to-offset 1 --execute");
    await open("group?name=auditors");
    await see("tr", "orders");
    await page.setViewportSize({ width: 420, height: 800 });
    const row = page.locator("tbody tr");
    assert.ok(await row.getByRole("link", { name: "1", exact: true }).isVisible(), "the offset is hidden");
    assert.ok(await row.getByRole("button", { name: "Reset" }).isVisible(), "the button is hidden");
    await row.scrollIntoViewIfNeeded();
    await checkLayout("group-offsets", { wholeRows: true });
  });

  await step("the explanation of a lag ends with a reset", async () => {
    await see(".notice", "has a backlog of 4");
    await resetAuditors("Earliest");
    await see("figcaption", "Total lag5");
    assert.equal(await page.getByText("has a backlog of 4").count(), 0);
  });

  await step("a second reset keeps the way back of the first", async () => {
    await resetAuditors("Latest");
    await see("main > .notice", "orders,0,0");
    await page.getByText("The earlier change of auditors").press("Enter");
    await see("details[open] pre", "orders,0,1");
    await checkLayout("two-resets");
    await press("Dismiss all");
  });

  await step("the verdict on a draft ends with the subject's compatibility level", async () => {
    await open("subject?name=orders-value");
    await field("New schema").fill('{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}');
    await press("Check compatibility");
    await see(".notice.bad", "Not compatible");
    await press("Set compatibility");
    await page.locator("dialog select").selectOption("NONE");
    await page.locator("dialog form").evaluate((form) => form instanceof HTMLFormElement && form.requestSubmit());
    await see(".stats", "None");
    assert.equal(await page.getByText("Not compatible").count(), 0);
  });
};
