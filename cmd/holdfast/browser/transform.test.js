// The document demo's transformation, without a browser.

import assert from "node:assert/strict"
import { readFileSync } from "node:fs"
import { test } from "node:test"

// The file is outside this package, where Node.js would not take it for a module.
const source = readFileSync(new URL("../../../objects/demos/static/transform.js", import.meta.url), "base64")
const { apply, diff, steps, transform } = await import(`data:text/javascript;base64,${source}`)

function* splices(length, content) {
  for (let position = 0; position <= length; position++) {
    for (let count = 0; position + count <= length; count++) {
      yield [{ position, length: count, content: "" }]
      yield [{ position, length: count, content }]
    }
  }
}

test("a pending edit converges with any two edits from the server", () => {
  const text = "abc"
  for (const own of splices(text.length, "O")) {
    for (const first of splices(text.length, "11")) {
      const between = apply(first, text)
      for (const second of splices(between.length, "2")) {
        const [first2, own2] = transform(first, own)
        const [second2, own3] = transform(second, own2)
        const onServer = steps(own3).reduce((text, step) => apply(step, text), apply(second, between))
        assert.equal(apply(second2, apply(first2, apply(own, text))), onServer, JSON.stringify({ own, first, second }))
      }
    }
  }
})

test("the earlier edit comes first, as on the server", () => {
  const [earlier, later] = ["E", "L"].map((content) => [{ position: 1, length: 0, content }])
  assert.equal(apply(transform(earlier, later)[1], apply(earlier, "ab")), "aELb")
})

test("diff follows the caret and keeps surrogate pairs whole", () => {
  for (const [before, after, caret, position, length, content] of [
    ["aa", "aaa", 1, 0, 0, "a"],
    ["aa", "aaa", 3, 2, 0, "a"],
    ["aaa", "aa", 1, 1, 1, ""],
    ["😀", "😁", 2, 0, 2, "😁"],
    ["\u{1F600}", "\u{1FA00}", 0, 0, 2, "\u{1FA00}"],
  ]) {
    assert.deepEqual(diff(before, after, caret), [{ position, length, content }])
  }
})
