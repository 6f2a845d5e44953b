// Runs oidc-provider with one client. The arguments are the issuer, the client id and the client secret.
//
// Every login name works. `ada+sales+staff` is the person `ada` in the groups `sales` and `staff`. The names in `faults`
// get an ID token that is wrong in one way. `POST /redirects?uri=…` registers a redirect URI for the client.

import { decodeJwt, exportJWK, exportSPKI, generateKeyPair, SignJWT, UnsecuredJWT } from "jose";
import Provider from "oidc-provider";

const [ISSUER, CLIENT_ID, CLIENT_SECRET] = process.argv.slice(2);
const own = await generateKeyPair("RS256", { extractable: true });
const foreign = await generateKeyPair("RS256");
const groups = new Map();
const redirects = new Set();

const provider = new Provider(ISSUER, {
  clients: [{ client_id: CLIENT_ID, client_secret: CLIENT_SECRET, redirect_uris: ["https://unused.example"] }],
  jwks: { keys: [{ ...(await exportJWK(own.privateKey)), kid: "1" }] },
  // By default, these claims come from the UserInfo endpoint rather than the ID token.
  claims: { email: ["email"], profile: ["name", "groups"] },
  pkce: { required: () => true },
  features: { devInteractions: { enabled: false } },
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({ sub, name: sub.toUpperCase(), email: `${sub}@example.com`, groups: groups.get(sub) }),
  }),
});
provider.Client.prototype.redirectUriAllowed = (uri) => redirects.has(uri);

const sign = (claims, key = own.privateKey, alg = "RS256") =>
  new SignJWT(claims).setProtectedHeader({ alg, kid: "1" }).sign(key);
const bytes = (text) => new TextEncoder().encode(text);
const faults = {
  // The control case: this token is only re-signed, which shows that the others fail because of their faults.
  "no-fault": (claims) => sign(claims),
  "wrong-issuer": (claims) => sign({ ...claims, iss: `${ISSUER}/other` }),
  "wrong-audience": (claims) => sign({ ...claims, aud: "another-client" }),
  "wrong-nonce": (claims) => sign({ ...claims, nonce: "of-another-sign-in" }),
  "no-nonce": (claims) => sign({ ...claims, nonce: undefined }),
  expired: (claims) => sign({ ...claims, iat: claims.iat - 7200, exp: claims.iat - 3600 }),
  unsigned: (claims) => new UnsecuredJWT(claims).encode(),
  "mac-with-public-key": async (claims) => sign(claims, bytes(await exportSPKI(own.publicKey)), "HS256"),
  "mac-with-client-secret": (claims) => sign(claims, bytes(CLIENT_SECRET), "HS256"),
  "wrong-signature": (claims) => sign(claims, foreign.privateKey),
};

// oidc-provider's built-in pages load a font from the internet.
async function logIn(context) {
  const { params } = await provider.interactionDetails(context.req, context.res);
  if (!context.query.login) {
    context.body = "<!doctype html><form><label>Login <input name=login></label><button>Log in</button></form>";
    return;
  }
  const [accountId, ...memberships] = context.query.login.split("+");
  groups.set(accountId, memberships);
  const grant = new provider.Grant({ accountId, clientId: CLIENT_ID });
  grant.addOIDCScope(params.scope);
  const result = { login: { accountId }, consent: { grantId: await grant.save() } };
  context.redirect(await provider.interactionResult(context.req, context.res, result));
}

provider.use(async (context, next) => {
  if (context.path.startsWith("/interaction/")) return logIn(context);
  if (context.path === "/redirects") {
    redirects.add(context.query.uri);
    context.status = 204;
    return;
  }
  await next();
  const claims = context.body?.id_token && decodeJwt(context.body.id_token);
  if (faults[claims?.sub]) context.body.id_token = await faults[claims.sub](claims);
});
provider.listen(Number(new URL(ISSUER).port), "127.0.0.1");
