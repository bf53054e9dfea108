// Downloads of a search, on the topics of records_test.go.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { checkLayout, command, MARKUP, open, page, paste, press, see, setting, step } from "./harness.js";

const PIECES = /api\/download\?/;

/**
 * Opens a search, and returns what the command that it prints gives.
 * @param {string} search
 */
const openSearch = async (search) => {
  await open("topics");
  await page.locator("pre.export").waitFor({ state: "detached" });
  await open(`topic?export=1&name=${search}`);
  const lines = await page.locator("pre.export").innerText();
  return paste(lines.replaceAll("--profile YOUR_PROFILE", `-b ${setting("BOOTSTRAP")}`));
};

/** @param {string} format */
const download = async (format = "JSON Lines") => {
  const started = page.waitForEvent("download", { timeout: 180_000 });
  await page.getByRole("button", { name: `Download ${format}` }).press("Enter");
  const file = await started;
  // This decoding fails on invalid UTF-8, and keeps a byte order mark. So equal texts are equal bytes.
  const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  return { name: file.suggestedFilename(), text: decoder.decode(readFileSync(await file.path())) };
};

/** @type {(got: string, want: string, what: string) => void} */
const assertSameLines = (got, want, what) => {
  const [gotLines, wantLines] = [got.split("\n"), want.split("\n")];
  for (const [i, line] of wantLines.entries()) assert.equal(gotLines[i], line, `line ${i + 1} of ${what}`);
  assert.equal(gotLines.length, wantLines.length, `the lines of ${what}`);
};

/** @type {(got: string, whole: string) => void} */
const assertBeginningOf = (got, whole) => {
  assert.ok(got.endsWith("}\n") && got.length < whole.length, `a partial file of ${got.length} of ${whole.length}`);
  assertSameLines(got, whole.slice(0, got.length), "the partial file");
};

/**
 * Has `handle` answer the request for the second piece of the next download.
 * @param {(route: import("playwright-core").Route) => Promise<unknown>} handle
 */
const atSecondPiece = async (handle) => {
  let pieces = 0;
  await page.unroute(PIECES);
  await page.route(PIECES, (route) => (++pieces === 2 ? handle(route) : route.continue()));
};

/** @param {() => unknown} change */
const beforeSecondPiece = (change) =>
  atSecondPiece(async (route) => {
    await change();
    await route.continue();
  });

/**
 * Returns the names of the rows, once the search that `turn` starts has filled its page.
 * @param {() => Promise<unknown>} turn
 */
const rowsAfter = async (turn) => {
  await Promise.all([page.waitForRequest(/api\/records\?/), turn()]);
  await page.locator("footer", { hasText: "Searching…" }).waitFor({ state: "detached" });
  return page.locator("a.toggle").evaluateAll((toggles) => toggles.map(({ ariaLabel }) => String(ariaLabel)));
};

/**
 * Follows Older to the last page of a search, and returns the names of all rows, sorted.
 * @type {(search: string, afterFirstPage?: () => void) => Promise<string[]>}
 */
const rowsOfAllPages = async (search, afterFirstPage) => {
  const older = page.getByRole("link", { name: "Older" });
  const rows = await rowsAfter(() => open(search));
  afterFirstPage?.();
  while (await older.isEnabled()) rows.push(...(await rowsAfter(() => older.press("Enter"))));
  return rows.toSorted();
};

export const downloadGenerated = () =>
  step("JSON Lines is what the printed command gives, and CSV has the same records", async () => {
    const time = Number(setting("EPOCH")) + 20 * 60_000;
    for (const search of [
      "shop.events",
      "shop.state",
      "shop.wide",
      "shop.events&partition=2&from=offset&at=137",
      `shop.events&from=time&at=${time}&filter=amount > 100`,
      "shop.events&from=offset&at=200&filter=MARQUEE&keys=integer",
    ]) {
      const printed = await openSearch(search);
      assert.notEqual(printed, "", `the command of ${search} prints nothing`);
      const file = await download();
      assert.equal(file.name, search === "shop.state" ? "shop.state.partial.jsonl" : `${search.split("&")[0]}.jsonl`);
      assertSameLines(file.text, printed, search);

      const unquoted = (await download("CSV")).text.replaceAll(/"[^"]*"/g, "");
      const rows = unquoted.split("\r\n").slice(1, -1);
      const records = printed.split("\n").slice(0, -1);
      assert.deepEqual(
        rows.map((row) => row.split(",", 2).map(Number)),
        records.map((line) => JSON.parse(line)).map(({ partition, offset }) => [partition, offset]),
      );
    }
    await see(".download .good", "Saved");
    await checkLayout("download");
  });

