// What a reader, a team's member and the admin do with records and queues. Node 3 dies during a download.
import { pickColumns } from "./columns.js";
import { downloadGenerated, downloadSamples, downloadThroughFailures, downloadWithNodeDown } from "./downloads.js";
import { browser, field, open, page, press, see, setting } from "./harness.js";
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
await downloadSamples();
await downloadThroughFailures();
await queueAsMember();
await press("Sign out");

await signIn("reader");
await pickColumns();
await downloadSamples();
await queueAsReader();
await press("Sign out");

await signIn("admin");
await pickColumns();
await downloadSamples();
await downloadWithNodeDown();
await queueAsAdmin();

await browser.close();
