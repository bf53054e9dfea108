// The page of a share group, on the data of TestShareGroupPage.
import assert from "node:assert/strict";
import { browser, checkLayout, command, field, follow, open, page, press, see, step } from "./harness.js";

/** @type {(name: string) => Promise<void>} */
const confirm = async (name) => {
  await field(`Type ${name} to confirm`).fill(name);
  await page.keyboard.press("Enter");
  await page.locator("dialog").waitFor({ state: "detached" });
};

await step("a group with a member", async () => {
  await open("groups");
  await see("tr", "busy", "Share", "Stable");
  await follow("busy");
  await see("tr", "worker-1", "127.0.0.1");
  await see("main", "Waiting", "In flight", "Dead-lettered", "Dropped");
  await checkLayout("share-group");
  await page.getByRole("button", { name: "Reset offsets", disabled: true }).press("Enter");
  await see("#toast p", "Stop its consumers");
});

await step("reset and delete", async () => {
  await open("share-group?name=idle");
  await see(".empty", "No members");
  await press("Reset offsets");
  await field("Reset to").selectOption("Earliest");
  await press("Preview");
  await see("dialog tr", "jobs-0", "Rereads 2");
  await see("dialog", "jobs,0,2", "barnabas share-groups reset-offsets");
  await confirm("idle");
  assert.match(command("share-groups --describe --group idle --output json"), /"totalLag":3/);
  await press("Delete offsets");
  await press("Preview");
  await see("dialog", "jobs,0,0");
  await confirm("idle");
  await see(".empty", "No partitions");
  await press("Delete");
  await confirm("idle");
  await open("share-group?name=idle");
  await see("main", "The share group does not exist.");
});

await browser.close();
