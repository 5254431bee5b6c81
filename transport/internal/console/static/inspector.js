// Shows one object: its metadata, keys, tables, channels and recent errors.

import { call, latestOnly } from "./api.js"
import { callsCard } from "./calls.js"
import { h, render } from "./dom.js"
import { bytes, count, dateTime, plural, time } from "./format.js"
import { invokeCard } from "./invoke.js"
import { card, changeFailure, code, confirm, empty, failure, literal, needsRole, numeric, objectName, pill, table } from "./widgets.js"

/** Returns an element and a function that fills it with the result of a task, or with its error. */
function region(signal, attributes) {
  const element = h("div", attributes, empty("Loading…"))
  const run = latestOnly(signal, (error) => element.replaceChildren(failure(error)))
  return [element, (task) => run(async (signal) => element.replaceChildren(...[await task(signal)].flat()))]
}

function facts(info) {
  const fact = (label, ...value) => h("div", {}, h("dt", {}, label), h("dd", {}, value))
  return h("dl.facts", {},
    fact("State", info.damaged ? pill("bad", "Damaged") : info.quarantined_until ? pill("bad", `Quarantined until ${time(info.quarantined_until)}`)
      : info.active ? pill("good", "In memory") : pill("neutral", "On disk")),
    fact("Owner", `${info.owner}, shard ${info.shard}`),
    fact("Keys", `${count(info.keys)} · ${bytes(info.key_bytes)}`),
    fact("Database", info.sql_bytes ? bytes(info.sql_bytes) : "None"),
    fact("Sockets", count(info.sockets)),
    fact("Alarm", info.alarm ? dateTime(info.alarm.due) : "None", info.alarm?.retries > 0 && `, retry ${info.alarm.retries}`),
    fact("ID", h("code", {}, info.id)))
}

function keysCard(object, signal) {
  const [results, load] = region(signal)
  const prefix = h("input", { type: "search", placeholder: "Key starts with", "aria-label": "Key starts with", spellcheck: "false" })

  function value(entry) {
    if (!entry.omitted) return code(JSON.stringify(entry.value, null, 2))
    const [cell, fill] = region(signal)
    const fetchValue = async (signal) => value({ ...await call("GET", "/object/value", { query: { ...object, key: entry.key }, signal }), omitted: false })
    cell.replaceChildren(h("button", { onclick: () => fill(fetchValue) }, "Show value"))
    return cell
  }

  const show = (cursors) => load(async (signal) => {
    const { keys, next } = await call("GET", "/object/keys", { query: { ...object, prefix: prefix.value, limit: 50, cursor: cursors.at(-1) }, signal })
    const turn = (cursors) => show(cursors).then(() => results.querySelector(".scroll")?.focus())
    const rows = keys.map((entry) => [literal(entry.key), value(entry), entry.encoding, bytes(entry.bytes)])
    return [
      keys.length === 0 ? empty("No keys found.") : table("Keys and values", ["Key", "Value", "Encoding", numeric("Size")], rows),
      h("div.actions", {},
        cursors.length > 1 && h("button", { onclick: () => turn(cursors.slice(0, -1)) }, "Previous"),
        next ? h("button", { onclick: () => turn([...cursors, next]) }, "Next") : null),
    ]
  })
  show([""])
  return card("keys", "Keys", h("form", { onsubmit: (event) => (event.preventDefault(), show([""])) }, prefix), results)
}

function sqlCell(value) {
  if (value === null) return h("i.soft", {}, "NULL")
  const text = typeof value === "string" ? value : value.hex !== undefined ? `x'${value.hex}'` : JSON.stringify(value)
  return h("bdi.cell", {}, text.length > 2000 ? `${text.slice(0, 2000)}…` : text)
}

function sqlCard(object, signal) {
  const [tables, loadTables] = region(signal, { class: "tables" })
  const [results, loadResults] = region(signal, { id: "rows" })
  const statement = h("textarea", { rows: 3, "aria-label": "SQL statement", placeholder: "SELECT …", spellcheck: "false" })
  const run = () => loadResults(async (signal) => {
    results.replaceChildren(empty("Running…"))
    const { columns, rows, truncated } = await call("POST", "/object/sql/query", { query: { ...object, limit: 200 }, body: statement.value, signal })
    return [
      h("p.soft", { role: "status" }, truncated ? `The first ${plural(rows.length, "row")}` : plural(rows.length, "row")),
      table("Result", columns, rows.map((row) => row.map(sqlCell))),
    ]
  })
  statement.onkeydown = (event) => void (event.key === "Enter" && (event.ctrlKey || event.metaKey) && run())
  results.replaceChildren()
  loadTables(async (signal) => {
    const all = (await call("POST", "/object/sql/tables", { query: object, signal })).tables
    return all.filter((t) => !t.private && ["table", "view"].includes(t.type)).map(({ name, rows }) => {
      const onclick = () => {
        statement.value = `SELECT * FROM "${name.replaceAll('"', '""')}" LIMIT 100`
        run()
      }
      return h("button", { onclick }, literal(name), typeof rows === "number" && h("span.soft", {}, ` ${count(rows)}`))
    })
  })
  return card("sql", "SQL", h("span.soft", {}, "Read-only"), tables, statement,
    h("div.actions", {}, h("span.soft", {}, "Ctrl+Enter"), h("button.primary", { onclick: run }, "Run")), results)
}

