// The overview page: nodes, shards, traffic, hot objects and events.

import { repeat } from "./api.js"
import { chart } from "./chart.js"
import { condition, Freshness, nodeState } from "./cluster.js"
import { h, render } from "./dom.js"
import { eventList } from "./events.js"
import { bytes, count, duration, latency, percent, plural, rate, unknown, words } from "./format.js"
import { card, empty, literal, numeric, objectLink, pill, table } from "./widgets.js"

/** Figures are averages of this many seconds. */
const averaged = 5

const figure = (label, value, detail, tone = "") => h(`div.card.figure.${tone}`, {}, h("dt", {}, label), h("dd.value", {}, value), h("dd.soft", {}, detail))

/** Old figures must not appear next to current ones. If everything is stale, the banner says so. */
const hasTraffic = (cluster) => cluster.stale || !cluster.historyFreshness.stale

const versions = ({ history }) => [...new Set(history.current.map(({ version }) => version))]

function backupFigure(cluster) {
  const title = "Restorable until"
  const reports = hasTraffic(cluster) ? cluster.history.current : []
  if (reports.length === 0) return figure(title, unknown, "")
  if (!reports.some(({ backup }) => backup.interval_seconds > 0)) return figure(title, "Off", "No backups are scheduled")
  const report = reports.find(({ backup }) => backup.checked)
  if (!report) return figure(title, "Unknown", "The owner of shard 0 has not read the backups", "warning")
  const { restorable_until: until, rpo_seconds: rpo, interval_seconds: interval, problem } = report.backup
  if (!until) return figure(title, "Nothing", "No backup can be restored", "bad")
  const age = Math.max(0, Date.parse(report.time) - Date.parse(until))
  return figure(title, `${duration(age)} ago`, rpo > 0 ? "Continuous backup" : `Backup every ${duration(interval * 1000)}`, problem ? "bad" : "")
}

/** Lists what the nodes report about their backups, clocks, settings and projects. */
function problemList(cluster) {
  const reports = hasTraffic(cluster) ? cluster.history.current : []
  return reports.flatMap(({ node, backup, problems }) =>
    [backup.problem, ...problems].filter(Boolean).map((problem) => h("li", {}, h("b", {}, node), `: ${problem}`)))
}

function figures(cluster) {
  const { overview: { nodes, shards }, history } = cluster
  const members = nodes.filter(({ state }) => state !== "left")
  const up = members.filter(({ responded }) => responded).length
  const owned = shards.filter(({ owner }) => owner).length
  const reduced = shards.filter(({ state }) => state === "reduced").length
  const zones = new Set(members.map(({ zone }) => zone).filter(Boolean)).size
  const traffic = history.traffic(history.last, hasTraffic(cluster) ? averaged : 0)
  const fraction = (part, whole) => [count(part), h("small", {}, ` / ${count(whole)}`)]
  return [
    figure("Nodes up", fraction(up, members.length), zones ? `In ${plural(zones, "zone")}` : "No zones", up < members.length ? "bad" : ""),
    figure("Shards with an owner", fraction(owned, shards.length),
      owned < shards.length ? `${count(shards.length - owned)} without a confirmed owner` : reduced ? `${count(reduced)} miss a replica` : "All available",
      owned < shards.length ? "bad" : ""),
    figure("Requests per second", rate(traffic.requests), `${rate(traffic.errors)} errors · ${rate(traffic.messages)} messages`),
    figure("Latency, p99", latency(traffic.p99), `Median ${latency(traffic.p50)}`),
    backupFigure(cluster),
  ]
}

const bar = (share) => h("svg.bar", { "aria-hidden": "true" }, h("rect", { height: "100%", rx: 2, width: percent(Math.min(1, share)) }))

/** Shows how much of a resource is used. limit is 0 if there is none. */
const usage = (used, limit, format) =>
  [format(used), limit > 0 && [h("span.soft", {}, ` / ${format(limit)}`), bar(used / limit)]]

