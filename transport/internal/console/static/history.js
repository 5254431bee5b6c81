// Merges the responses to GET /activity. It keeps what a node has reported after that node is gone.

const keptSeconds = 300
const keptEvents = 2000
/** The use of processors is an average of about this many milliseconds. */
const cpuWindow = 5000

const toSecond = (milliseconds) => Math.floor(milliseconds / 1000)

export class History {
  /** The newest report of each node by name, with skew: the milliseconds to add to its times. */
  reports = new Map()
  /** The reports in the newest response, and the names of the nodes that it lacks. */
  current = []
  unreachable = []
  /** The first and the last second for which traffic is known. */
  first = Infinity
  last = 0

  #bounds = []
  #samples = new Map() // by second, and then by node
  #events = new Map()
  #cpu = new Map() // by node: recent readings of its processor time, oldest first

  /**
   * Adds a response that covers the given number of seconds, or everything. It returns false if that
   * leaves a gap in the history of a node.
   */
  add(response, seconds = Infinity) {
    const now = Date.parse(response.time)
    let complete = true
    this.#bounds = response.latency_bounds
    this.current = response.nodes
    this.unreachable = response.unreachable
    this.last = Infinity
    for (const report of response.nodes) {
      const [time, started] = [Date.parse(report.time), Date.parse(report.started)]
      // A smaller difference may be the delay of the response, and correcting it would shift samples.
      const before = this.reports.get(report.node)
      const skew = Math.abs(now - time - (before?.skew ?? 0)) < 2000 ? (before?.skew ?? 0) : Math.round((now - time) / 1000) * 1000
      const known = before?.started === report.started ? Date.parse(before.time) : started
      complete &&= time - known < (seconds - 1) * 1000
      this.reports.set(report.node, { ...report, skew })
      const readings = before?.started === report.started ? this.#cpu.get(report.node) : []
      readings.push({ time, seconds: report.resources.cpu_seconds })
      while (time - readings[1]?.time >= cpuWindow) readings.shift()
      this.#cpu.set(report.node, readings)
      this.first = Math.min(this.first, toSecond(Math.max(started, time - keptSeconds * 1000) + skew))
      this.last = Math.min(this.last, toSecond(time + skew) - 1)
      for (const sample of report.traffic) {
        const second = sample.second + skew / 1000
        this.#samples.set(second, (this.#samples.get(second) ?? new Map()).set(report.node, sample))
      }
      for (const event of report.events) {
        this.addEvent(`${report.node} ${report.started} ${event.number}`, { ...event, node: report.node, time: Date.parse(event.time) + skew })
      }
    }
    for (const second of this.#samples.keys()) if (second <= this.last - keptSeconds) this.#samples.delete(second)
    return complete
  }

  addEvent(key, event) {
    this.#events.set(key, event)
    if (this.#events.size > keptEvents) this.#events.delete(this.#events.keys().next().value)
  }

  /** Returns the events, oldest first. */
  events() {
    return [...this.#events.values()].sort((a, b) => a.time - b.time)
  }

  /** Returns the number of processors that a node has recently kept busy, or null if it is unknown. */
  cpu(node) {
    const readings = this.#cpu.get(node)
    const [first, last] = [readings[0], readings.at(-1)]
    return last.time > first.time && last.seconds > 0 ? ((last.seconds - first.seconds) * 1000) / (last.time - first.time) : null
  }

  /**
   * Returns the rates per second and the quantiles of the seconds that end with last, for one
   * node or for all. A value is null if it is unknown.
   */
  traffic(last, seconds, node) {
    const first = Math.max(this.first, last - seconds + 1)
    const sum = { requests: 0, errors: 0, messages: 0 }
    const [buckets, ticks] = [this.#bounds.map(() => 0), this.#bounds.map(() => 0)]
    for (let second = first; second <= last; second++) {
      for (const [name, sample] of this.#samples.get(second) ?? []) {
        if (node && name !== node) continue
        for (const field in sum) sum[field] += sample[field]
        sample.latency.forEach((n, i) => (buckets[i] += n))
        sample.tick_delay.forEach((n, i) => (ticks[i] += n))
      }
    }
    for (const field in sum) sum[field] = first <= last ? sum[field] / (last - first + 1) : null
    return {
      ...sum, p50: this.#quantile(buckets, 0.5), p99: this.#quantile(buckets, 0.99),
      tickP50: this.#quantile(ticks, 0.5), tickP99: this.#quantile(ticks, 0.99),
    }
  }

  /** Interpolates linearly within a bucket, as Prometheus does. */
  #quantile(buckets, q) {
    let rank = q * buckets.reduce((a, b) => a + b, 0)
    for (const [i, n] of buckets.entries()) {
      const lower = this.#bounds[i - 1] ?? 0
      if (n > 0 && rank <= n) return lower + ((this.#bounds[i] - lower) * rank) / n
      rank -= n
    }
    return null
  }
}