function channelsCard(object, signal) {
  const [results, load] = region(signal)
  load(async (signal) => {
    const { channels, next } = await call("GET", "/object/channels", { query: { ...object, limit: 100 }, signal })
    if (channels.length === 0) return empty("The object has none.")
    const columns = ["Channel", ...["Offset", "History", "State", "Expelled", "Nodes", "Subscribers"].map((label) => numeric(label))]
    const rows = channels.map((c) => [
      literal(c.name), count(c.offset), `${count(c.history)} · ${bytes(c.history_bytes)}`, bytes(c.state_bytes),
      count(c.expelled), count(c.nodes), count(c.subscribers),
    ])
    return [table("Channels", columns, rows), ...next ? [empty("These are the first 100.")] : []]
  })
  return card("channels", "Channels", null, results)
}

function errorsCard(object, signal) {
  const [results, load] = region(signal)
  load(async (signal) => {
    const { errors } = await call("GET", "/object/errors", { query: object, signal })
    if (errors.length === 0) return empty("The owner knows of no recent errors.")
    return table("Errors", ["Time", "Event", "Error"], errors.map((e) => [dateTime(e.time), e.event, code(e.error)]))
  })
  return card("errors", "Recent errors", null, results)
}

/** object holds the query parameters that identify the object. onDelete is called after its deletion. */
export function inspector({ object, operator, onDelete, signal }) {
  const can = (...roles) => roles.every((role) => operator.roles.includes(role))
  const [summary, loadSummary] = region(signal)
  const outcome = h("div", { id: "outcome", role: "status" })
  const loaded = h("span.soft")
  const contents = h("div.stack")
  const invoke = can("data") && invokeCard({ object, operator, signal, onCall: () => refresh() })
  let reading = new AbortController()

  function clear() {
    reading.abort()
    reading = new AbortController()
    contents.replaceChildren()
    render(loaded)
  }

  const refresh = () => loadSummary(async (summarySignal) => {
    clear()
    summary.replaceChildren(empty("Loading…"))
    const info = await call("GET", "/object", { query: object, signal: summarySignal })
    const parts = AbortSignal.any([signal, reading.signal])
    render(loaded, `Read at ${time(Date.now())}`)
    if (can("data")) contents.append(...[info.sql_bytes > 0 && sqlCard, keysCard, channelsCard, callsCard, errorsCard].filter(Boolean).map((part) => part(object, parts, operator)))
    else contents.append(h("div.card", {}, needsRole("data", "Reading data and calling methods")))
    return facts(info)
  })

  /** Confirms and sends a change. It is not aborted with the page, so that the request runs to its end. */
  const action = ({ label, participle, roles, method, path, effect, then }) => h(`button.${method === "DELETE" ? "danger" : ""}`, {
    disabled: !can(...roles),
    title: !can(...roles) && `Needs a token with the role ${roles.join(" and ")}`,
    async onclick() {
      const target = h("p.target", {}, h("span.soft", {}, object.class), objectName(object))
      if (!(await confirm(`${label} this object?`, label, target, h("p", {}, effect))) || signal.aborted) return
      render(outcome, h("p.notice", {}, "Waiting for the owner…"))
      try {
        await call(method, path, { query: object })
      } catch (error) {
        return render(outcome, changeFailure(error, "object", participle))
      }
      render(outcome, h("p.notice.good", {}, `The object was ${participle}.`))
      then()
    },
  }, label)

  const buttons = [
    h("button", { onclick: () => (render(outcome), refresh()) }, "Refresh"),
    action({
      label: "Evict", participle: "evicted", roles: ["operate"], method: "POST", path: "/object/evict", then: refresh,
      effect: "The object is removed from memory. Its data stays, and the next event activates it again.",
    }),
    action({
      label: "Delete", participle: "deleted", roles: ["operate", "data"], method: "DELETE", path: "/object",
      effect: "Its keys, database and alarms are erased, and its sockets are closed. This cannot be undone. Backups keep the data until they expire.",
      then() {
        clear()
        if (invoke) invoke.remove() // a call would create the object again
        loadSummary(() => [])
        onDelete()
      },
    }),
  ]
  refresh()
  return h("div.stack", {},
    h("section.card", { id: "object", "aria-label": "Object" },
      h("div.card-head", {}, h("h2.target", {}, h("span.soft", {}, object.class), objectName(object)), loaded, buttons), outcome, summary),
    invoke, contents)
}
