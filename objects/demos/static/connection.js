// Connects a demo to its object, and fills in the connection panel.

import { Client } from "/holdfast/client.js"
import { $, element, notify, setText, userName } from "./page.js"

const others = document.body.dataset.endpoints.split(" ").filter((url) => url && url !== location.origin)

/** The client uses the node that served the page, and the other nodes if that one fails. */
export const client = new Client({ endpoints: [location.origin, ...others] })

const greetingTimeout = 10_000
const heartbeat = 1000 // its reply names the owner

/**
 * A JSON WebSocket to one object. The client library reconnects it and resumes its session, so
 * messages whose handlers write arrive exactly once in both directions.
 *
 * Options:
 *   path      the path and query within the object
 *   greeting  the type of the object's first message, if the demo cannot work without it
 *   onMessage, onOpen, onReset, onClose  listeners for the socket's events
 *   channels  listeners for the events of its subscriptions, by the name of the event
 */
export class Connection {
  #options
  #socket
  #unsubscribe
  #greetingTimer
  #name
  #followed // { name, socket } of the object that the panel shows instead

  constructor(className, name, options) {
    this.#options = options
    this.object = client.object(className, name)
    $("object").textContent = this.#name = `${className}/${name}`
    $("user").textContent = userName()
    $("invite").href = (others[0] ?? "") + location.pathname + location.search
    this.#open()
    // Without a Close frame, the object would keep the user's place for another 30 s.
    addEventListener("pagehide", () => this.close())
    addEventListener("pageshow", (event) => event.persisted && location.reload())
  }

  get socket() {
    return this.#socket
  }

  /** Shows the owner of another object, [class, name], by opening a socket to it. Without one, it shows this object's again. */
  follow(object) {
    const name = object?.join("/")
    if (name === this.#followed?.name) return
    this.#followed?.socket.close()
    this.#followed = object && { name, socket: client.object(...object).connect("", { heartbeat }) }
    this.#followed?.socket.on("nodes", () => this.#showNodes())
    $("object").textContent = name ?? this.#name
    lastOwner = ""
    this.#showNodes()
  }

  /** Sends a message exactly once, even if it has to wait for a new connection. */
  send(message) {
    this.#socket.send(JSON.stringify(message))
  }

  /** Sends a message that is worthless later, such as a cursor. Returns false if it was dropped. */
  sendVolatile(message) {
    return this.#socket.send(JSON.stringify(message), { volatile: true })
  }

  /** Replaces the session with a new one, which the object greets with its current state. */
  restart() {
    this.close()
    this.#open()
  }

  close() {
    clearTimeout(this.#greetingTimer)
    for (const unsubscribe of this.#unsubscribe) unsubscribe()
    this.#socket.close()
    this.follow()
    showState("closed")
  }

  #showNodes() {
    if (this.#socket.state === "open") showNodes(this.#socket.nodes.gateway, (this.#followed?.socket ?? this.#socket).nodes.owner)
  }

  #open() {
    const { path = "", greeting, onMessage, onOpen, onReset, onClose, channels = {} } = this.#options
    const socket = (this.#socket = this.object.connect(path, { heartbeat }))
    showState("connecting")
    this.#unsubscribe = [
      ...Object.entries(channels).map(([event, listener]) => socket.on(event, listener)),
      socket.on("message", (data) => {
        const message = JSON.parse(data)
        if (message.type === greeting) clearTimeout(this.#greetingTimer)
        onMessage(message)
      }),
      socket.on("state", (state) => {
        showState(state)
        if (state === "reconnecting") logEvent(`Lost gateway ${socket.nodes.gateway}`)
      }),
      socket.on("open", ({ resumed }) => {
        // The built-in classes greet without writing, so a failure at that moment loses the greeting.
        if (greeting && !resumed) {
          clearTimeout(this.#greetingTimer)
          this.#greetingTimer = setTimeout(() => this.restart(), greetingTimeout)
        }
        logEvent(`${resumed ? "Resumed" : "Connected"} through ${socket.nodes.gateway || new URL(socket.endpoint).host}`)
        this.#showNodes()
        onOpen?.({ resumed })
      }),
      socket.on("nodes", () => this.#showNodes()),
      socket.on("reset", (event) => {
        logEvent("The session expired")
        onReset?.(event)
      }),
      socket.on("close", (event) => {
        if (event.error) notify(`The connection was refused: ${event.reason}`)
        else if (onClose) onClose(event)
        else notify("The connection was closed. Reload the page to continue.")
      }),
    ]
  }
}

let lastOwner = ""

function showState(state) {
  $("state").dataset.state = $("summary").dataset.state = state
  setText($("state"), { connecting: "Connecting", open: "Connected", reconnecting: "Reconnecting", closed: "Closed" }[state])
  setText($("summary"), $("state").textContent)
  if (state !== "open") {
    setText($("gateway"), "…")
    setText($("owner"), "…")
  }
}

function showNodes(gateway, owner) {
  setText($("gateway"), gateway || "…")
  setText($("owner"), owner || "…")
  setText($("summary"), owner ? `Owner: ${owner}` : "Connected")
  if (!owner) return
  if (lastOwner && owner !== lastOwner) logEvent(`Owner: ${lastOwner} → ${owner}`)
  lastOwner = owner
}

// The buttons exist only under `holdfast demo`, whose supervisor kills and restarts the node.
$("kill")?.addEventListener("click", async ({ target, currentTarget: buttons }) => {
  const node = target.value && $(target.value).textContent
  if (!node || node === "…" || buttons.ariaBusy === "true") return
  buttons.ariaBusy = "true"
  try {
    // The header arrives after the kill, and the body after the restart.
    const response = await fetch(`${buttons.dataset.url}/kill?${new URLSearchParams({ node })}`, { method: "POST" })
    if (response.ok) logEvent(`Killed ${node}`)
    const result = await response.text()
    logEvent(!response.ok ? `Not killed: ${result}` : result === "ok" ? `Restarted ${node}` : result)
  } catch {
    logEvent("The cluster's supervisor does not respond. Reload the page.")
  } finally {
    buttons.ariaBusy = "false"
  }
})

function logEvent(text) {
  const time = new Date().toLocaleTimeString("en-GB")
  $("events").prepend(element("li", {}, element("time", {}, time), text))
  $("events").children[5]?.remove()
}
