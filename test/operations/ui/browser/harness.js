// One Chromium page, and the vocabulary of the scripts. The Go tests pass their settings in the environment.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chromium } from "playwright-core";

export const MARKUP = "<marquee>&amp;";
const WIDE = { width: 1280, height: 860 };
const NARROW = { width: 390, height: 800 };

/** @type {(name: string) => string} */
export const setting = (name) =>
  process.env[name] ?? assert.fail(`${name} is not set; run "go test -tags interop ./test/operations/ui"`);

export const browser = await chromium.launch({
  executablePath: setting("CHROMIUM"),
  chromiumSandbox: process.getuid?.() !== 0,
  ignoreDefaultArgs: ["--disable-dev-shm-usage"], // which puts Chromium's shared memory on the disk that the tests keep busy
  args: [
    "--disable-gpu",
    "--disable-quic",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
  ],
});
export const page = await browser.newPage({ viewport: WIDE, timezoneId: "Europe/Berlin", ignoreHTTPSErrors: true });
page.setDefaultTimeout(60_000);

/** @type {string[]} */
const errors = [];
page.on("pageerror", (error) => errors.push(error.stack ?? error.message));
page.on("console", (message) => /Content.Security.Policy|Trusted/.test(message.text()) && errors.push(message.text()));

/**
 * The requests that are pending or have failed, which explain a blank page.
 * @type {Set<import("playwright-core").Request>}
 */
const unfinished = new Set();
page.on("request", (request) => unfinished.add(request));
page.on("requestfinished", (request) => unfinished.delete(request));
const lastUnfinished = () =>
  [...unfinished].slice(-10).map((request) => `${request.failure()?.errorText ?? "pending"} ${request.url()}`);

export const text = () => page.locator("body").innerText();

/**
 * Runs a step. Script errors and policy violations fail it, and a failure prints the page.
 * @type {(name: string, run: () => Promise<void>) => Promise<void>}
 */
export const step = async (name, run) => {
  const started = Date.now();
  try {
    await run();
    assert.deepEqual(errors, []);
  } catch (error) {
    console.log([`FAIL ${name} at ${page.url()}`, ...errors, ...lastUnfinished()].join("\n"));
    console.log((await text()).slice(0, 2000));
    throw error;
  }
  console.log(`ok ${name} (${Date.now() - started} ms)`);
};

/** @type {(route: string, server?: string) => Promise<unknown>} */
export const open = (route, server = "UI") => page.goto(`${setting(server)}#/${route}`);

/**
 * Waits for an element that contains all the texts.
 * @type {(selector: string, ...texts: (string | RegExp)[]) => Promise<void>}
 */
export const see = async (selector, ...texts) => {
  await texts
    .reduce((found, hasText) => found.filter({ hasText }), page.locator(selector))
    .first()
    .waitFor();
  assert.equal(await page.locator("marquee").count(), 0, "markup became an element");
};

/** @type {(name: string) => Promise<void>} */
export const follow = (name) => page.getByRole("link", { name, exact: true }).first().click();

/** Waits until a dialog has said whom its change affects, since that moves its buttons. */
export const awaitPreview = () => page.locator("dialog span[aria-busy]").waitFor({ state: "detached" });

/** @type {(name: string) => Promise<void>} */
export const press = (name) =>
  awaitPreview().then(() => page.getByRole("button", { name, exact: true }).last().click());

/** @param {string} label */
export const field = (label) => page.getByLabel(label, { exact: true }).last();

/** Returns the name of the element that has the focus. */
export const focused = () =>
  page.evaluate(() => document.activeElement?.ariaLabel ?? document.activeElement?.textContent?.slice(0, 80));

/** @type {(line: string, input?: string) => string} */
export const barnabas = (line, input) =>
  execFileSync(setting("BARNABAS"), line.split(" "), { input, encoding: "utf8" });

/** @type {(line: string, input?: string) => string} */
export const command = (line, input) => barnabas(`${line} --bootstrap-server ${setting("BOOTSTRAP")}`, input);

/**
 * Runs what a page prints in a shell.
 * @type {(lines: string, input?: string) => string}
 */
export const paste = (lines, input) =>
  execFileSync("sh", ["-ec", `barnabas() { "$BARNABAS" "$@"; }\n${lines}`], {
    input,
    encoding: "utf8",
    maxBuffer: 64 << 20,
  });

/**
 * Checks that the page fits a narrow and a wide screen, and saves screenshots if asked to.
 * With `wholeRows`, its table must not scroll sideways either.
 * @param {string} name
 */
export const checkLayout = async (name, { wholeRows = false } = {}) => {
  const directory = process.env.BARNABAS_SCREENSHOTS;
  for (const [size, viewport] of Object.entries({ narrow: NARROW, wide: WIDE })) {
    await page.setViewportSize(viewport);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), viewport.width, `${name} overflows`);
    if (wholeRows) assert.equal(await page.locator(".scroll").evaluate((e) => e.scrollWidth - e.clientWidth), 0);
    if (!directory) continue;
    for (const colorScheme of /** @type {const} */ (["dark", "light"])) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `${directory}/${name}-${size}-${colorScheme}.png`, caret: "initial" });
    }
  }
};
