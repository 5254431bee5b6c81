// Lists durable calls and named alarms, and retries or discards them.

import { call, latestOnly } from "./api.js"
import { h, render } from "./dom.js"
import { bytes, count, dateTime } from "./format.js"
import { card, changeFailure, confirm, empty, failure, literal, needsRole, numeric, objectLink, objectQuery, pill, table } from "./widgets.js"

const tones = { pending: "neutral", scheduled: "neutral", failed: "warning", dead: "bad" }

const actions = [
  {
    label: "Retry", participle: "retried", roles: ["operate"], applies: (c) => c.state === "dead" || c.attempts > 0,
    effect: (c) => c.state !== "dead" ? "The next attempt starts now."
      : c.unknown ? "It runs again as a new call. It may already have had an effect, which would then be repeated." : "It runs again as a new call.",
  },
  {
    label: "Discard", participle: "discarded", roles: ["operate", "data"], applies: () => true,
    effect: () => "Neither its method nor its failure method will run. This cannot be undone.",
  },
]

/** Returns a card with the calls that an endpoint lists. */
function callList({ id, title, none, path, query, operator, signal }) {
  const results = h("div", {}, empty("Loading…"))
  const outcome = h("div", { role: "status" })
  const fetchCalls = latestOnly(signal, (error) => results.replaceChildren(failure(error)))

  const button = (c, { label, participle, roles, applies, effect }) => applies(c) && h("button", {
    disabled: !roles.every((role) => operator.roles.includes(role)),
    async onclick() {
      if (!(await confirm(`${label} this call?`, label, h("p.target", {}, literal(c.method)), h("p", {}, effect(c)))) || signal.aborted) return
      try {
        await call("POST", `/object/calls/${label.toLowerCase()}`, { query: { ...objectQuery(c.object), call: c.id } })
        render(outcome, h("p.notice.good", {}, `The call was ${participle}.`))
      } catch (error) {
        render(outcome, changeFailure(error, "call", participle))
      }
      load()
    },
  }, label)

  const row = (c) => [
    objectLink(c.object),
    c.receiver ? objectLink(c.receiver) : ["Alarm ", literal(c.alarm)],
    [literal(c.method), h("pre", { tabindex: 0 }, c.argument === null && c.argument_bytes > 4 ? bytes(c.argument_bytes) : JSON.stringify(c.argument))],
    [pill(tones[c.state], c.state), c.unknown && pill("warning", "outcome unknown")],
    dateTime(c.time),
    count(c.attempts),
    h("bdi.cell", {}, [c.code, c.message, c.error].filter(Boolean).join(": ")),
    h("div.actions", {}, actions.map((action) => button(c, action))),
  ]

  const load = () => fetchCalls(async (signal) => {
    const { calls } = await call("GET", path, { query: { ...query, limit: 100 }, signal })
    const columns = ["From", "To", "Method", "State", "Time", numeric("Attempts"), "Error", "Actions"]
    results.replaceChildren(calls.length === 0 ? empty(none) : table(title, columns, calls.map(row)))
    if (calls.length === 100) results.append(empty("These are the first 100."))
  })
  load()
  return card(id, title, h("button", { onclick: () => (render(outcome), load()), "aria-label": `Reload ${title.toLowerCase()}` }, "Reload"), outcome, results)
}

export const callsCard = (object, signal, operator) =>
  callList({ id: "calls", title: "Calls and named alarms", none: "The object has none.", path: "/object/calls", query: object, operator, signal })

export function callsPage({ operator, signal }) {
  if (!operator.roles.includes("data")) return { element: h("div.card", {}, needsRole("data", "Listing calls")) }
  const list = (state, title, none) => callList({ id: state, title, none, path: "/calls", query: { state }, operator, signal })
  return {
    element: h("div.stack", {},
      list("dead", "Dead letters", "No call awaits an operator."),
      list("failed", "Failed calls", "No call awaits its failure method."),
      list("pending", "Pending calls", "No call awaits delivery.")),
  }
}
