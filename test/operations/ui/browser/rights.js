// What the admin, a reader and a team's member are offered, and their changes of schemas, on the data of rights_test.go.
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

/** Kafka has no groups of people, and reports no rights on the cluster to those who may not describe it. */
const ON_KAFKA = setting("CLUSTER") === "Kafka";

const closed = () => page.locator("dialog").waitFor({ state: "detached" });

/** @type {(name: string) => import("playwright-core").Locator} */
const control = (name) => page.getByRole("button", { name, exact: true }).last();

/** @type {(name: string, fields: object[]) => string} */
const record = (name, fields) => JSON.stringify({ type: "record", name, fields });

/** @param {string} user */
const logIn = async (user) => {
  await open("topics");
  await field("User").fill(user);
  await field("Password").fill("secret");
  await press("Sign in");
  await see("aside", user);
};

const signOut = async () => {
  await open("topics");
  await press("Sign out");
  await see("form", "Sign in");
};

/**
 * Presses Tab until a control has the focus, and then Enter.
 * @param {string} name
 */
const pressByKeyboard = async (name) => {
  await control(name).waitFor();
  for (let tabs = 0; !(await control(name).evaluate((e) => e === document.activeElement)); tabs++) {
    assert.ok(tabs < 100, `Tab does not reach ${name}`);
    await page.keyboard.press("Tab");
  }
  await page.keyboard.press("Enter");
};

/**
 * Checks that each button is disabled, and names the right when it is pressed.
 * @type {(reasons: Record<string, string>) => Promise<void>}
 */
const seeDisabled = async (reasons) => {
  for (const [name, reason] of Object.entries(reasons)) {
    await page.getByRole("button", { name, exact: true, disabled: true }).last().waitFor();
    await pressByKeyboard(name);
    await see("#toast p", `This needs ${reason}.`);
    assert.equal(await page.locator("dialog").count(), 0, `${name} opened a dialog`);
  }
};

/** @type {(label: string, titles: string[]) => Promise<void>} */
const seeLinks = async (label, titles) => {
  const nav = page.getByRole("navigation", { name: label, exact: true });
  for (const title of titles) await nav.getByRole("link", { name: title, exact: true }).waitFor();
};

/** @type {(label: string, titles: string[]) => Promise<void>} */
const seeNoLinks = async (label, titles) => {
  const nav = page.getByRole("navigation", { name: label, exact: true });
  await nav.waitFor();
  for (const title of titles) await nav.getByRole("link", { name: title, exact: true }).waitFor({ state: "detached" });
};

const CLUSTER_PAGES = ["Clients", "Balance", "Users", "ACLs", "Quotas"];

/** @type {(subject: string, schema: string) => Promise<void>} */
const draftSubject = async (subject, schema) => {
  await open("schemas");
  await follow("New subject");
  await field("Subject").fill(subject);
  await field("New schema").fill(schema);
};

const checkAndRegister = async () => {
  await pressByKeyboard("Check compatibility");
  await see(".notice.good", "Compatible");
  await pressByKeyboard("Register");
};

/** @type {(name: string, action: string) => Promise<void>} */
const confirm = async (name, action) => {
  assert.ok(await control(action).isDisabled(), `${action} is enabled before the name is typed`);
  await field(`Type ${name} to confirm`).fill(name);
  await page.keyboard.press("Enter");
  await closed();
};

await step("no page waits for the rights", async () => {
  await page.route("**/api/rights", () => {}, { times: 1 }); // never responds
  await logIn("admin");
  await see("tr", "orders");
  await page.reload();
});

await step("the admin's narrow menu shows every page", async () => {
  await seeLinks("Main", CLUSTER_PAGES);
  await page.setViewportSize({ width: 420, height: 800 });
  for (const item of await page.locator("aside nav a").all()) {
    const box = (await item.boundingBox()) ?? assert.fail("an item of the menu is hidden");
    assert.ok(box.x + box.width <= 420, `${await item.innerText()} ends at ${box.x + box.width} of 420 pixels`);
  }
  await checkLayout("menu");
});

await step("commands have Copy", async () => {
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await follow("Quotas");
  await pressByKeyboard("Copy");
  await page.locator("button[data-outcome=Copied]").waitFor();
  assert.equal(
    await page.evaluate(() => navigator.clipboard.readText()),
    await page.locator("code.command").innerText(),
  );
  await checkLayout("copy-command");
});

