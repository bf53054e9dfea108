// Creating queues and replaying their dead letters, on the cluster of records_test.go.
import assert from "node:assert/strict";
import { checkLayout, command, field, MARKUP, open, page, press, see, step } from "./harness.js";

/**
 * Writes letters as a broker does. One without a value cannot be replayed.
 * @type {(group: string, topic: string, values: (string | null)[]) => void}
 */
export const addLetters = (group, topic, values) => {
  const headers = Object.entries({ topic, partition: "0", offset: "7", group }).map(([name, value]) => ({
    key: `__dlq.errors.${name}`,
    value,
  }));
  const lines = values.map((value) => `${JSON.stringify({ key: "k", value, headers })}\n`);
  command(`produce dlq.${group} --input json`, lines.join(""));
};

/** @type {(group: string, topic: string, settings?: Record<string, string>) => Promise<void>} */
export const previewQueue = async (group, topic, settings = {}) => {
  await open("groups");
  await page.getByRole("button", { name: "Create queue" }).press("Enter");
  for (const [label, value] of Object.entries({ Group: group, "Topic of the jobs": topic, ...settings })) {
    await field(label).fill(value);
  }
  await page.keyboard.press("Enter");
};

export const queueAsMember = async () => {
  await step("a queue is created after its plan", async () => {
    await previewQueue("shop.mailer", "shop.mail", { Delay: "15" });
    await see("dialog [role=alert]", 'Delay: "15" is not a duration');
    await checkLayout("queue-form");
    await field("Delay").fill("15 min");
    await page.keyboard.press("Enter");
    await see("dialog", "shop.mailer is new", "15 min before", "Create the topic dlq.shop.mailer");
    await checkLayout("queue-plan");
    assert.doesNotMatch(command("topics list"), /shop\.mail/);

    await press("Create");
    await see(".stats", "Delay", "15 min", "dlq.shop.mailer");
    assert.match(command("configs describe --group shop.mailer"), /share\.delivery\.delay\.ms\W+900000/);
  });

  await step("a replay shares its progress with the command, and names the letters that it skips", async () => {
    addLetters("shop.mailer", "shop.mail", ["first"]);
    assert.match(command("share-groups replay shop.mailer"), /Sent 1 dead letter/);
    addLetters("shop.mailer", "shop.mail", [MARKUP, null, "=1+1"]);

    await page.getByRole("button", { name: "Replay dead letters" }).press("Enter");
    await see("dialog", "Replay 2 dead letters", "other groups will see them too", "1 dead letter cannot be sent");
    await checkLayout("replay-preview");
    await page.getByRole("button", { name: "Replay", exact: true }).dblclick();
    await see(".notice", "Replayed 2 dead letters.", "it has no copy of the value");
    assert.equal(await page.locator(".replay td a").innerText(), "2");
    await checkLayout("replay-outcome");

    assert.match(command("share-groups replay shop.mailer"), /no dead letters to replay/);
    assert.equal(command("consume shop.mail"), `first\n${MARKUP}\n=1+1\n`);
    await press("Replay dead letters");
    await see(".notice", "no dead letters to replay");
  });
};

export const queueAsReader = () =>
  step("a reader is told which right is missing", async () => {
    await previewQueue("shop.mine", "shop.mail");
    await see("dialog [role=alert]", "shop.mine", /authoriz/i);
    await page.keyboard.press("Escape");

    await open("share-group?name=shop.mailer");
    for (const [name, right] of Object.entries({ "Replay dead letters": "DescribeConfigs", Delete: "Delete" })) {
      await page.getByRole("button", { name, exact: true, disabled: true }).press("Enter");
      await see("#toast p", `This needs ${right} on the group shop.mailer.`);
    }
    await checkLayout("share-group-reader");

    await open("topic?name=shop.samples&record=0.0");
    await page.getByRole("button", { name: "Send again", disabled: true }).waitFor();
  });

export const queueAsAdmin = async () => {
  await step("the plan says that a group exists", async () => {
    await previewQueue("shop.mailer", "shop.mail", { Attempts: "3" });
    await see("dialog", "The group shop.mailer exists.", "Set share.delivery.count.limit=3");
    await press("Apply");
    await see("tr", "share.delivery.count.limit", "3");
  });

  await step("a replay into a compacted topic needs the queue's name", async () => {
    await previewQueue("shop.indexer", "shop.state");
    await see("dialog", "Topic shop.state is compacted");
    await press("Create");
    await see("main", "shop.indexer", "Topic shop.state is compacted");

    addLetters("shop.indexer", "shop.state", ["old"]);
    await press("Replay dead letters");
    await see("dialog", "replaces any newer record", "holds no progress of an earlier replay");
    await page.getByRole("button", { name: "Replay", exact: true, disabled: true }).waitFor();
    await field("Type shop.indexer to confirm").fill("shop.indexer");
    await checkLayout("replay-compacted");
    await page.keyboard.press("Enter");
    await see(".notice", "Replayed 1 dead letter.");
  });

  // The server's part of a stop is tested in its package.
  await step("a replay that has stopped says what remains", async () => {
    addLetters("shop.indexer", "shop.state", ["older"]);
    await page.route(/api\/replay$/, async (route) =>
      route.fulfill({ json: { ...(await (await route.fetch()).json()), stopped: "Time is up.", remaining: 1200 } }),
    );
    await press("Replay dead letters");
    await field("Type shop.indexer to confirm").fill("shop.indexer");
    await page.keyboard.press("Enter");
    await see(".notice", "incomplete, with 1,200 dead letters left", "Time is up.", "Sent 1 dead letter");
  });
};
