// Runs an OpenID Connect provider and a single-page application that signs in with it.

import { generateKeyPairSync, randomUUID } from "node:crypto"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { createServer } from "node:http"
import Provider from "oidc-provider"

async function listen(t, handler) {
  const server = createServer(handler).listen(0, "127.0.0.1")
  await once(server, "listening")
  t.after(() => server.close().closeAllConnections())
  return server.address().port
}

function newSigningKey() {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" })
  return { ...privateKey.export({ format: "jwk" }), kid: randomUUID(), alg: "ES256" }
}

/**
 * Starts both servers until the end of the test t. The provider accepts any user name and password,
 * and issues access tokens for audience. rotateKey replaces its signing key and returns the new ID.
 */
export async function startProviderAndApp(t, audience) {
  let handler
  const issuer = `http://127.0.0.1:${await listen(t, (request, response) => handler(request, response))}`
  const page = readFileSync(new URL("oidc.html", import.meta.url), "utf8").replace("ISSUER", issuer)
  const app = `http://localhost:${await listen(t, (_, response) => response.setHeader("Content-Type", "text/html").end(page))}`
  const cookies = { keys: [randomUUID()], long: { sameSite: "lax" } }

  // All instances of Provider in a process share their sessions and refresh tokens.
  const rotateKey = () => {
    const key = newSigningKey()
    const provider = new Provider(issuer, {
      jwks: { keys: [key] },
      cookies,
      clients: [{
        client_id: "app",
        redirect_uris: [`${app}/`],
        grant_types: ["authorization_code", "refresh_token"],
        token_endpoint_auth_method: "none",
        id_token_signed_response_alg: "ES256",
      }],
      clientBasedCORS: (_, origin) => origin === app,
      issueRefreshToken: () => true,
      findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub }) }),
      ttl: { AccessToken: 3600, Grant: 3600, IdToken: 3600, Interaction: 3600, RefreshToken: 3600, Session: 3600 },
      features: {
        resourceIndicators: {
          defaultResource: () => audience,
          useGrantedResource: () => true,
          getResourceServerInfo: () => ({ audience, scope: "chat", accessTokenFormat: "jwt", jwt: { sign: { alg: "ES256" } } }),
        },
      },
    })
    provider.use(async (context, next) => {
      await next()
      if (context.type === "text/html") context.body = context.body.replace(/@import url\(.*?\);/, "") // a font on the internet
    })
    handler = provider.callback()
    return key.kid
  }
  rotateKey()
  return { issuer, app, rotateKey }
}
