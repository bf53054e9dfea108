// Single sign-on through HAProxy, after the steps of the manual. The provider is Keycloak, or that of provider.js.
import assert from "node:assert/strict";
import { once } from "node:events";
import { browser, checkLayout, follow, open, page, press, see, setting, step, text } from "./harness.js";

// The first page of a Keycloak that has just started can take over a minute on a busy machine.
page.setDefaultTimeout(180_000);

const SESSION = "barnabas.sign-on";
const UI = setting("UI");
const TOKEN_MS = 1000 * Number(setting("TOKEN_SECONDS"));
const provider = await (await fetch(`${setting("ISSUER")}/.well-known/openid-configuration`)).json();

/**
 * Waits until the Go test has done something, which it confirms with a line.
 * @param {string} action
 */
const haveTheTest = async (action) => {
  console.log(`please ${action}`);
  await once(process.stdin, "data");
};

const stored = async () => JSON.parse((await page.evaluate((key) => localStorage.getItem(key), SESSION)) ?? "null");

/** @type {(changes: object) => Promise<void>} */
const changeStored = (changes) =>
  page.evaluate(
    ({ key, fields }) =>
      navigator.locks.request(key, () =>
        localStorage.setItem(key, JSON.stringify({ ...JSON.parse(localStorage.getItem(key) ?? ""), ...fields })),
      ),
    { key: SESSION, fields: changes },
  );

/** Makes a renewal due, unless tokens are so short that the test can wait for it. */
const hastenRenewal = async () => {
  if (TOKEN_MS > 60_000) await changeStored({ due: 0 });
};

/** @type {(url: string, token: string, data?: object) => Promise<number>} */
const status = async (url, token, data) => {
  const request = { method: data ? "POST" : "GET", headers: { Authorization: `Bearer ${token}` }, data };
  return (await page.request.fetch(url, request)).status();
};

const userField = () => page.locator("input[name=username], input[name=login]");

/** @param {string} user */
const submitLogin = async (user) => {
  await userField().fill(user);
  await page.locator("input[name=password]").fill(`${user}-password`);
  await page.keyboard.press("Enter");
  await page.waitForURL((url) => url.href.startsWith(UI));
};

/** @param {string} user */
const signIn = async (user) => {
  await press("Use single sign-on");
  await submitLogin(user);
};

const signOutAtProvider = async () => {
  await press("Sign out at the provider");
  await page.waitForURL((url) => !url.href.startsWith(UI));
  await Promise.all([page.waitForEvent("load"), page.locator("#kc-logout, button[value=yes]").click()]);
  await open("topics");
};

/**
 * Returns the ID token that a client gets for the person who is signed in at the provider.
 * @param {string} client
 */
const idTokenFor = async (client) => {
  const verifier = "v".repeat(43);
  const challenge = Buffer.from(await crypto.subtle.digest("SHA-256", Buffer.from(verifier))).toString("base64url");
  const common = { client_id: client, redirect_uri: UI };
  const pkce = { code_challenge: challenge, code_challenge_method: "S256" };
  const login = new URLSearchParams({ ...common, ...pkce, response_type: "code", scope: "openid" });
  const returned = (await page.goto(`${provider.authorization_endpoint}?${login}`))?.url() ?? UI;

  const code = new URL(returned).searchParams.get("code") ?? assert.fail(`no code in ${returned}`);
  const response = await fetch(provider.token_endpoint, {
    method: "POST",
    headers: { Authorization: `Basic ${btoa(`${client}:${setting("SECRET")}`)}` },
    body: new URLSearchParams({ ...common, grant_type: "authorization_code", code, code_verifier: verifier }),
  });
  return (await response.json()).id_token ?? assert.fail(`no ID token for ${client}`);
};

/** @type {string[]} */
const urls = [];
/** @type {string[]} */
const renewals = [];
/** @type {object} */
let lastFinish = {};
page.context().on("request", (request) => {
  urls.push(request.url());
  if (request.url().endsWith("sign-on/finish")) lastFinish = request.postDataJSON();
});

page.context().on("response", (response) => {
  const sent = response.url().endsWith("sign-on/renew") && response.status() !== 503;
  if (sent) renewals.push(response.request().postData() ?? "");
});

await step("a login that is abandoned names the redirect URI, and a foreign state is rejected", async () => {
  await open("topics");
  await press("Use single sign-on");
  await userField().waitFor();
  await page.goBack();
  await see("form", `register the redirect URI ${UI}`);
  await checkLayout("sign-on");

  await press("Use single sign-on");
  await userField().waitFor();
  await page.goto(`${UI}?code=stolen&state=foreign`);
  await see("[role=alert]", "does not belong to a login");

  await page.goto(`${UI}?code=stolen&state=foreign`);
  await see("[role=alert]", "a login that has ended");
});

await step("a login can be completed after going back and forward", async () => {
  await open("topics");
  await press("Use single sign-on");
  await userField().waitFor();
  await page.goBack();
  await see("form", "was not completed");
  await page.goForward();
  await submitLogin("bob");
  await see("aside", "bob");
  assert.equal(page.url(), `${UI}#/topics`);
});

await step("another UI on the same host leaves the session alone", async () => {
  // This one has another client secret, so it rejects every session of the first.
  await page.route(`${UI}staging/**`, async (route) => {
    const url = route.request().url().replace("/staging/", "/");
    const headers = { ...route.request().headers(), authorization: "Bearer sealed-with-another-secret" };
    await route.fulfill({ response: await route.fetch({ url, headers }) });
  });
  await page.goto(`${UI}staging/`);
  await see("form", "Use single sign-on");
  await open("topics");
  await see("aside", "bob");
});