/** Returns the cells that show what a node uses. */
function resourceCells(history, { node, objects, resources }) {
  const { sockets, processors, memory_bytes: memory, memory_limit_bytes: limit, disk_free_bytes: free, disk_size_bytes: size } = resources
  const [traffic, cpu] = [history.traffic(history.last, averaged, node), history.cpu(node)]
  return [
    count(objects),
    rate(traffic.requests),
    count(sockets),
    cpu === null ? unknown : [cpu.toFixed(2), h("span.soft", {}, ` / ${processors}`), bar(cpu / processors)],
    usage(memory, limit, bytes),
    size > 0 ? usage(size - free, size, bytes) : unknown,
    latency(traffic.tickP99),
  ]
}

/** Explains each busy node that no handover can relieve. */
function busyNodes({ overview }) {
  return overview.busy.map(({ node, ratio, object }) => h("p.notice", {},
    h("b", {}, node), ` has ${ratio.toFixed(1)} times the mean load, and no handover can help: `,
    object ? ["the object ", literal(object), " causes most of it."] : "its busy shards are too few, or their replicas are on busy nodes."))
}

function nodeTable(cluster) {
  const { overview, history } = cluster
  const resources = ["In memory", "Req/s", "Sockets", "CPU", "Memory", "Disk", "Tick delay, p99"].map(numeric)
  const columns = ["Node", "Zone", "State", numeric("Shards"), ...resources]
  return table("All nodes", columns, overview.nodes.toSorted((a, b) => a.zone.localeCompare(b.zone)).map((node) => {
    const report = node.responded && hasTraffic(cluster) && !history.unreachable.includes(node.name) && history.reports.get(node.name)
    const [tone, label] = nodeState(node)
    const uptime = report && `up ${duration(Date.parse(report.time) - Date.parse(report.started))}`
    const notes = [report && versions(cluster).length > 1 && report.version, uptime, node.leads_control && "control leader"].filter(Boolean).join(" · ")
    return [
      [h(`b.${cluster.color(node.name)}`, {}, h("i.swatch"), node.name), h("small.note", { title: notes }, notes || node.address)],
      node.zone || unknown,
      cluster.stale ? pill("neutral", `Was ${label.toLowerCase()}`) : pill(tone, label),
      count(node.owned),
      ...(report ? resourceCells(history, report) : resources.map(() => unknown)),
    ]
  }))
}

/** Radio buttons make the map one tab stop, with the arrow keys moving between shards. */
function shardMap(cluster) {
  return cluster.overview.shards.map(({ shard, owner, state }) => {
    const description = `Shard ${shard}, ${owner ? `owned by ${owner}` : "no owner"}: ${condition(state)[1]}`
    return h(`label.shard.${cluster.color(owner)}.${condition(state)[0]}`, { title: description },
      h("input", { type: "radio", name: "shard", value: shard, "aria-label": description }),
      h("b", {}, shard), h("small", {}, owner || "none"))
  })
}

function shardDetails(cluster, shard) {
  if (!shard) return h("p.soft", {}, "Colored by owner. Select a shard to see its replicas.")
  const trouble = ({ stopped, stalled, applied, healthy, lag }) =>
    stopped ? `stopped: ${stopped}` : stalled ? "stalled" : applied === null || healthy === false ? "unreachable" : lag ? `${count(lag)} behind` : null
  return [
    h("p", {}, h("b", {}, `Shard ${shard.shard}`), ` · ${condition(shard.state)[1]}`, shard.owner ? ` · term ${shard.term}` : null,
      shard.step && ` · ${words(shard.step.step)} ${shard.step.node}`),
    h("ul", {}, shard.replicas.map((replica) => h(`li.${cluster.color(replica.node)}`, {}, h("i.swatch"), replica.node, " ",
      h("span.soft", {}, [replica.node === shard.owner ? "owner" : words(replica.role), trouble(replica)].filter(Boolean).join(", "))))),
  ]
}

function hotObjects(cluster, top) {
  if (!top) return empty("No data yet.")
  if (top.objects.length === 0) return empty("No object has handled an event recently.")
  return table("Busiest objects", ["Object", "Class", "Node", numeric("Queued"), numeric("Events/s")], top.objects.map((object) => [
    objectLink(object),
    object.class,
    h(`span.${cluster.color(object.node)}`, {}, h("i.swatch"), object.node),
    count(object.queued),
    [rate(object.events_per_second), bar(object.events_per_second / (top.objects[0].events_per_second || 1))],
  ]))
}

