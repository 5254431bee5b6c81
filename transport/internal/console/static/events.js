// The list of elections, moves and node failures.

import { h } from "./dom.js"
import { shards, time, words } from "./format.js"
import { empty } from "./widgets.js"

/** Events that are at most this many milliseconds apart can belong together. */
const nearby = 3000
const shownGroups = 100

const steps = new Map([
  ["add_nonvoter", "A replica was added"], ["promote", "A replica became a voter"],
  ["demote", "A voter was demoted"], ["remove", "A replica was removed"],
])

const isHandover = (event, kind) => event.kind === kind && event.detail === "handed_over"

/**
 * Joins both ends of each handover into a move, and then groups similar events, newest first. The first
 * end is missing if its node stopped before the console asked it.
 */
function group(events) {
  const handovers = Map.groupBy(events.filter((event) => isHandover(event, "ownership_ended")), ({ shard }) => shard)
  const joined = new Set()
  const moves = events.map((event) => {
    const source = isHandover(event, "ownership_acquired") &&
      handovers.get(event.shard)?.findLast(({ node, time }) => node !== event.node && Math.abs(event.time - time) < nearby)
    if (!source || joined.has(source)) return event
    joined.add(source)
    return { ...event, kind: "move", detail: source.node }
  })
  const groups = []
  const open = new Map()
  // A transfer step is already listed as a move, and a split by the end of its epoch.
  const listed = (event) => event.detail === "transfer" || (event.detail === "split" && event.kind !== "ownership_ended")
  for (const event of moves.filter((event) => !joined.has(event) && !listed(event))) {
    const key = `${event.kind} ${event.node} ${event.detail}`
    if (event.kind === "node_state" || !(event.time - open.get(key)?.time < nearby)) {
      groups.push({ ...event, shards: [] })
      open.set(key, groups.at(-1))
    }
    open.get(key).shards.push(event.shard)
  }
  return groups.reverse()
}

/** Returns the tone, the label and the sentence for a group. */
function describe(group, name) {
  const [node, which] = [name(group.node), shards(group.shards)]
  if (group.detail === "split") return ["neutral", "Split", [node, ` split ${which}`]]
  switch (group.kind) {
    case "node_state":
      return [group.tone, "Node", [node, ` ${group.detail.match(/^(Disk|Data)/) ? "reports" : "is"} ${group.detail.toLowerCase()}`]]
    case "ownership_acquired":
      if (group.detail === "elected") return ["info", "Election", [node, ` took over ${which}`]]
      return group.detail === "handed_over" ? ["neutral", "Move", [node, ` was handed ${which}`]] : ["neutral", "Owner", [node, ` kept ${which}`]]
    case "move":
      return ["neutral", "Move", [name(group.detail), ` handed ${which} to `, node]]
    case "ownership_ended":
      return [group.detail === "handed_over" ? "neutral" : "warning", "Owner", [node, ` no longer owns ${which}: ${words(group.detail)}`]]
    case "rebalance_step":
      return ["neutral", "Replica", `${steps.get(group.detail) ?? words(group.detail)} in ${which}`]
    default: // from a node of a later release
      return ["neutral", "Event", [node, ` ${words(group.kind)}, ${which}`]]
  }
}

export function eventList(cluster, events) {
  if (events.length === 0) return empty("No elections or moves yet.")
  const name = (node) => h(`b.${cluster.color(node)}`, {}, h("i.swatch"), node)
  return h("ol.events", { tabindex: 0, "aria-label": "Events, newest first" }, group(events).slice(0, shownGroups).map((group) => {
    const [tone, label, sentence] = describe(group, name)
    const old = cluster.now - group.time > 86_400_000
    return h("li", {},
      h("time", {}, old ? new Date(group.time).toLocaleDateString("en", { month: "short", day: "numeric" }) : time(group.time)),
      h(`span.tag.${tone}`, {}, label), h("span", {}, sentence))
  }))
}
