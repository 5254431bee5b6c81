// Signs the operator in, switches between the pages, and shows whether the data is current.

import { hasToken, signIn, signOut } from "./api.js"
import { callsPage } from "./calls.js"
import { Cluster, condition } from "./cluster.js"
import { deploymentsPage } from "./deployments.js"
import { $, h, render } from "./dom.js"
import { bytes, duration, time } from "./format.js"
import { logsPage } from "./logs.js"
import { objectsPage } from "./objects.js"
import { overviewPage } from "./overview.js"
import { failure, pill } from "./widgets.js"

/** A page returns its element and optionally navigate, which receives the query of the URL's fragment. */
const pages = new Map([
  ["#/", ["Overview", overviewPage]],
  ["#/objects", ["Objects", objectsPage]],
  ["#/calls", ["Calls", callsPage]],
  ["#/logs", ["Logs", logsPage]],
  ["#/deployments", ["Deployments", deploymentsPage]],
])

function setUpTheme() {
  const select = $("#theme")
  select.value = document.documentElement.dataset.theme = localStorage.getItem("holdfast.theme") ?? "system"
  select.onchange = () => localStorage.setItem("holdfast.theme", (document.documentElement.dataset.theme = select.value))
}

/** Returns the operator, after asking for a token if the node wants one. */
async function authenticate() {
  try {
    return await signIn()
  } catch (error) {
    if (error.status !== 401) render($("#login-error"), failure(error))
  }
  $("#unencrypted").hidden = window.isSecureContext
  $("#login").hidden = false
  $("#token").focus()
  return new Promise((resolve) => {
    $("#login form").onsubmit = async (event) => {
      event.preventDefault()
      render($("#login-error"))
      try {
        resolve(await signIn($("#token").value.trim()))
      } catch (error) {
        render($("#login-error"), failure(error.status === 401 ? { message: "The node does not accept this token." } : error))
        $("#token").select()
      }
    }
  })
}

/** Links to the consoles of the other nodes that were up. A loopback address is useless from another machine. */
function otherConsoles({ overview, history }) {
  const loopback = (hostname) => /^(127\.[\d.]+|localhost|\[::1\])$/.test(hostname)
  return overview.nodes.filter(({ name, responded }) => responded && name !== overview.seen_by).flatMap(({ name }) => {
    const address = history.reports.get(name)?.admin_url
    if (!URL.canParse(address)) return []
    const { protocol, hostname, origin } = new URL(address)
    if (!["http:", "https:"].includes(protocol) || (loopback(hostname) && !loopback(location.hostname))) return []
    return h("a", { href: `${origin}/`, rel: "noreferrer" }, name)
  }).slice(0, 5)
}

function banner(cluster) {
  const { overview, overviewFreshness: { error, updated } } = cluster
  if (!overview) return error && failure(error)
  if (cluster.stale) {
    const links = otherConsoles(cluster)
    const reason = error?.status ? ` ${error.message}` : ""
    return h("p.notice.warning", {}, h("b", {}, `No current data from ${overview.seen_by}.`),
      `${reason} This is the cluster as it was at ${time(updated)}. The console keeps trying.`,
      links.length > 0 && h("span.links", {}, " Open the console on", links.map((link) => [" ", link])))
  }
  // After the loss of one node, an election follows at once. That needs no banner.
  const silent = overview.nodes.filter(({ state, responded }) => state !== "left" && !responded).length
  const stuck = overview.shards.filter(({ state }) => state === "no_quorum" || state === "lost" || (state === "unknown" && silent > 1)).length
  if (stuck > 0) {
    return h("p.notice.bad", {}, h("b", {}, `${overview.seen_by} finds no quorum for ${stuck} of ${overview.shards.length} shards.`),
      " Bring back the missing nodes, or run ", h("code", {}, "holdfast status"), " for advice.")
  }
  return ["no_quorum", "lost"].includes(overview.control) &&
    h("p.notice.warning", {}, h("b", {}, "The control group has no quorum."), " Deployments, rebalancing and membership changes are not possible.")
}

function rebalanceNotice({ copied_bytes: copied, total_bytes: total, seconds_left: left }) {
  return h("p.notice.info", {}, h("b", {}, "Rebalancing."), ` ${bytes(copied)} of ${bytes(total)} copied`,
    left === null ? "." : `, about ${duration(left * 1000)} left.`)
}

function shardsNotice({ shards, wanted_shards: wanted, too_few_shards: tooFew, nodes }) {
  if (shards.length < wanted) return h("p.notice.info", {}, h("b", {}, "Splitting shards."), ` ${shards.length} of ${wanted} exist.`)
  return tooFew && h("p.notice.info", {}, h("b", {}, "Too few shards."), ` ${wanted} shards cannot spread the load evenly over ${nodes.length} nodes. Run `,
    h("code", {}, "holdfast shards double"), ".")
}

function drawStatus(cluster) {
  const { overview, stale, overviewFreshness: { updated } } = cluster
  const [tone, label] = !overview ? ["neutral", "Connecting"] : stale ? ["neutral", "Stale"] : condition(overview.state)
  $("#app").classList.toggle("stale", stale)
  render($("#health"), pill(tone, label))
  render($("#source"), overview && `${overview.seen_by} · ${stale ? `updated ${duration(Date.now() - updated)} ago` : "live"}`)
  render($("#banner"), banner(cluster))
  render($("#rebalance"), !stale && overview?.rebalance && rebalanceNotice(overview.rebalance))
  render($("#splitting"), !stale && overview && shardsNotice(overview))
  document.title = `${$("#title").textContent} · ${label} · Holdfast`
}

function route(context) {
  let current = null
  function show() {
    const [fragment, query] = location.hash.split(/\?(.*)/)
    const path = pages.has(fragment) ? fragment : "#/"
    if (current?.path !== path) {
      const [title, create] = pages.get(path)
      const first = !current
      current?.closer.abort()
      const closer = new AbortController()
      current = { path, closer, ...create({ ...context, signal: closer.signal }) }
      for (const link of document.querySelectorAll("nav a")) link.ariaCurrent = link.getAttribute("href") === path ? "page" : null
      render($("#title"), title)
      $("#page").replaceChildren(current.element)
      if (!first) $("#title").focus()
    }
    current.navigate?.(new URLSearchParams(query))
  }
  window.addEventListener("hashchange", show)
  show()
}

setUpTheme()
const operator = await authenticate()
$("#login").remove()
render($("#operator"), operator.name)
render($("#roles"), operator.roles.join(", "))
$("#sign-out").hidden = !hasToken()
$("#sign-out").onclick = signOut
$("#app").hidden = false

const cluster = new Cluster()
route({ cluster, operator })
cluster.addEventListener("change", () => drawStatus(cluster))
cluster.start(new AbortController().signal)