await step("bob may read orders and see the cluster", async () => {
  await see("tr", "orders");
  assert.doesNotMatch(await text(), /payments|no topic yet|Everybody who/);
  await follow("Schemas");
  await see("tr", "orders-value");
  assert.doesNotMatch(await text(), /payments/);

  const { token } = await stored();
  assert.equal(await status(`${UI}api/acls`, token), 200);
  assert.equal(await status(`${UI}api/create-topic`, token, { name: "payments.refunds" }), 403);
});

await step("an ID token for another client is rejected", async () => {
  const [own, foreign] = [await idTokenFor("barnabas"), await idTokenFor("other")];
  assert.equal(await status(`${setting("REGISTRY")}/subjects`, own), 200);
  assert.equal(await status(`${setting("REGISTRY")}/subjects`, foreign), 401);
  assert.equal(await status(`${UI}api/topics`, foreign), 401);
});

await step("a changed session is rejected", async () => {
  const { token } = await stored();
  const changed = token.slice(0, 40) + (token[40] === "A" ? "B" : "A") + token.slice(41);
  assert.equal(await status(`${UI}api/topics`, changed), 401);
  await changeStored({ token: changed, renewal: "" });
  await see("form", "Use single sign-on");
});

await step("a logout revokes the renewal, and a code works once", async () => {
  await press("Use single sign-on"); // the provider still knows bob
  await see("aside", "bob");
  const { renewal } = await stored();
  await press("Sign out");
  await signOutAtProvider();
  assert.equal(await status(`${UI}api/sign-on/renew`, "", { renewal }), 401);

  await signIn("alice");
  await see("aside", "alice");
  assert.equal(await status(`${UI}api/sign-on/finish`, "", lastFinish), 401);

  // Providers revoke what a replayed code gave.
  await press("Sign out");
  await press("Use single sign-on");
});

await step("alice has the topics and subjects of payments", async () => {
  await see("tr", "payments.cards");
  assert.doesNotMatch(await text(), /orders/);
  await follow("Schemas");
  await see("tr", "payments.cards-value");
  assert.doesNotMatch(await text(), /orders/);
  await open("topic?name=orders");
  await see("main", "grant one of your groups access");

  const { token } = await stored();
  assert.equal(await status(`${UI}api/acls`, token), 403);
  assert.equal(await status(`${UI}api/create-topic`, token, { name: "payments.refunds" }), 200);
});

await step("a live tail outlasts a node's restart and a renewal, beside another tab", async () => {
  await open("topic?name=payments.cards&live=1");
  await see("main", "Live");
  const [tab] = await Promise.all([page.waitForEvent("popup"), page.evaluate((url) => void window.open(url), UI)]);
  await tab.getByText("alice").waitFor();

  await haveTheTest("restart a node");
  const { token } = await stored();
  await hastenRenewal();
  await page.waitForFunction(({ key, old }) => !localStorage.getItem(key)?.includes(old), { key: SESSION, old: token });
  await haveTheTest("produce");
  await see("main", "after the restart");
  await tab.close();
});

await step("a session outlasts an outage of the provider", async () => {
  const outage = { status: 503, json: { message: "The provider cannot be used.", hint: "" } };
  await page.route("**/sign-on/renew", (route) => route.fulfill(outage));
  await changeStored({ due: 0, expires: 0 });
  await see("main", "The provider cannot be used.");
  await page.unroute("**/sign-on/renew");
  await page.getByText("The provider cannot be used.").first().waitFor({ state: "detached" });
  await see("main", "after the restart");
});

await step("a removal from the group ends the tail within the token's lifetime", async () => {
  await haveTheTest("remove alice from her group");
  const removed = Date.now();
  let lastRead = removed;
  page.on("response", (response) => {
    if (response.ok() && response.url().includes("api/records")) lastRead = response.request().timing().startTime;
  });
  await hastenRenewal();
  await see("main", "grant one of your groups access");
  assert.ok(lastRead - removed < TOKEN_MS, `the tail read records ${lastRead - removed} ms after the removal`);
  assert.doesNotMatch(await text(), /after the restart/);

  await page.reload();
  await see(".notice", "no topic yet");
  await checkLayout("no-rights");
});

await step("the notice ends with the first topic", async () => {
  await haveTheTest("give everybody a prefix");
  assert.equal(await status(`${UI}api/create-topic`, (await stored()).token, { name: "sandbox.first" }), 200);
  await page.getByText("no topic yet").waitFor({ state: "detached" });
  await press("Sign out");
  await signOutAtProvider();
});

if (setting("HAS_CAROL") === "true") {
  await step("a person with too many groups for the proxy is told so, and can sign out", async () => {
    await signIn("carol");
    await see(".notice", "in many groups");
    await press("Sign out");
    await see("form", "Use single sign-on", "Password");
    await signOutAtProvider();
  });
}

await step("a renewal whose response is lost is not repeated", async () => {
  await signIn("bob");
  await see("aside", "bob");

  let attempts = 0;
  await page.route("**/sign-on/renew", (route) => {
    attempts++;
    return route.abort();
  });
  await changeStored({ due: 0 });
  await page.waitForFunction((key) => localStorage.getItem(key)?.includes("failure"), SESSION);
  await changeStored({ token: "expired", due: 0, expires: 0 });
  await see("form", "Use single sign-on", "unreachable");
  assert.equal(attempts, 1);
});

await step("no renewal was sent twice, and no URL has a token", async () => {
  assert.ok(renewals.length >= 2, `${renewals.length} renewals`);
  assert.equal(new Set(renewals).size, renewals.length);
  for (const url of urls.filter((one) => one.startsWith(UI) || one.includes("client_id"))) {
    assert.doesNotMatch(url, new RegExp(`id_token|eyJhbGci|${setting("SECRET")}`));
  }
});

await browser.close();
