// Draws a match. Positions become CSS variables, and style.css interpolates them between two ticks.

/** @import { Pawn, Vector, World } from "./api.js" */

import { $, element, setText } from "./dom.js"

/** @type {World | undefined} */
let previous
let frame = 0
let stallTimer = 0

/**
 * Draws a world in the next frame, unless a newer one arrives first. A slow device therefore does not fall behind.
 * @param {World} world
 * @param {number} ownSeat
 */
export function showWorld(world, ownSeat) {
  cancelAnimationFrame(frame)
  frame = requestAnimationFrame(() => draw(world, ownSeat))

  // The ticks stop while the room moves to another node.
  $("stalled").hidden = true
  clearTimeout(stallTimer)
  stallTimer = setTimeout(() => ($("stalled").hidden = false), 400)
}

/**
 * @param {World} world
 * @param {number} ownSeat
 */
function draw(world, ownSeat) {
  const seconds = world.warmUp || world.seconds
  setText($("period"), world.warmUp ? "Warm-up" : "Time left")
  setText($("clock"), `${Math.floor(seconds / 60)}:${`${seconds % 60}`.padStart(2, "0")}`)
  setText($("pot"), world.pot)
  $("field").dataset.period = world.warmUp ? "warm-up" : "play"

  world.pawns.forEach((pawn, seat) => drawPawn(pawn, seat, seat === ownSeat))
  world.gems.forEach((position, i) => {
    const old = previous?.gems[i]
    if (old?.x === position.x && old.y === position.y) return
    const gem = place(element("div", "gem"), position) // a new element plays its animation
    if (old) $("gems").children[i].replaceWith(gem)
    else $("gems").append(gem)
  })
  previous = world
}

export function clearField() {
  for (const id of ["scores", "gems", "pawns"]) $(id).replaceChildren()
  delete $("field").dataset.period
  $("stalled").hidden = true
  clearTimeout(stallTimer)
  cancelAnimationFrame(frame)
  previous = undefined
}

/**
 * Draws a seat's pawn and its entry in the scoreboard.
 * @param {Pawn} pawn
 * @param {number} seat
 * @param {boolean} own
 */
function drawPawn({ name, away, score, position }, seat, own) {
  const before = previous?.pawns[seat]
  if (!before) {
    $("pawns").append(element("div", "", element("bdi", "tag"), element("div", "trail"), element("div", "body")))
    $("scores").append(element("li", "", element("bdi", ""), element("small", ""), element("b", "")))
  }
  const piece = /** @type {HTMLElement} */ ($("pawns").children[seat])
  const entry = $("scores").children[seat]
  const [entryName, entryNote, entryScore] = entry.children
  const classes = `seat-${seat} ${name ? "" : "bot"} ${away ? "away" : ""} ${own ? "own" : ""}`
  const label = name || `Bot ${seat + 1}`

  entry.className = classes
  setText(entryName, label)
  setText(entryNote, away ? "reconnecting…" : own ? "you" : name ? "player" : "bot")
  setText(entryScore, score)

  piece.className = `pawn ${classes} ${position.y < 100 ? "high" : ""}`
  setText(piece.children[0], label)
  place(piece, position)
  if (!before) return
  const [dx, dy] = [position.x - before.position.x, position.y - before.position.y]
  piece.style.setProperty("--speed", `${Math.min(12, Math.hypot(dx, dy))}`)
  if (dx || dy) piece.style.setProperty("--heading", `${Math.atan2(dy, dx)}rad`)
  if (score > before.score) {
    const point = piece.appendChild(element("b", "point", `+${score - before.score}`))
    setTimeout(() => point.remove(), 700)
  }
}

/**
 * @param {HTMLElement} node
 * @param {Vector} position
 */
function place(node, { x, y }) {
  node.style.setProperty("--x", `${x}`)
  node.style.setProperty("--y", `${y}`)
  return node
}
