// Formats numbers, times and lists.

const integer = new Intl.NumberFormat("en")
const significant = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 })
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 })
const clock = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" })
const calendar = new Intl.DateTimeFormat("en", { dateStyle: "medium", timeStyle: "medium", hourCycle: "h23" })

/** Stands for a value that no node reported. */
export const unknown = "–"

export const count = (n) => (n === null || n === undefined ? unknown : integer.format(n))
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`
export const rate = (n) => (n === null ? unknown : compact.format(n < 10 ? Math.round(n * 10) / 10 : Math.round(n)))
export const percent = (share) => `${Math.round(100 * share)}%`
export const time = (t) => clock.format(new Date(t))
export const dateTime = (t) => calendar.format(new Date(t))
export const words = (identifier) => identifier.replaceAll("_", " ")

export function latency(seconds) {
  if (seconds === null) return unknown
  return seconds >= 1 ? `${significant.format(seconds)} s` : `${significant.format(Math.round(seconds * 1e5) / 100)} ms`
}

export function duration(milliseconds) {
  const seconds = Math.max(0, milliseconds / 1000)
  const [unit, size] = [["d", 86400], ["h", 3600], ["min", 60]].find(([, size]) => seconds >= 2 * size) ?? ["s", 1]
  return `${Math.floor(seconds / size)} ${unit}`
}

export function bytes(n) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, n)) / 10))
  return power === 0 ? `${n} B` : `${significant.format(n / 1024 ** power)} ${["KiB", "MiB", "GiB", "TiB"][power - 1]}`
}

/** Names the shards, or counts them if they are many. */
export function shards(numbers) {
  const sorted = [...new Set(numbers)].sort((a, b) => a - b)
  return sorted.length > 8 ? `${sorted.length} shards` : `shard${sorted.length === 1 ? "" : "s"} ${sorted.join(", ")}`
}
