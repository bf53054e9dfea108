// Prints what a person reads on the morning after the night of test/operations/events, oldest first.
import { browser, checkLayout, field, follow, open, page, press, see, setting, step } from "./harness.js";

await step("the overview leads to the night's events", async () => {
  await open("overview");
  await field("User").fill("admin");
  await field("Password").fill(setting("PASSWORD"));
  await press("Sign in");
  console.log(await page.locator(".last-day").innerText());
  await checkLayout("night-overview");

  await follow("See the events");
  await see(".events tr", "the history begins");
  // The test's night takes minutes, and the figures of a whole day would average its flood away.
  await field("Since").fill(setting("SINCE"));
  await press("Show");
  await page.locator(".events tr", { hasText: "the history begins" }).waitFor({ state: "detached" });
  await see("section.card", "Peaks");
  for (const row of (await page.locator(".events tbody tr").all()).toReversed()) {
    console.log(`${await row.locator("time").innerText()}  ${await row.locator(".sentence").innerText()}`);
  }
  console.log(await page.locator("section.card", { hasText: "Peaks" }).innerText());
  await checkLayout("night-events");
});

await browser.close();
