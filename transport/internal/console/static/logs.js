// The logs page: the recent and the live log of all nodes.

import { repeat, stream } from "./api.js"
import { h, render } from "./dom.js"
import { plural, time } from "./format.js"
import { failure, needsRole, pill } from "./widgets.js"

const keptLines = 2000

const severity = (level) => ["INFO", "WARN", "ERROR"].findIndex((name) => level.startsWith(name))

export function logsPage({ cluster, operator, signal }) {
  if (!operator.roles.includes("data")) return { element: h("div.card", {}, needsRole("data", "Reading logs")) }

  const lines = [] // in the order of arrival
  const positions = new Map() // by node: the run and the number of the newest entry
  let paused = false

  const text = h("input", { type: "search", placeholder: "Filter", "aria-label": "Filter", spellcheck: "false", oninput: redraw })
  const level = h("select", { "aria-label": "Level", onchange: redraw },
    ["All levels", "Warnings and errors", "Errors"].map((label, value) => h("option", { value }, label)))
  const node = h("select", { "aria-label": "Node", onchange: redraw }, h("option", { value: "" }, "All nodes"))
  const pause = h("button", { onclick: togglePause }, "Pause")
  const state = h("span", { id: "log-state", role: "status" })
  const problem = h("div")
  const output = h("div.log", { role: "log", "aria-live": "off", "aria-label": "Log entries", tabindex: 0 })

  const matches = (line) =>
    line.severity >= level.value && (!node.value || line.node === node.value) && line.text.includes(text.value.toLowerCase())

  function toLine(name, entry) {
    const rank = severity(entry.level)
    const element = h(`p.${["", "warning", "bad"][rank]}`, {},
      h("time", {}, `${time(entry.time)}.${`${new Date(entry.time).getMilliseconds()}`.padStart(3, "0")}`),
      h(`span.${cluster.color(name)}`, {}, h("i.swatch"), name),
      h("span.level", {}, entry.level),
      h("span.entry", {}, h("b", {}, entry.message), entry.attributes.map(({ key, value }) => [" ", h("span.soft", {}, `${key}=`), h("bdi", {}, value)]),
        entry.truncated && h("span.soft", {}, " … (truncated)")))
    return { node: name, time: Date.parse(entry.time), severity: rank, text: element.lastChild.textContent.toLowerCase(), element }
  }

  /** Returns the lines for the entries that are new. Each stream begins with entries that were already sent. */
  function newLines({ node: name, started, entries }) {
    if (![...node.options].some(({ value }) => value === name)) node.append(h("option", { value: name }, name))
    const seen = positions.get(name)?.started === started ? positions.get(name).number : 0
    const fresh = entries.filter(({ number }) => number > seen)
    if (fresh.length === 0) return []
    positions.set(name, { started, number: fresh.at(-1).number })
    const skipped = seen > 0 ? fresh[0].number - seen - 1 : 0
    const message = `${plural(skipped, "line")} skipped; they are in the node's own log`
    return [...(skipped > 0 ? [{ time: fresh[0].time, level: "WARN", message, attributes: [] }] : []), ...fresh].map((entry) => toLine(name, entry))
  }

  function receive({ nodes, unreachable }) {
    const added = nodes.flatMap(newLines).sort((a, b) => a.time - b.time)
    const following = output.scrollHeight - output.scrollTop - output.clientHeight < 40
    lines.push(...added)
    lines.splice(0, lines.length - keptLines)
    render(problem)
    render(state, paused ? pill("neutral", "Paused") : unreachable.length > 0 ? pill("warning", `Live, without ${unreachable.join(", ")}`) : pill("good", "Live"))
    if (paused) return
    output.append(...added.filter(matches).map(({ element }) => element))
    while (output.childElementCount > keptLines) output.firstChild.remove()
    if (following) output.scrollTop = output.scrollHeight
  }

  function redraw() {
    output.replaceChildren(...lines.filter(matches).map(({ element }) => element))
    output.scrollTop = output.scrollHeight
  }

  function togglePause() {
    paused = !paused
    render(pause, paused ? "Resume" : "Pause")
    if (!paused) redraw()
  }

  repeat(signal, async () => {
    try {
      await stream("/logs", signal, receive)
      return 1000
    } catch (error) {
      render(state, pill("bad", "Disconnected"))
      render(problem, failure(error))
      return error.status === 403 ? undefined : 3000 // each attempt is audited
    }
  })
  return { element: h("div.card.logs", {}, h("div.toolbar", {}, text, level, node, state, pause), problem, output) }
}
