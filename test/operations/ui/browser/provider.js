// npm's oidc-provider on loopback, with the people and clients that sign-on.js expects. Any password works.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { Provider } from "oidc-provider";

/** @type {{ issuer: string, ui: string, secret: string, tokenSeconds: number, groups: Record<string, string[]> }} */
const { issuer, ui, secret, tokenSeconds, groups } = JSON.parse(process.env.SETTINGS ?? assert.fail("no SETTINGS"));
const { port, pathname } = new URL(issuer);

const provider = new Provider(issuer, {
  clients: ["barnabas", "other"].map((id) => ({
    client_id: id,
    client_secret: secret,
    redirect_uris: [ui],
    grant_types: ["authorization_code", "refresh_token"],
  })),
  claims: { openid: ["sub", "groups"], profile: ["preferred_username"], email: ["email"] },
  conformIdTokenClaims: false,
  features: { revocation: { enabled: true } },
  findAccount: (_, name) => ({
    accountId: name,
    claims: () => ({ sub: name, preferred_username: name, groups: groups[name] }),
  }),
  issueRefreshToken: () => true,
  rotateRefreshToken: true,
  pkce: { required: (_, client) => client.clientId === "barnabas" },
  routes: { jwks: "/protocol/openid-connect/certs" }, // as in the manual
  ttl: { IdToken: tokenSeconds },
  // Skips the page that asks for consent.
  loadExistingGrant: async ({ oidc }) => {
    const grant = new oidc.provider.Grant({ clientId: oidc.client?.clientId, accountId: oidc.session?.accountId });
    grant.addOIDCScope("openid profile email");
    await grant.save();
    return grant;
  },
});

const serve = provider.callback();
createServer((request, response) => {
  if (request.url === "/remove-alice-from-her-group") {
    groups.alice = [];
    response.end();
    return;
  }
  // The library finds its path prefix by comparing these two.
  Object.assign(request, { originalUrl: request.url, url: request.url?.slice(pathname.length) });
  void serve(request, response);
}).listen(Number(port), "127.0.0.1", () => console.log("the provider is listening"));
