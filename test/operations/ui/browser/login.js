// People who log in with their own Kafka users, beside the access token.
import assert from "node:assert/strict";
import { browser, checkLayout, field, follow, open, page, press, see, setting, step, text } from "./harness.js";

/** @type {(user: string, password: string) => Promise<void>} */
const logIn = async (user, password) => {
  await field("User").fill(user);
  await field("Password").fill(password);
  await press("Sign in");
};

const storedToken = () => page.evaluate(() => sessionStorage.getItem("barnabas.token"));

/** @type {(path: string, token: string | null) => Promise<{ status: number, body: string }>} */
const api = async (path, token) => {
  const response = await page.request.get(`${setting("UI")}api/${path}`, {
    headers: { Authorization: `Bearer ${token}` },
  });
  return { status: response.status(), body: await response.text() };
};

const LISTS = "overview totals log-dirs topics groups subjects balance mirrors users acls quotas znode".split(" ");

await step("a wrong password is rejected", async () => {
  await open("topics");
  await logIn("alice", setting("bob"));
  await see("[role=alert]", "user name or password is wrong");
  await checkLayout("login");
});

for (const { user, own, other } of [
  { user: "alice", own: "apples", other: "bananas" },
  { user: "bob", own: "bananas", other: "apples" },
]) {
  await step(`${user} sees only the topic, group and schema of ${own}`, async () => {
    await logIn(user, setting(user));
    await see("aside", user);
    const rows = { Groups: `${own}-readers`, Schemas: `${own}-value`, Topics: own };
    for (const [section, row] of Object.entries(rows)) {
      await follow(section);
      await see("h1", section);
      await see("tr", row);
      assert.doesNotMatch(await text(), new RegExp(`${other}|_schemas|legacy`));
    }
    await follow(own);
    await see("main", `ripe ${own}`);
    await open(`topic?name=${other}`);
    await see("main", `grant User:${user} access`);
    assert.equal(await page.getByRole("link", { name: "ZooKeeper", exact: true }).count(), 0);

    const token = await storedToken();
    for (const list of LISTS) assert.doesNotMatch((await api(list, token)).body, new RegExp(other), list);
    for (const path of [
      `value?name=${other}&partition=0&offset=0`,
      `topic-schemas?name=${other}`,
      `subject?name=${other}-value`,
      `group?name=${other}-readers&kind=kafka`,
      "group?name=legacy&kind=zookeeper",
      "znode?path=/brokers/topics",
    ]) {
      assert.equal((await api(path, token)).status, 403, path);
    }
  });

  await step(`${user} changes only what the ACLs allow, and signs out`, async () => {
    const token = await storedToken();
    const response = await page.request.post(`${setting("UI")}api/create-topic`, {
      headers: { Authorization: `Bearer ${token}` },
      data: { name: "alice.new" },
    });
    assert.equal(response.status(), user === "alice" ? 200 : 403);
    await press("Sign out");
    await see("form", "Sign in with your Kafka user");
    assert.equal((await api("topics", token)).status, 401);
  });
}

await step("an administrator also sees ZooKeeper", async () => {
  await logIn("admin", setting("admin"));
  await follow("Groups");
  await see("main", "apples-readers", "bananas-readers", "legacy");
  await follow("ZooKeeper");
  await see("main", "controller_epoch");
  await press("Sign out");
});

await step("the form says that a session has ended", async () => {
  await logIn("alice", setting("alice"));
  await see("aside", "alice");
  const headers = { Authorization: `Bearer ${await storedToken()}` };
  await page.request.post(`${setting("UI")}api/logout`, { headers, data: {} });
  await see("form [role=alert]", "The session has ended.");
  await checkLayout("session-ended");
});

await step("a session that ends during a download leaves a partial file, and says so", async () => {
  await logIn("alice", setting("alice"));
  await see("aside", "alice");
  await open("topic?name=apples&export=1");
  // The plan gets a second span of the same record, for a piece that the session does not live to see.
  const headers = { Authorization: `Bearer ${await storedToken()}` };
  await page.route(
    /api\/download\?/,
    async (route) => {
      const response = await route.fetch();
      const whole = await response.text();
      const body = whole.replace('"spans":[]', '"spans":[[0,0,1]]');
      const length = Number(response.headers()["barnabas-status-length"]) + body.length - whole.length;
      await page.request.post(`${setting("UI")}api/logout`, { headers, data: {} });
      await route.fulfill({ body, headers: { "Barnabas-Status-Length": String(length) } });
    },
    { times: 1 },
  );
  const [file] = await Promise.all([page.waitForEvent("download"), press("Download JSON Lines")]);
  assert.equal(file.suggestedFilename(), "apples.partial.jsonl");
  await see("form [role=alert]", "The session has ended.");
  await see("#toast p", "The download is incomplete. Saved 1 record");
  assert.equal(await file.failure(), null);
});

await step("a change of one's own password is confirmed, although it ends the session", async () => {
  await logIn("admin", setting("admin"));
  await see("aside", "admin");
  await open("users?q=admin");
  await press("Change password");
  await field("Password").fill("another-secret");
  // The response comes only after a poll has found that the session has ended.
  await page.route("**/api/alter-user", async (route) => {
    const rejected = page.waitForResponse((response) => response.status() === 401);
    const response = await route.fetch();
    await rejected;
    await route.fulfill({ response });
  });
  await page.keyboard.press("Enter");
  await see("form [role=alert]", "The session has ended.");
  await see("#toast p", "Changed the password of admin");
  await checkLayout("own-password");
});

await step("the token keeps working, as the UI's own principal", async () => {
  await press("Use the access token");
  await field("Access token").fill(setting("TOKEN"));
  await press("Sign in");
  await follow("Schemas");
  await see("main", "apples-value", "bananas-value");
});

await browser.close();
