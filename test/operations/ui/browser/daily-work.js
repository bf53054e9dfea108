// What a reader, a team's member and the admin do with records and queues. Node 3 dies during a download,
// and node 1, which serves the tab, at the end.
import { pickColumns } from "./columns.js";
import assert from "node:assert/strict";
import {
  downloadBehindTransaction,
  downloadGenerated,
  downloadSamples,
  downloadThroughFailures,
  downloadWithNodeDown,
} from "./downloads.js";
import { browser, checkLayout, field, follow, open, page, press, see, setting, step, text } from "./harness.js";
import { queueAsAdmin, queueAsMember, queueAsReader } from "./queues.js";

/** @param {string} user */
const signIn = async (user) => {
  if (user === "alice") {
    await press("Use single sign-on");
  } else {
    await page.locator("input[name=user]").fill(user);
    await field("Password").fill(setting(user));
    await page.keyboard.press("Enter");
  }
  await see("aside", user);
};

await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
await open("topics");

await signIn("alice");
await pickColumns();
await downloadGenerated();
await downloadBehindTransaction();
await downloadSamples();
await downloadThroughFailures();
await queueAsMember();
await press("Sign out");

await signIn("reader");
await pickColumns();
await downloadSamples();
await queueAsReader();
await step("a reader is told in plain words that a node is down", async () => {
  await follow("Overview");
  await see(".finding", "A broker is down.");
  assert.doesNotMatch(await text(), /principal|has the problem/);
  await checkLayout("overview-reader");
});
await press("Sign out");

await signIn("admin");
await pickColumns();
await downloadSamples();
await downloadWithNodeDown();
await queueAsAdmin();

await step("a tab whose node has stopped shows no old verdict, and names the others", async () => {
  await page.reload();
  await follow("Overview");
  await see(".stats", "2 of 3");
  process.kill(Number(setting("NODE_1_PID")), "SIGKILL");
  await see(".empty", "unreachable");
  await see(".notice", "The state of the cluster is unknown", "open it on another of them: 127.0.0.2.");
  assert.doesNotMatch(await text(), /2 of 3|degraded|healthy/);
  await checkLayout("node-stopped");
});

await browser.close();
