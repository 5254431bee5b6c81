// Polls the state of the cluster, and knows how current it is.

import { call, repeat } from "./api.js"
import { History } from "./history.js"

/** Data is stale after this many milliseconds. A node responds within a second, even without a quorum. */
const staleAfter = 3000
const timeout = 5000

/** The tone and the label of each state of a shard or of the cluster. */
const conditions = {
  ok: ["good", "Healthy"],
  moving: ["good", "Rebalancing"],
  reduced: ["warning", "Reduced redundancy"],
  unknown: ["bad", "Owner unknown"],
  no_owner: ["bad", "Electing an owner"],
  no_quorum: ["bad", "No quorum"],
  lost: ["bad", "Data lost"],
}

export const condition = (state) => conditions[state] ?? ["neutral", state]

/** Returns the tone and the label of a node's state. */
export function nodeState(node) {
  if (node.state === "left") return ["neutral", "Left"]
  if (node.emptied) return ["bad", "Data missing"]
  if (!node.responded) return ["bad", node.alive ? "Not responding" : "Down"]
  if (node.log_stalled) return ["bad", "Disk stalled"]
  if (node.storage_full) return ["bad", "Disk full"]
  if (node.state === "leaving") return ["warning", "Leaving"]
  return node.draining ? ["warning", "Draining"] : ["good", "Up"]
}

/** The result of the repeated requests for one endpoint. */
export class Freshness {
  /** The time of the last success by the browser's clock, or 0. */
  updated = 0
  /** The error of the last request, if it failed. */
  error = null

  constructor(limit = staleAfter) {
    this.limit = limit
  }

  get stale() {
    return this.error !== null || (this.updated > 0 && Date.now() - this.updated > this.limit)
  }

  /** Returns the response, or null after a failure. */
  async get(path, options) {
    try {
      const response = await call("GET", path, { timeout, ...options })
      Object.assign(this, { updated: Date.now(), error: null })
      return response
    } catch (error) {
      this.error = error
      return null
    }
  }
}

/** Dispatches "change" after each response, and every second so that ages stay correct. */
export class Cluster extends EventTarget {
  /** The last response to GET /cluster, or null. */
  overview = null
  history = new History()
  overviewFreshness = new Freshness()
  historyFreshness = new Freshness()

  #clockOffset = 0
  #historyComplete = false

  start(signal) {
    repeat(signal, () => this.#pollOverview())
    repeat(signal, () => this.#pollActivity())
    repeat(signal, () => (this.#changed(), 1000))
  }

  get stale() {
    return this.overviewFreshness.stale
  }

  /** The time by the clock of the node that serves the page. */
  get now() {
    return Date.now() + this.#clockOffset
  }

  /** Returns the CSS class with the color of a node. */
  color(name) {
    const index = this.overview?.nodes.findIndex((node) => node.name === name) ?? -1
    return index < 0 ? "no-node" : `node-${index % 8}`
  }

  #changed() {
    this.dispatchEvent(new Event("change"))
  }

  async #pollOverview() {
    const overview = await this.overviewFreshness.get("/cluster")
    if (overview) {
      // No node records these changes, so they are listed as the console observes them.
      for (const node of this.overview ? overview.nodes : []) {
        const before = this.overview.nodes.find(({ name }) => name === node.name)
        const [tone, detail] = nodeState(node)
        if (before && nodeState(before)[1] === detail) continue
        this.history.addEvent(Symbol(), { kind: "node_state", node: node.name, time: this.now, tone, detail })
      }
      this.overview = overview
    }
    this.#changed()
    return !overview || overview.state === "ok" ? 1000 : 500
  }

  async #pollActivity() {
    const missed = Math.round((Date.now() - this.historyFreshness.updated) / 1000) + 3
    const seconds = this.#historyComplete && missed < 300 ? missed : undefined
    const response = await this.historyFreshness.get("/activity", { query: seconds && { seconds } })
    if (response) {
      this.#clockOffset = Date.parse(response.time) - Date.now()
      this.#historyComplete = this.history.add(response, seconds)
    }
    this.#changed()
    return 1000
  }
}
