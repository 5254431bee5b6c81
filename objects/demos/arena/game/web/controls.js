// Reads a direction from the keyboard and from the on-screen stick.

/** @import { Vector } from "./api.js" */

import { $ } from "./dom.js"

const keys = { left: ["ArrowLeft", "KeyA"], right: ["ArrowRight", "KeyD"], up: ["ArrowUp", "KeyW"], down: ["ArrowDown", "KeyS"] }

/**
 * Calls onChange whenever the direction changes, and returns a function that reads it.
 * @param {() => void} onChange
 * @returns {() => Vector}
 */
export function watchControls(onChange) {
  const stick = $("stick")
  const pressed = new Set()
  let direction = { x: 0, y: 0 }

  /** @type {(x: number, y: number) => void} */
  const turn = (x, y) => {
    // Coarse steps keep a moving thumb from sending a message for every pixel.
    const scale = 4 / Math.max(1, Math.hypot(x, y))
    const next = { x: Math.round(x * scale) / 4, y: Math.round(y * scale) / 4 }
    if (next.x === direction.x && next.y === direction.y) return
    direction = next
    stick.style.setProperty("--dx", `${next.x}`)
    stick.style.setProperty("--dy", `${next.y}`)
    onChange()
  }

  /** @param {string[]} codes */
  const held = (codes) => Number(codes.some((code) => pressed.has(code)))
  const readKeys = () => turn(held(keys.right) - held(keys.left), held(keys.down) - held(keys.up))
  addEventListener("keydown", (event) => {
    const steers = $("arena").dataset.phase === "match" && Object.values(keys).flat().includes(event.code)
    if (!steers || event.target instanceof HTMLInputElement || event.ctrlKey || event.metaKey || event.altKey) return
    event.preventDefault()
    pressed.add(event.code)
    readKeys()
  })
  addEventListener("keyup", (event) => pressed.delete(event.code) && readKeys())
  addEventListener("blur", () => {
    pressed.clear()
    readKeys()
  })

  /** @param {PointerEvent} event */
  const readStick = (event) => {
    const { left, top, width } = stick.getBoundingClientRect()
    const reach = width / 3
    turn((event.clientX - left - width / 2) / reach, (event.clientY - top - width / 2) / reach)
  }
  stick.addEventListener("pointerdown", (event) => {
    stick.setPointerCapture(event.pointerId)
    readStick(event)
  })
  stick.addEventListener("pointermove", (event) => stick.hasPointerCapture(event.pointerId) && readStick(event))
  // The stick may be hidden by now, so these events can have any target.
  addEventListener("pointerup", readKeys)
  addEventListener("pointercancel", readKeys)

  return () => direction
}
