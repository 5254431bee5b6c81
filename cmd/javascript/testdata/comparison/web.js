// The behavior of web APIs, and of fetch on each kind of binding.
import { outcome } from "./observe.js";

// serve answers the requests of the probes, in a Worker, a service and an object.
export async function serve(request) {
  const url = new URL(request.url);
  switch (url.pathname) {
    case "/redirect":
      return new Response(null, { status: Number(url.searchParams.get("status") ?? 302), headers: { Location: url.searchParams.get("to") ?? "/echo" } });
    case "/details":
      return Response.json([request.method, await request.text(), ...["Content-Type", "Authorization", "Cookie", "Proxy-Authorization"].map((name) => request.headers.get(name))]);
    case "/upgrade": {
      const [client, server] = Object.values(new WebSocketPair());
      server.accept();
      server.onmessage = ({ data }) => server.send(data);
      return new Response(null, { status: 101, webSocket: client });
    }
    case "/loop":
      return new Response(null, { status: 302, headers: { Location: "/loop" } });
    case "/headers":
      return new Response("text", { status: 418, headers: [["Set-Cookie", "a=1"], ["Set-Cookie", "b=2"], ["X-List", "1"], ["X-List", "2"]] });
    case "/status-text":
      return new Response("", { statusText: "Fine" });
    case "/empty":
      return new Response(null, { status: 204 });
    case "/cf":
      return Response.json(request.cf?.country ?? null);
    case "/host":
      return Response.json(request.headers.has("Host"));
    case "/mode":
      return new Response(request.redirect);
  }
  return Response.json([request.method, url.pathname + url.search, await request.text(), request.headers.get("X-Test")]);
}

const pathOf = (response) => response.url && new URL(response.url).pathname;
const summary = async (response) => [response.status, response.redirected, pathOf(response), await response.text()];
const post = { method: "POST", body: "body", headers: { "X-Test": "1" } };

const fetches = (send, origin, incoming) => ({
  "GET": () => send(`${origin}/echo?a=1`).then(summary),
  "URL object": () => send(new URL(`${origin}/echo`), post).then(summary),
  "relative URL": () => send("/echo").then(summary),
  "HEAD": () => send(`${origin}/echo`, { method: "HEAD" }).then(summary),
  "lower-case method": () => send(`${origin}/echo`, { method: "patch" }).then(summary),
  "302": () => send(`${origin}/redirect`).then(summary),
  "302 after POST": () => send(`${origin}/redirect`, post).then(summary),
  "307 after POST": () => send(`${origin}/redirect?status=307`, post).then(summary),
  "302 of a Request": () => send(new Request(`${origin}/redirect`)).then(summary),
  "302 of an incoming request": () => send(new Request(`${origin}/redirect`, incoming)).then(summary),
  "manual redirect": () => send(`${origin}/redirect`, { redirect: "manual" }).then(summary),
  "redirect loop": () => send(`${origin}/loop`).then(summary),
  "redirect mode of the receiver": () => send(`${origin}/mode`).then((response) => response.text()),
  "headers": () => send(`${origin}/headers`).then(({ status, headers }) => [status, headers.getSetCookie(), headers.get("X-List")]),
  "Host": () => send(`${origin}/host`).then((response) => response.json()),
  "Host of an incoming request": () => send(new Request(`${origin}/host`, incoming)).then((response) => response.json()),
  "immutable headers": () => send(`${origin}/echo`).then(({ headers }) => headers.set("a", "b")),
  "header beyond ASCII": () => send(`${origin}/echo`, { headers: { "X-Test": "é日本" } }).then(summary),
  "status text": () => send(`${origin}/status-text`).then(({ statusText }) => statusText),
  "default status text": () => send(`${origin}/echo`).then(({ statusText }) => statusText),
  "empty body": () => send(`${origin}/empty`).then(({ body }) => body),
  "cf of an incoming request": () => send(new Request(`${origin}/cf`, incoming)).then((response) => response.json()),
  "aborted": () => send(`${origin}/echo`, { signal: AbortSignal.abort() }),
});

const assetPaths = ["/", "/index.html", "/about", "/about.html", "/about/", "/docs", "/docs/index.html", "/app.js", "/style.css", "/a%20b.json", "/none"];

function assets(ASSETS) {
  const probes = {
    POST: () => ASSETS.fetch("http://inside/", post).then(({ status }) => status),
    "If-None-Match": async () => {
      const { headers } = await ASSETS.fetch("http://inside/");
      return (await ASSETS.fetch("http://inside/", { headers: { "If-None-Match": headers.get("ETag") } })).status;
    },
  };
  for (const path of assetPaths) {
    probes[path] = () => ASSETS.fetch(`http://inside${path}`).then(summary);
    probes[`${path}, manual`] = () => ASSETS.fetch(`http://inside${path}`, { redirect: "manual" })
      .then(({ status, headers }) => [status, ...["Location", "Content-Type", "Cache-Control"].map((name) => headers.get(name))]);
  }
  return probes;
}

async function order(...starts) {
  const seen = [];
  await Promise.all(starts.map((start, i) => new Promise((resolve) => start(() => resolve(seen.push(i))))));
  return seen;
}

const echo = (url) => new Promise((resolve) => {
  const socket = new WebSocket(url.replace("http", "ws"));
  socket.onopen = () => socket.send("echo");
  socket.onmessage = socket.onerror = ({ type, data }) => resolve([type, data, socket.close()]);
});