await step("a user with two mechanisms is one row", async () => {
  await follow("Users");
  await see("tr", "etl", "SCRAM-SHA-256", "SCRAM-SHA-512");
  await see("footer", "1 SCRAM user");
  await checkLayout("users-mechanisms");
});

await step("Add ACL takes several operations, and a topic lists the ACLs that cover it", async () => {
  await follow("ACLs");
  await press("Add ACL");
  await field("Principal").fill("User:billing");
  await field("Resource name").fill("payments.cards");
  await press("Add ACL");
  await see("dialog", "at least one operation");
  await field("Read").press("Space");
  await field("Describe configs").press("Space");
  await checkLayout("add-acl");
  await page.keyboard.press("Enter");
  await see("#toast p", "Added 2 ACLs");

  await open("topic?name=payments.cards");
  await page.getByRole("navigation", { name: "Topic" }).getByRole("link", { name: "ACLs" }).press("Enter");
  await see("tr", "User:billing", "Read");
  await see("tr", "User:billing", "Describe configs");
  await see("tr", "User:auditor", "*");
  await see("tr", "All", "payments.", "Prefix");
  await see("footer", "4 ACLs");
  await checkLayout("topic-acls");
});

await step("the admin registers a subject from a file, and one that refers to it", async () => {
  await draftSubject("money", "");
  await field("Format").selectOption("PROTOBUF");
  const buffer = Buffer.from(record("Money", [{ name: "cents", type: "long" }]));
  await field("Read from a file").setInputFiles({ name: "money.avsc", mimeType: "text/plain", buffer });
  await page.waitForFunction(() => document.querySelector("textarea")?.value.includes("cents"));
  await checkAndRegister();
  await see("#toast p", "version 1 of money");
  await see(".stats", "Avro");

  await draftSubject("orders-value", record("Order", [{ name: "total", type: "Money" }]));
  await press("Check compatibility");
  await see(".notice.bad", "Money");
  await press("Add reference");
  await field("Referenced name").fill("Money");
  await field("Its subject").fill("money");
  await press("Check compatibility");
  await see(".notice.good", "first version of orders-value");
  await checkLayout("new-subject");
  await press("Register");
  await see("section.card", "References", "money");
  await see("h1", "orders-value");
});

