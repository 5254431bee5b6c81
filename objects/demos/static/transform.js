// Operational transformation, as in objects/operationaltransform.go. The two must give the same
// results. An edit is a list of splices {position, length, content}, sorted by position, whose
// positions count UTF-16 code units in the text before the edit.

export function apply(edit, text) {
  return edit.reduceRight((text, s) => text.slice(0, s.position) + s.content + text.slice(s.position + s.length), text)
}

/** Splits an edit into edits of one splice each, to be applied in order. */
export function steps(edit) {
  let growth = 0
  return edit.map((s) => {
    const step = [{ ...s, position: s.position + growth }]
    growth += s.content.length - s.length
    return step
  })
}

/** Adjusts two concurrent edits so that each can be applied after the other. */
export function transform(earlier, later) {
  return [rebase(earlier, later, true), rebase(later, earlier, false)]
}

/** Returns where a position ends up. With past, it moves behind text inserted exactly there. */
export function shift(edit, position, past) {
  let moved = position
  for (const s of edit) {
    if (s.position > position || (s.position === position && !past)) break
    moved += s.content.length - Math.min(s.length, position - s.position)
  }
  return moved
}

function rebase(edit, over, first) {
  const out = []
  const remove = (start, end) => {
    const position = shift(over, start, true)
    const last = out.at(-1)
    if (last && last.position + last.length === position) last.length += end - start
    else out.push({ position, length: end - start, content: "" })
  }
  for (const s of edit) {
    if (s.content) out.push({ position: shift(over, s.position, !first), length: 0, content: s.content })
    // Delete what the other edit has left of the range, and keep what it has inserted there.
    let start = s.position
    const end = s.position + s.length
    for (const other of over) {
      if (other.position >= end) break
      if (other.position > start) remove(start, other.position)
      start = Math.max(start, other.position + other.length)
    }
    if (start < end) remove(start, end)
  }
  return out.length > 0 ? out : [{ position: shift(over, edit[0].position, true), length: 0, content: "" }]
}

/**
 * Returns the edit that turns one text into another. Typing "a" next to an "a" is ambiguous, so
 * the edit is chosen to end at or after the caret. It never splits a surrogate pair.
 */
export function diff(before, after, caret) {
  const isLowSurrogate = (index) => (before.charCodeAt(index) & 0xfc00) === 0xdc00
  let tail = 0
  while (tail < Math.min(before.length, after.length - caret) && before.at(-1 - tail) === after.at(-1 - tail)) tail++
  if (tail > 0 && isLowSurrogate(before.length - tail)) tail--
  let head = 0
  while (head < Math.min(before.length, after.length) - tail && before[head] === after[head]) head++
  if (head > 0 && isLowSurrogate(head)) head--
  return [{ position: head, length: before.length - tail - head, content: after.slice(head, after.length - tail) }]
}