export const downloadBehindTransaction = () =>
  step("a file that lacks the records behind an open transaction is partial", async () => {
    await openSearch("shop.state&filter=held back");
    await see("footer", "2 records of");
    assert.deepEqual(await download(), { name: "shop.state.partial.jsonl", text: "" });
    await see(".download", "incomplete", "Saved 0 records", "An open transaction holds back the last 2 offsets");
  });

export const downloadSamples = () =>
  step("markup, formulas and large values stay whole, and stay text", async () => {
    const printed = await openSearch("shop.samples&columns=id,total,note,customer.name");
    assertSameLines((await download()).text, printed, "the samples");

    const { name, text } = await download("CSV");
    assert.equal(name, "shop.samples.csv");
    assert.equal(
      text.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, "TIME").replace("y".repeat(1_000_000), "Y"),
      '\uFEFFpartition,offset,timestamp,key,"id","total","note","customer.name",value,headers\r\n' +
        `0,0,TIME,"'=1+1","9007199254740993","-12.50","'=cmd|' /C calc'!A0","${MARKUP}",` +
        `"{""id"":9007199254740993,""total"":-12.50,""note"":""=cmd|' /C calc'!A0"",""customer"":{""name"":""${MARKUP}""},""a,b%"":1}",\r\n` +
        '0,1,TIME,"large","18446744073709551615",,,,' +
        '"{""filler"":""Y"",""id"":18446744073709551615,""items"":[{""sku"":""A""},{""sku"":""B""}]}",\r\n' +
        `0,2,TIME,"plain",,,,,"'@SUM(1,""2"")\r\nline",\r\n`,
    );
  });

export const downloadThroughFailures = async () => {
  let printed = await openSearch("shop.events");

  await step("Cancel saves nothing", async () => {
    await atSecondPiece(async () => {}); // it stays unanswered
    await press("Download JSON Lines");
    await see(".download", "Downloading", /MiB/);
    await checkLayout("download-running");
    await page.getByRole("button", { name: "Cancel" }).press("Enter");
    await see(".download", "canceled. Nothing was saved.");
  });

  await step("the limit and an error leave whole records in a partial file", async () => {
    await atSecondPiece((route) => route.fulfill({ status: 403, json: { message: "The right was revoked." } }));
    const failed = await download();
    assert.equal(failed.name, "shop.events.partial.jsonl");
    assertBeginningOf(failed.text, printed);
    await see(".download", "incomplete", "The right was revoked.");

    await page.route(
      /api\/download-plan/,
      async (route) => route.fulfill({ json: { ...(await (await route.fetch()).json()), limit: 1024 } }),
      { times: 1 },
    );
    const limited = await download();
    assert.equal(limited.name, "shop.events.partial.jsonl");
    assertBeginningOf(limited.text, printed);
    await see(".download", "incomplete", "stops at 1 KiB");
  });

  await step("a download ends where the partitions ended at its start", async () => {
    await beforeSecondPiece(() => command("produce shop.events --partition 3", "late\n"));
    assertSameLines((await download()).text, printed, "the file");
    printed = await openSearch("shop.events");
    assert.match(printed, /"late"/);
  });

  await step("a download and a search go on when the leader of their remaining records dies", async () => {
    assert.match(command("topics --describe --topic shop.events"), /Partition: 3\s+Leader: 3/);
    const search = "topic?name=shop.events&export=1&filter=amount < 30";
    const matches = await rowsOfAllPages(search);
    assert.ok(matches.length > 100, `the search has ${matches.length} matches, too few for three pages`);

    await openSearch("shop.events");
    const killed = Promise.withResolvers();
    await beforeSecondPiece(() => killed.promise);
    const downloaded = download();
    await see(".download", "Downloading", /MiB/);
    const kill = () => killed.resolve(process.kill(Number(setting("NODE_3_PID")), "SIGKILL"));
    assert.deepEqual(await rowsOfAllPages(search, kill), matches);

    const file = await downloaded;
    assert.equal(file.name, "shop.events.jsonl");
    assertSameLines(file.text, printed, "the file");
    assert.match(command("topics --describe --topic shop.events"), /Partition: 3\s+Leader: [12]/);
    await page.unroute(PIECES);
  });
};

export const downloadWithNodeDown = () =>
  step("partitions without a leader make the file partial", async () => {
    await open("topic?name=shop.wide&export=1");
    await see("pre.export", "shop.wide");
    const file = await download();
    assert.equal(file.name, "shop.wide.partial.jsonl");
    assert.equal(file.text.trim().split("\n").length, 36);
    await see(".download", "incomplete", /cannot read shop\.wide-\d/);
    await page.locator(".download").scrollIntoViewIfNeeded();
    await checkLayout("download-partial");
  });
