// Shows what arrives on the player's socket, and turns the user's actions into calls.

/** @import { DurableObject, Socket, SocketState } from "/holdfast/client.js" */
/** @import { Classes, Line, Profile, Record, Result } from "./api.js" */
/** @typedef {DurableObject<Classes["ArenaPlayer"]["methods"]>} Player */
/** @typedef {Socket<Classes["ArenaPlayer"]["channels"]>} PlayerSocket */

import { watchControls } from "./controls.js"
import { $, element, setText } from "./dom.js"
import { clearField, showWorld } from "./field.js"

const closeReplaced = 4000 // see Player.Connect
const nickname = /** @type {HTMLInputElement} */ ($("nickname"))
const draft = /** @type {HTMLInputElement} */ ($("line"))

/** @type {Profile | undefined} */
let me

/**
 * @param {Player} player
 * @param {PlayerSocket} socket
 */
export function startGame(player, socket) {
  socket.channel("profile").on("value", showProfile)
  socket.channel("world").on("value", (world) => me?.place && showWorld(world, me.place.seat))
  socket.channel("leaders").on("value", (records) => showLeaders(records ?? []))

  const chat = socket.channel("chat")
  chat.on("publication", appendLine)
  chat.on("subscribed", () => $("lines").replaceChildren()) // the history follows
  chat.on("gap", () => appendLine({ name: "", text: "Some messages are missing here." }))
  chat.on("presence", ({ count }) => setText($("online"), `${count} online`))

  // The library reconnects by itself. If that takes too long, it starts a new session, which gets every state again.
  socket.on("state", showStatus)
  socket.on("reset", () => showAlert("You were offline for a while. Your coins are safe, and the page is up to date again."))
  socket.on("close", ({ code, reason }) => {
    if (code === closeReplaced) showFailure(reason, "Play here")
    else showFailure(`The connection was closed. ${reason}`, "Reconnect")
  })

  // A direction may be lost, because the next one follows within a second. That also tells the room that we are still here.
  const steer = () => me?.place && socket.send(JSON.stringify(direction()), { volatile: true })
  const direction = watchControls(steer)
  setInterval(steer, 1000)

  $("play").addEventListener("click", () => act(() => player.call("play")))
  nickname.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || event.isComposing) return
    event.preventDefault() // or the same key would press the button
    $(me?.place ? "field" : "play").focus()
  })
  nickname.addEventListener("change", async () => {
    const name = nickname.value.trim()
    if (!(await act(() => player.call("rename", name)))) nickname.value = me?.name ?? ""
  })
  $("say").addEventListener("submit", async (event) => {
    event.preventDefault()
    const text = draft.value
    draft.value = ""
    if (me?.place) $("field").focus({ preventScroll: true }) // the keys steer again
    if (!(await act(() => player.call("say", text)))) draft.value ||= text
  })
}

let lastAction = Promise.resolve(true)

/**
 * Makes a call after the previous one, so that a new name counts for the next match. The library retries
 * it, and it takes effect at most once. The result is false if it has failed.
 * @param {() => Promise<unknown>} call
 */
function act(call) {
  return (lastAction = lastAction.then(call).then(
    () => true,
    (error) => {
      showAlert(error.outcome === "unknown" ? "The server did not answer, so this may not have worked." : error.message.replace(/^\d+ /, ""))
      return false
    },
  ))
}

/** @param {Profile} profile */
function showProfile(profile) {
  if (profile.name !== me?.name && document.activeElement !== nickname) nickname.value = profile.name
  me = profile
  setText($("coins"), me.coins)
  if (me.last) showResult(me.last)
  setText($("play"), me.playing ? "Finding a match…" : me.last ? "Play again" : "Play")
  if (!me.place) clearField()

  const phase = me.place ? "match" : me.playing ? "waiting" : "menu"
  if (phase === $("arena").dataset.phase) return
  const focused = $("stage").contains(document.activeElement)
  $("arena").dataset.phase = phase
  if (focused) $(phase === "match" ? "field" : "play").focus({ preventScroll: true })
  if (phase === "match") $("stage").scrollIntoView({ block: "nearest" })
}

/** @param {Result} result */
function showResult({ score, prize, winner }) {
  setText($("headline"), prize > 0 ? `You win ${prize} coins!` : `${winner.name} wins`)
  setText($("details"), prize > 0 ? `Your score: ${score}` : `Winning score: ${winner.score} · Your score: ${score}`)
}

/** @param {Record[]} records */
function showLeaders(records) {
  $("leaders").replaceChildren(...records.map(({ name, score }) => element("li", "", element("bdi", "", name), element("b", "", `${score}`))))
}

/** @param {Line} line */
function appendLine({ name, text }) {
  const lines = $("lines")
  const following = lines.scrollHeight - lines.scrollTop - lines.clientHeight < 20
  lines.append(element("p", "", element("bdi", "author", name), " ", element("bdi", "", text)))
  if (lines.children.length > 100) lines.children[0].remove()
  if (following) lines.scrollTop = lines.scrollHeight
}

/** @param {SocketState} state */
function showStatus(state) {
  $("status").dataset.state = state
  setText($("status"), { connecting: "Connecting", open: "Online", reconnecting: "Reconnecting", closed: "Offline" }[state])
}

/** @param {string} text */
function showAlert(text) {
  if ($("arena").dataset.phase === "closed") return // the failure stays visible
  setText($("alert-text"), text)
  $("alert").hidden = false
  $("dismiss").onclick = () => ($("alert").hidden = true)
}

/**
 * Ends the game, and offers a button that loads the page again.
 * @param {string} text
 * @param {string} button
 */
export function showFailure(text, button) {
  showAlert(text)
  showStatus("closed")
  clearField()
  $("arena").dataset.phase = "closed"
  $("stage").inert = $("say").inert = nickname.disabled = true
  setText($("dismiss"), button)
  $("dismiss").onclick = () => location.reload()
}
