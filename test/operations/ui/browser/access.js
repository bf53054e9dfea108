// Signing in, requests from another site, and the denied, empty and unreachable states.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { browser, checkLayout, field, follow, open, page, paste, press, see, setting, step, text } from "./harness.js";

/** @param {string} token */
const signIn = async (token) => {
  await field("Access token").fill(token);
  await press("Sign in");
};

await step("signing in over TLS leads to the requested view", async () => {
  await open("topics");
  await signIn("wrong");
  await see("[role=alert]", "missing or wrong");
  await checkLayout("sign-in");
  await signIn(setting("TOKEN"));
  await see("tr", "salaries");
  assert.doesNotMatch(await text(), /hidden/);
});

await step("inside a broker the UI has only its own principal's rights", async () => {
  await follow("salaries");
  await see(".empty", "needs Read on the topic salaries", "barnabas acls add --help");
  assert.doesNotMatch(await text(), /confidential/);
  await checkLayout("denied");
  for (const endpoint of ["records", "record", "value"]) {
    const response = await page.request.get(`${setting("UI")}api/${endpoint}?name=salaries&partition=0&offset=0`, {
      headers: { Authorization: `Bearer ${setting("TOKEN")}` },
    });
    assert.equal(response.status(), 403);
  }
  await see("button[aria-disabled=true]", "Produce record");
  await open("acls");
  await see("main", /^ClusterACLs/, "barnabas acls add --help", "other credentials");
  assert.equal(await page.getByRole("link", { name: "ZooKeeper", exact: true }).count(), 0);
  await open("zookeeper");
  await see(".empty", "ui.zookeeper.connect");
  await press("Sign out");
  await see("form", "Access token");
});

await step("an empty cluster says what to do", async () => {
  const states = {
    overview: "The cluster is healthy",
    zookeeper: "controller_epoch",
    groups: "Start a consumer",
    acls: "authorizer.class.name",
    mirrors: "barnabas mirror create",
    quotas: "barnabas configs",
    "topic?name=absent": "The Topics page lists",
    absent: "Go to the overview",
    topics: "barnabas topics create",
  };
  for (const [route, advice] of Object.entries(states)) {
    await open(route, "FRESH");
    await see("main", advice);
  }
  assert.equal(await page.getByRole("link", { name: "Mirrors" }).count(), 0, "Mirrors in the menu without a link");
  await checkLayout("empty");
});

await step("the commands of its pages work as pasted", async () => {
  const cluster = `--bootstrap-server ${setting("FRESH_BOOTSTRAP")}`;
  /** @type {(route: string, start: string, input?: string) => Promise<string>} */
  const pasteFrom = async (route, start, input) => {
    await open(route, "FRESH");
    await see("code.command", start, cluster);
    const line = await page.locator("main code.command").last().innerText();
    const filledIn = line.replace("NAME", "pasted").replace("TOPIC", "pasted");
    // A file stands in for the terminal, since a group's consumer rejects a pipe.
    return paste(`out=$(mktemp); ${filledIn} >"$out"; cat "$out"; rm "$out"`, input);
  };

  await pasteFrom("quotas", "barnabas configs");
  await see("tr", "user=pasted", "1 MiB/s");
  await pasteFrom("topics", "barnabas topics");
  await see("tr", "pasted");
  await pasteFrom("topic?name=pasted", "barnabas produce", "typed\n");
  assert.equal(await pasteFrom("groups", "barnabas consume"), "typed\n");
  await see("tr", "pasted", "Empty");
});

await step("the theme is remembered", async () => {
  await press("Switch theme");
  await page.reload();
  await see("html[data-theme=dark]");
});

await step("another site cannot write", async () => {
  const target = `${setting("FRESH")}api/create-topic`;
  const form = `<form method="post" action="${target}"><input name="name" value="foreign"><button>Send</button></form>`;
  const site = createServer((_, response) => response.setHeader("Content-Type", "text/html").end(form));
  await once(site.listen(0, "127.0.0.1"), "listening");
  await page.goto(`http://localhost:${/** @type {import("node:net").AddressInfo} */ (site.address()).port}/`);
  await page.evaluate(
    (url) => fetch(url, { method: "POST", mode: "no-cors", body: '{"name":"foreign"}' }).catch(() => null),
    target,
  );
  await press("Send");
  await see("body", "Cross-origin request rejected");
  site.close();
});

await step("an unreachable cluster says what to do", async () => {
  await open("", "UNREACHABLE");
  await signIn(setting("GENERATED"));
  await see(".empty", "Cannot connect", "Check that the brokers are running");
  await checkLayout("unreachable");
  await follow("ZooKeeper");
  await see(".empty", "Check that ZooKeeper is running");
});

await browser.close();