await step("the registry keeps a subject that another refers to", async () => {
  await open("subject?name=money");
  await see("pre", "cents");
  await press("Delete");
  await field("Type money to confirm").fill("money");
  assert.doesNotMatch(await text(), /drops the subject's compatibility/);
  await press("Delete subject");
  await see("dialog .notice.bad", /reference/i);
  await page.keyboard.press("Escape");
  await signOut();
});

await step("a reader is offered no change", async () => {
  await logIn("reader");
  await see("tr", "orders");
  await (ON_KAFKA ? seeLinks : seeNoLinks)("Main", CLUSTER_PAGES);
  assert.ok(await control("Create topic").isEnabled(), "no ACL can be known for a topic without a name");

  await follow("orders");
  await see("main", "first of orders");
  await seeNoLinks("Topic", ON_KAFKA ? ["Configs"] : ["Configs", "ACLs"]);
  await seeDisabled({
    "Produce record": "Write on the topic orders",
    "Add partitions": "Alter on the topic orders",
    Empty: "Delete on the topic orders",
    Delete: "Delete on the topic orders",
  });
  await checkLayout("reader-topic");
  await open("topic?name=orders&tab=configs");
  await see(".empty", "needs DescribeConfigs on the topic orders");

  await open("group?name=orders.readers&kind=kafka");
  await seeDisabled({
    "Reset offsets": "Read on the group orders.readers",
    "Delete offsets": "Delete on the group orders.readers",
    Delete: "Delete on the group orders.readers",
    Reset: "Read on the group orders.readers",
  });
  await checkLayout("reader-group");

  if (ON_KAFKA) return;
  await open("broker?name=1");
  await see("section.card", "Log directories", "needs Describe on the cluster");
});

await step("a reader may check a schema, and no more", async () => {
  await open("subject?name=orders-value");
  await seeDisabled({
    "Set compatibility": "AlterConfigs on the topic orders",
    "Delete version 1": "Delete on the topic orders",
    Delete: "Delete on the topic orders",
    Register: "Write on the topic orders",
  });
  await checkLayout("reader-subject");
});

await step("a right that is granted appears without a reload", async () => {
  command("acls add --allow-principal User:reader --operation Describe --cluster");
  if (ON_KAFKA) await open("topics"); // only a page asks Kafka again, since it logs a denial for that
  await seeLinks("Main", ["ACLs", "Users"]);
  await seeNoLinks("Main", ["Quotas", "Clients"]);
  await follow("ACLs");
  await seeDisabled({ "Add ACL": "Alter on the cluster", Delete: "Alter on the cluster" });
  await follow("Users");
  await seeDisabled({ "Add user": "Alter on the cluster", "Change password": "Alter on the cluster" });
  await signOut();
});

await step("a team's member sets configs with units", async () => {
  if (ON_KAFKA) {
    await logIn("alice");
  } else {
    await press("Use single sign-on");
    await page.locator("input[name=login]").fill("alice");
    await page.locator("input[name=password]").fill("any");
    await page.keyboard.press("Enter");
    await see("aside", "alice");
    await seeNoLinks("Main", CLUSTER_PAGES);
  }

  await press("Create topic");
  await field("Name").fill("payments.refunds");
  await field("Configs, one per line").fill("retention.bytes=10GiB");
  await press("Create");
  await follow("payments.refunds");
  await follow("Configs");
  await see("tr", "retention.bytes", "10737418240");

  await press("Edit retention.ms");
  await field("Value").fill("6m");
  await see("dialog", "6m is 6 min");
  await checkLayout("config-units");
  await field("Value").fill("6M");
  await field("Type payments.refunds to confirm").fill("payments.refunds");
  await press("Save");
  await see("dialog", "is ambiguous");
  await field("Value").fill("3d");
  await press("Save");
  await see("tr", "retention.ms", "259200000", "Topic override");

  await open("group?name=payments.cards.readers&kind=kafka");
  await press("Reset offsets");
  await see("dialog", "Reset to");
  await page.keyboard.press("Escape");
});

const CARD = { name: "id", type: "long" };

await step("a team's member registers versions, each after its check", async () => {
  await draftSubject("payments.cards-value", record("Card", [CARD]));
  await checkAndRegister();
  await see("h3", "Version 1");
  await press("Check compatibility");
  await see(".notice.good", "Version 1 already has this schema");

  await field("New schema").fill(record("Card", [CARD, { name: "note", type: "string" }]));
  await press("Check compatibility");
  await see(".notice.bad", "Not compatible");
  await seeDisabled({ Register: "a new schema that has passed the check" });

  const compatible = record("Card", [CARD, { name: "note", type: "string", default: MARKUP }]);
  await field("New schema").fill(compatible);
  await press("Check compatibility");
  await see("form .diff ins", MARKUP);
  await control("Register").scrollIntoViewIfNeeded();
  await checkLayout("new-version");
  await field("New schema").fill(`${compatible} `);
  await seeDisabled({ Register: "a new schema that has passed the check" });
  await checkAndRegister();
  await see("h3", "Version 2");
});

await step("a team's member sets the compatibility, and deletes", async () => {
  await see(".stats", "Backward", "Default");
  await pressByKeyboard("Set compatibility");
  await field("Level").selectOption("FULL_TRANSITIVE");
  await checkLayout("set-compatibility");
  await pressByKeyboard("Save");
  await see(".stats", "Full transitive");

  await pressByKeyboard("Delete version 2");
  await see("dialog", "soft-deletes the version");
  assert.doesNotMatch(await text(), /drops the subject's compatibility/);
  await confirm("payments.cards-value", "Delete version");

  await pressByKeyboard("Delete version 1");
  await see("dialog", "the only version", "drops the subject's compatibility setting, Full transitive");
  await page.keyboard.press("Escape");
  await pressByKeyboard("Delete");
  await see("dialog", "drops the subject's compatibility setting, Full transitive");
  await checkLayout("delete-subject");
  await confirm("payments.cards-value", "Delete subject");
  await see("h1", "Schemas");
  await see("main", ON_KAFKA ? "2 subjects" : "No subjects");
});

if (ON_KAFKA) {
  await step("a registry without a login gets no change of another team's subject", async () => {
    await draftSubject("orders-key", '"string"');
    await checkAndRegister();
    await see(".notice.bad", "needs Write on the topic orders");

    // No topic can have this name.
    await draftSubject("payments.shared/types.avsc", '"string"');
    await checkAndRegister();
    await see("h3", "Version 1");
  });
}

await browser.close();