/** Says why a card's data is incomplete, or returns false. */
function caveat(stale, unreachable = []) {
  if (stale) return pill("neutral", "Stale")
  return unreachable.length > 0 && `Without ${unreachable.length > 2 ? plural(unreachable.length, "node") : unreachable.join(" and ")}`
}

export function overviewPage({ cluster, signal }) {
  const topFreshness = new Freshness(6000)
  let top = null

  const parts = Object.fromEntries(["nodes", "details", "hot", "events"].map((name) => [name, h(`div.${name}-body`)]))
  const notes = Object.fromEntries(["nodes", "rate", "latency", "ticks", "hot", "events"].map((name) => [name, h("span.soft")]))
  const summary = h("dl.figures")
  const problems = h("ul.problems", { "aria-label": "Problems", hidden: true })
  const map = h("div.shards", { role: "radiogroup", "aria-label": "Shards by owner", onchange: draw })
  const range = h("select", { "aria-label": "Time range of the charts", onchange: draw },
    h("option", { value: 60 }, "1 minute"), h("option", { value: 300 }, "5 minutes"))
  const rates = chart({
    label: "Requests, errors and socket messages per second", format: rate, minimum: 2,
    series: [
      { field: "requests", label: "Requests", color: "primary", filled: true },
      { field: "messages", label: "Socket messages", color: "secondary", sparse: true },
      { field: "errors", label: "Errors", color: "alarm", sparse: true },
    ],
  })
  const latencies = chart({
    label: "Median and 99th percentile of the request latency", format: latency, minimum: 0.001,
    series: [{ field: "p50", label: "Median", color: "primary", filled: true }, { field: "p99", label: "p99", color: "secondary" }],
  })
  const ticks = chart({
    label: "Median and 99th percentile of the delay of ticks and timers", format: latency, minimum: 0.001,
    series: [{ field: "tickP50", label: "Median", color: "primary", filled: true }, { field: "tickP99", label: "p99", color: "secondary" }],
  })

  function draw() {
    const { overview, history, historyFreshness } = cluster
    if (!overview) return
    const events = history.events()
    render(summary, figures(cluster))
    const items = problemList(cluster)
    render(problems, items)
    problems.hidden = items.length === 0
    render(parts.nodes, nodeTable(cluster), busyNodes(cluster))
    render(notes.nodes, caveat(cluster.stale) || `As seen by ${overview.seen_by}`, versions(cluster).length === 1 && ` · version ${versions(cluster)}`)
    map.classList.toggle("dense", overview.shards.length > 32)
    render(map, shardMap(cluster))
    render(parts.details, shardDetails(cluster, overview.shards[map.querySelector(":checked")?.value]))
    render(parts.hot, hotObjects(cluster, top))
    render(notes.hot, caveat(cluster.stale || topFreshness.stale, top?.unreachable ?? []))
    render(parts.events, eventList(cluster, events))
    for (const note of [notes.rate, notes.latency, notes.ticks, notes.events]) render(note, caveat(cluster.stale || historyFreshness.stale, history.unreachable))
    if (!history.last) return
    const seconds = Array.from({ length: Number(range.value) }, (_, i) => history.last - range.value + 1 + i)
    const points = seconds.map((second) => ({ second, ...history.traffic(second, 1) }))
    const marks = new Set(events.filter(({ kind }) => kind === "ownership_acquired").map(({ time }) => Math.floor(time / 1000)))
    for (const { update } of [rates, latencies, ticks]) update(points, [...marks])
  }

  cluster.addEventListener("change", draw, { signal })
  repeat(signal, async () => {
    top = (await topFreshness.get("/top", { query: { limit: 6 }, signal })) ?? top
    draw()
    return 3000
  })
  draw()

  return {
    element: h("div.overview", {},
      summary,
      problems,
      card("nodes", "Nodes", notes.nodes, parts.nodes),
      card("rate", "Traffic per second", [notes.rate, range], rates.element),
      card("shards", "Shards", null, map, parts.details),
      card("latency", "Request latency", notes.latency, latencies.element),
      card("events", "Events", notes.events, parts.events),
      card("ticks", "Tick delay", notes.ticks, ticks.element),
      card("hot", "Hot objects", notes.hot, parts.hot)),
  }
}