export default (request, env, { origin } = new URL(request.url)) => ({
  "fetch": fetches((...args) => fetch(...args), origin, request),
  "stub.fetch": fetches((...args) => env.ROOM.getByName("server").fetch(...args), "http://room", request),
  "service.fetch": fetches((...args) => env.SERVICE.fetch(...args), "http://service", request),
  "assets.fetch": assets(env.ASSETS),
  "incoming request": {
    "redirect": () => [request.redirect, request.clone().redirect, new Request(request).redirect],
    "immutable headers": () => request.headers.set("a", "b"),
    "headers of a copy": () => new Request(request).headers.set("a", "b"),
    "cf of a copy": () => typeof new Request(request).cf.country,
    "Host": () => request.headers.get("Host") === new URL(request.url).host,
    "body": () => request.body,
  },
  "web": {
    "default status text": () => [new Response("").statusText, new Response("", { status: 404 }).statusText, Response.redirect("http://a/").statusText],
    "status text of a copy": () => new Response("", new Response("", { statusText: "Fine" })).statusText,
    "empty body with 204": () => new Response("", { status: 204 }).status,
    "body with 204": () => new Response("a", { status: 204 }).status,
    "relative redirect": () => Response.redirect("/a"),
    "headers of a redirect": () => Response.redirect("http://a/").headers.set("a", "b"),
    "redirect mode error": () => new Request("http://a/", { redirect: "error" }).redirect,
    "credentials after a redirect to another host": () => fetch(`${origin}/redirect?to=${origin.replace("127.0.0.1", "localhost")}/details`, {
      headers: { "Authorization": "a", "Cookie": "c", "Proxy-Authorization": "p" },
    }).then((response) => response.json()),
    "new WebSocket": () => echo(`${origin}/upgrade`),
    "new WebSocket of a redirect": () => echo(`${origin}/redirect?to=/upgrade`),
    "upgrade after a redirect": () => fetch(`${origin}/redirect?to=/upgrade`, { headers: { Upgrade: "websocket" } })
      .then(({ status, webSocket }) => [status, webSocket?.accept(), webSocket?.close()]),
    "cache mode": () => new Request("http://a/", { cache: "no-store" }).cache,
    "content types": () => ["a", new URLSearchParams("a=1"), new Blob([], { type: "a/b" }), new Uint8Array(1)].map((body) => new Response(body).headers.get("Content-Type")),
    "invalid JSON": () => new Response("{").json(),
    "JSON of no body": () => new Response().json(),
    "body read twice": async () => {
      const response = new Response("a");
      return [await response.text(), await outcome(() => response.text()), await outcome(() => response.clone())];
    },
    "form of text": () => new Response("a").formData(),
    "form fields": () => new Response(new URLSearchParams("b=1&a=2&b=3")).formData().then((form) => [...form]),
    "order of headers": () => [...new Headers([["b", "1"], ["A", "2"], ["b", "3"]])],
    "header beyond Latin-1": () => new Headers({ a: "日本" }).get("a"),
    "header with a line break": () => new Headers({ a: "1\n2" }).get("a"),
    "getAll": () => new Headers([["Set-Cookie", "a"], ["Set-Cookie", "b"]]).getAll("Set-Cookie"),
    "JSON of classes": () => JSON.stringify([new Headers({ a: "1" }), new URL("http://a/"), new Response(), new URLSearchParams("a=1"), new Error("a")]),
    "spread of a request": () => ({ ...new Request("http://a/") }),
    "invalid URL": () => new URL("a"),
    "invalid base64": () => atob("*"),
    "clone of a function": () => structuredClone(() => {}),
    "clone of a class": () => structuredClone(new (class { a = 1; })()),
    "clone of a URL": () => structuredClone(new URL("http://a/")),
    "clone of headers": () => structuredClone(new Headers()),
    "clone of an error": () => structuredClone(Object.assign(new RangeError("a"), { code: 1 })).code,
    "marks": () => {
      performance.mark("a", { startTime: 2 });
      performance.mark("b", { startTime: 5, detail: 1 });
      return [performance.measure("c", "a", "b").duration, performance.getEntriesByType("mark").map(({ name }) => name), performance.getEntriesByName("b")[0].detail];
    },
    "timer ID": () => typeof setTimeout(() => {}),
    "order of tasks": () => order((f) => setTimeout(f, 2), (f) => setTimeout(f), (f) => queueMicrotask(f), (f) => Promise.resolve().then(f), (f) => f()),
    "timeout signal": () => new Promise((resolve) => { AbortSignal.timeout(1).onabort = ({ target }) => resolve(target.reason); }),
    "exception in a listener": () => {
      const target = new EventTarget();
      target.addEventListener("a", () => { throw new RangeError("a"); });
      return target.dispatchEvent(new Event("a"));
    },
    "eval": () => (0, eval)("1"),
    "new Function": () => new Function("return 1")(),
    "stack": () => new RangeError("a").stack.split("\n")[0],
    "import.meta.url": () => import.meta.url,
    "digest MD5": () => crypto.subtle.digest("MD5", new Uint8Array()),
    "unknown digest": () => crypto.subtle.digest("SHA-0", new Uint8Array()),
    "random floats": () => crypto.getRandomValues(new Float32Array(1)),
    "unbound randomUUID": () => typeof (0, crypto.randomUUID)(),
    "navigator": () => [navigator.userAgent, navigator.language],
    "cache": () => caches.default.put("http://a/", new Response("a", { headers: { "Cache-Control": "max-age=60" } })).then(() => caches.default.match("http://a/")),
    "process.env": () => [process.env.TEXT, process.env.TABLE],
    "getBuiltinModule": () => [process.getBuiltinModule("node:path").join("a", "b"), process.getBuiltinModule("process") === process, process.getBuiltinModule("none")],
    "compatibilityFlags": () => ["nodejs_compat", "delete_all_deletes_alarm", "none"].map((name) => Cloudflare.compatibilityFlags[name]),
    "change of a variable": () => ++env.TABLE.a,
  },
});
