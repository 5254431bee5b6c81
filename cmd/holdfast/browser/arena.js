// Functions that run in the page of the game template, for its test, the demos' test and the recording.

/** Lets the page draw five frames per second, because a browser without a GPU needs much of a core for twenty. */
export function drawSlowly() {
  const callbacks = new Map()
  let last = 0
  window.requestAnimationFrame = (callback) => (callbacks.set(++last, callback), last)
  window.cancelAnimationFrame = (id) => callbacks.delete(id)
  setInterval(() => {
    const due = [...callbacks.values()]
    callbacks.clear()
    for (const callback of due) callback(performance.now())
  }, 200)
}

/** Holds the arrow keys that lead to the nearest gem. */
export function chaseGems() {
  const positionOf = ({ style }) => ["--x", "--y"].map((name) => Number(style.getPropertyValue(name)))
  setInterval(() => {
    const own = document.querySelector(".pawn.own")
    if (!own) return
    const [x, y] = positionOf(own)
    const ways = [...document.querySelectorAll("#gems .gem")].map(positionOf).map(([gemX, gemY]) => [gemX - x, gemY - y])
    const [dx, dy] = ways.sort((a, b) => Math.hypot(...a) - Math.hypot(...b))[0]
    for (const [code, down] of Object.entries({ ArrowLeft: dx < -20, ArrowRight: dx > 20, ArrowUp: dy < -20, ArrowDown: dy > 20 })) {
      dispatchEvent(new KeyboardEvent(down ? "keydown" : "keyup", { code }))
    }
  }, 80)
}

/**
 * Records in window.seen what the page shows from now on:
 *
 *   points  the number of times that a score has risen
 *   lines   all lines of the chat
 *   wrong   each score that has fallen, and each alert, such as that of a reset session. A call that
 *           times out on an overloaded machine is not wrong.
 */
export function watchGame() {
  const seen = (window.seen = { points: 0, lines: [], wrong: [] })
  const observe = (id, options, callback) => new MutationObserver(callback).observe(document.getElementById(id), options)
  const scores = new WeakMap() // each match has new elements
  observe("scores", { childList: true, subtree: true }, () => {
    for (const node of document.querySelectorAll("#scores b")) {
      const [before, now] = [scores.get(node) ?? 0, Number(node.textContent)]
      if (now < before) seen.wrong.push(`a score fell from ${before} to ${now}`)
      if (now > before) seen.points++
      scores.set(node, now)
    }
  })
  observe("lines", { childList: true }, (changes) => seen.lines.push(...changes.flatMap((c) => [...c.addedNodes]).map((p) => p.textContent)))
  observe("alert-text", { childList: true }, ([{ target }]) => target.textContent.includes("did not answer") || seen.wrong.push(target.textContent))
}
