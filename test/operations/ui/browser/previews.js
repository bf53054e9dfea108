// What the dialogs say of the groups and clients that a change affects, on the cluster of changes.js.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { awaitState, button, selected, typeName, visit } from "./change-steps.js";
import { commit, createTopic, loginOf, partitionsOf, recordsOf } from "./change-table.js";
import { awaitPreview, checkLayout, command, field, page, see, setting } from "./harness.js";

/** @type {(route: string, opener: string) => Promise<void>} */
const openDialog = (route, opener) => visit(route).then(() => button(opener).press("Enter"));

/** @type {(text: RegExp) => Promise<void>} */
const seeNo = async (text) => {
  await awaitPreview();
  assert.doesNotMatch(await page.locator("dialog").innerText(), text);
};

export const previewsOfRecords = async () => {
  await selected("the preview of a deletion or of a lower retention counts each group's unread records", async () => {
    createTopic("unread", "1\n2\n3\n");
    commit("behind", "--topic unread", 1);
    commit("finished", "--topic unread", 3);
    const loss = "Group behind may lose 2 unread records of topic unread.";
    for (const opener of ["Empty", "Delete"]) {
      await openDialog("topic?name=unread", opener);
      await see("dialog .notice", loss);
      await seeNo(/finished|Not all groups/);
      await checkLayout(`unread-${opener}`);
    }

    await openDialog("topic?name=unread&tab=configs&q=retention.ms", "Edit retention.ms");
    await field("Value").fill("1ms");
    await see("dialog .notice", loss);
    await checkLayout("unread-retention");
    await field("Value").fill("1d");
    await seeNo(/may lose/);

    await openDialog("broker?name=1&q=log.retention.ms", "Edit log.retention.ms");
    await field("Value").fill("1ms");
    await see("dialog .notice", loss);
  });

  await selected("a preview that hangs or fails does not hold up the change", async () => {
    createTopic("unchecked", "1\n");
    await page.route("**/api/harm?*", () => {}, { times: 1 });
    await openDialog("topic?name=unchecked", "Empty");
    await see("dialog", "Checking whom this affects");
    await typeName();
    await page.keyboard.press("Enter");
    await see("#toast p", "Deleted all records");
    awaitState(() => recordsOf("unchecked"), "");

    await page.route("**/api/harm?*", (request) => request.abort(), { times: 1 });
    await openDialog("topic?name=unchecked", "Delete");
    await see("dialog", "could not be checked");
    await typeName();
    await page.keyboard.press("Enter");
    await see("#toast p", "Deleted topic");
    awaitState(() => partitionsOf("unchecked"), "");
  });

  await selected("the preview of a growth warns of a compacted topic's keys", async () => {
    command("topics create keyed --replication-factor 1 --config cleanup.policy=compact");
    await openDialog("topic?name=keyed", "Add partitions");
    await see("dialog .notice", "Topic keyed is compacted");
    await checkLayout("grow-compacted");
    await openDialog("topic?name=b", "Add partitions");
    await seeNo(/compacted/);
  });
};

export const previewsOfAccess = () =>
  selected("the preview of deleting a user or an Allow names a connected client", async () => {
    command("users create online --password-file - --consume b --group online", "the-first-password");
    command("acls add --deny-principal User:online --operation Write --topic forbidden");
    const login = loginOf("online", "the-first-password", "SCRAM-SHA-512");
    await openDialog("users?q=online", "Delete");
    await seeNo(/connected/);

    // It may start before each broker knows the user.
    awaitState(() => String(spawnSync(setting("BARNABAS"), `consume b ${login}`.split(" ")).status), "0");
    const client = spawn(setting("BARNABAS"), `consume b --follow ${login}`.split(" "));
    try {
      await once(client.stdout, "data");
      await openDialog("users?q=online", "Delete");
      await see("dialog .notice", "User:online", "connected now");
      await checkLayout("delete-connected-user");
      await openDialog('acls?q="b"', "Delete");
      await see("dialog .notice", "User:online", "connected now");
      await checkLayout("delete-connected-acl");
      await openDialog("acls?q=forbidden", "Delete");
      await seeNo(/connected/);
    } finally {
      client.kill();
    }
  });
