import { generateKeyPairSync } from "node:crypto";
import { promisify } from "node:util";
import { betterAuth } from "better-auth";
import { memoryAdapter } from "@better-auth/memory-adapter";
import jwt from "jsonwebtoken";

const claims = { sub: "ada", iat: 1 };
const check = (token, key) => promisify(jwt.verify)(token, key).then(({ sub }) => sub, ({ message }) => message);
const pair = (type, options) => generateKeyPairSync(type, {
	...options, publicKeyEncoding: { type: "spki", format: "pem" }, privateKeyEncoding: { type: "pkcs8", format: "pem" },
});

export async function jsonwebtoken() {
	const token = await promisify(jwt.sign)(claims, "secret");
	return Promise.all([
		token, check(token, "secret"), check(token, "another"), check(jwt.sign(claims, "secret", { expiresIn: 1 }), "secret"),
		check(token, pair("ec", { namedCurve: "P-256" }).publicKey), // a public key must not serve as an HMAC secret
	]);
}

export function nodeAsymmetricTokens() {
	const [rsa, ec] = [pair("rsa", { modulusLength: 2048 }), pair("ec", { namedCurve: "P-256" })];
	return Promise.all([["RS256", rsa], ["PS384", rsa], ["ES256", ec]].map(([algorithm, keys]) =>
		check(jwt.sign(claims, keys.privateKey, { algorithm }), keys.publicKey)));
}

export async function betterAuthentication() {
	const origin = "https://example.com";
	const auth = betterAuth({
		baseURL: origin, secret: "Qm7vX2pLr9TzK4wNc8YhB3sDf6GjA1eU", emailAndPassword: { enabled: true },
		database: memoryAdapter({ user: [], session: [], account: [], verification: [] }),
		logger: { disabled: true }, rateLimit: { enabled: false }, telemetry: { enabled: false },
	});
	const call = (path, cookie, body) => auth.handler(new Request(`${origin}/api/auth/${path}`, {
		method: body ? "POST" : "GET", body: JSON.stringify(body), headers: { "content-type": "application/json", cookie, origin },
	}));
	const user = { name: "Ada", email: "ada@example.com", password: "correct horse" };
	const signedUp = await call("sign-up/email", "", user);
	const refused = await call("sign-in/email", "", { ...user, password: "incorrect horse" });
	const signedIn = await call("sign-in/email", "", user);
	const [cookie] = signedIn.headers.get("set-cookie").split(";");
	const session = await (await call("get-session", cookie)).json();
	await call("sign-out", cookie, {});
	return [signedUp.status, refused.status, signedIn.status, session.user.name, await (await call("get-session", cookie)).json()];
}
