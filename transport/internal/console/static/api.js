// The client of the admin API. It is the only module that sends requests or sees the token.

const tokenKey = "holdfast.token"

/** A failed request. Without a response, status is 0 and the outcome is unknown. */
export class APIError extends Error {
  constructor(status, { code, message, id }) {
    super(message)
    Object.assign(this, { status, code, id })
  }
}

const noResponse = () => new APIError(0, { code: "no_response", message: "The node that serves this page did not respond." })

export const hasToken = () => sessionStorage.getItem(tokenKey) !== null

/** Returns the name and roles of the operator. A given token is kept if the node accepts it. */
export async function signIn(token) {
  const operator = await call("GET", "/whoami", { token })
  if (token) sessionStorage.setItem(tokenKey, token)
  return operator
}

/** Forgets the token, and reloads the page to discard all data that it has fetched. */
export function signOut() {
  sessionStorage.removeItem(tokenKey)
  location.reload()
}

async function send(method, path, { query, body, signal, token }) {
  const credential = token ?? sessionStorage.getItem(tokenKey)
  const response = await fetch(`api/v1${path}${query ? `?${new URLSearchParams(query)}` : ""}`, {
    method, body, signal, cache: "no-store", redirect: "error", headers: credential ? { Authorization: `Bearer ${credential}` } : {},
  })
  if (response.ok) return response
  if (response.status === 401 && !token && hasToken()) signOut() // the token was removed from the node
  const { error } = await response.json().catch(() => ({})) // a proxy may have responded
  throw new APIError(response.status, error ?? { code: "no_response", message: `The request failed with status ${response.status}.` })
}

/** Keeps the digits of integers that a double cannot hold, in browsers that support it. */
const exactNumbers = (_, value, context) =>
  typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER && JSON.rawJSON ? JSON.rawJSON(context.source) : value

/** Sends a request and returns its JSON response. It throws an APIError, and never retries. */
export async function call(method, path, { signal, timeout = 30_000, ...options } = {}) {
  try {
    const response = await send(method, path, { ...options, signal: AbortSignal.any([AbortSignal.timeout(timeout), signal].filter(Boolean)) })
    return JSON.parse(await response.text(), exactNumbers)
  } catch (error) {
    throw error instanceof APIError ? error : noResponse()
  }
}

/** Calls receive with each line of a response, decoded as JSON. It fails if the response stalls. */
export async function stream(path, signal, receive) {
  const stalled = new AbortController()
  const watch = () => setTimeout(() => stalled.abort(), 6000)
  let timer = watch()
  try {
    const response = await send("GET", path, { signal: AbortSignal.any([signal, stalled.signal]) })
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
    for (let rest = "", chunk; !(chunk = await reader.read()).done; ) {
      clearTimeout(timer)
      timer = watch()
      const lines = (rest + chunk.value).split("\n")
      rest = lines.pop()
      for (const line of lines) receive(JSON.parse(line))
    }
  } catch (error) {
    throw error instanceof APIError ? error : noResponse()
  } finally {
    clearTimeout(timer)
  }
}

/**
 * Calls step until signal aborts, but not while the tab is hidden. Calls never overlap. step returns
 * the number of milliseconds from its start to the next call, or nothing to stop.
 */
export async function repeat(signal, step) {
  for (;;) {
    while (document.hidden) await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }))
    if (signal.aborted) return
    const began = performance.now()
    const interval = await step()
    if (interval === undefined) return
    await new Promise((resolve) => setTimeout(resolve, began + interval - performance.now()))
  }
}

/**
 * Returns a function that starts a task and aborts the previous one, so that a slow response cannot
 * replace a newer one. The task gets a signal. onError is not called for a task that was aborted.
 */
export function latestOnly(parent, onError) {
  let current
  return async (task) => {
    current?.abort()
    current = new AbortController()
    const signal = AbortSignal.any([parent, current.signal])
    try {
      await task(signal)
    } catch (error) {
      if (!(error instanceof APIError)) throw error
      if (!signal.aborted) onError(error)
    }
  }
}
