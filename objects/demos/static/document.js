// A shared text on the built-in class DocumentEditor. objects/DESIGN.md describes the protocol.

import { Connection } from "./connection.js"
import { $, cleanName, colorOf, element, notify, roomInURL, setText, showPeople, userName } from "./page.js"
import { apply, diff, shift, steps, transform } from "./transform.js"

const maxCursors = 8 // each one is drawn in a copy of the text

const area = $("text")
let text = "" // with the pending edits applied
let version = null // the object's version on which the pending edits build; null without a session
let pending = [] // the user's edits that the object has not confirmed; only the first is in flight
let ownID = null
let others = new Map() // by ID: {name, start, end}
let sentCursor = ""
let held = null // the messages that arrive while an input method composes text

const editor = new Connection("DocumentEditor", roomInURL() ?? "notes", {
  greeting: "document_state",
  onMessage: (message) => (held ? held.push(message) : receive(message)),
  onOpen() {
    sentCursor = ""
  },
  onReset: endSession,
})

function endSession() {
  if (pending.length > 0) notify("Your last changes may not have been saved. The text below is the saved one.")
  version = null
  pending = []
  held &&= []
  render()
}

function receive(message) {
  if (message.type === "document_state") {
    ;({ content: text, version } = message.document)
    ownID = message.collaboratorId
    showText((position) => position)
  }
  if (version === null) return
  switch (message.type) {
    case "operation":
      receiveEdit(message.operation)
      version = message.version
      break
    case "ack":
      version = message.version
      pending.shift()
      sendNextEdit()
      break
    case "collaborators":
      others = new Map(message.collaborators.filter(({ id }) => id !== ownID).map((c) => [c.id, cursorOf(c)]))
      break
    case "cursor_update":
      others.set(message.collaboratorId, cursorOf(message))
      break
    case "error": // the edit in flight was rejected, and the later ones build on it
      endSession()
      editor.restart()
      break
  }
  render()
}

function receiveEdit(operation) {
  // Besides the fields of its type, an operation has whatever its author put there.
  const { type, position, length, content, parts, author } = operation
  let edit = parts ?? [{ position, length: type === "insert" ? 0 : length, content: type === "delete" ? "" : content }]
  pending = pending.map((own) => {
    ;[edit, own] = transform(edit, own)
    return own
  })
  text = apply(edit, text)
  showText((position) => shift(edit, position, false))
  shiftCursors(edit)
  const cursor = others.get(author)
  if (cursor) cursor.start = cursor.end = shift(edit, edit.at(-1).position + edit.at(-1).length, true)
}

function sendNextEdit() {
  if (pending.length === 0) return
  pending.unshift(...steps(pending.shift()))
  editor.send({ type: "operation", id: version, operation: { type: "replace", ...pending[0][0], version, author: ownID } })
}

// A textarea would turn "\r\n" into "\n", and so change the positions.
const visible = (text) => text.replaceAll("\r", "␍")

function showText(move) {
  const { selectionStart, selectionEnd, selectionDirection } = area
  area.value = visible(text)
  area.setSelectionRange(move(selectionStart), move(selectionEnd), selectionDirection)
}

/** Reads the cursor of another client, which may have sent anything. */
function cursorOf({ cursor, selection }) {
  const read = (position) => (Number.isInteger(position) && position >= 0 ? pending.reduce((p, own) => shift(own, p, false), position) : 0)
  return { name: cleanName(cursor?.name), start: read(selection?.start), end: read(selection?.end) }
}

function shiftCursors(edit) {
  for (const cursor of others.values()) {
    cursor.start = shift(edit, cursor.start, false)
    cursor.end = shift(edit, cursor.end, false)
  }
}

function sendCursor() {
  // With pending edits, the positions would refer to a text that the others do not have yet.
  if (version === null || pending.length > 0) return
  const selection = { start: area.selectionStart, end: area.selectionEnd }
  const current = JSON.stringify([ownID, selection])
  if (current !== sentCursor && editor.sendVolatile({ type: "cursor", cursor: { name: userName() }, selection })) sentCursor = current
}

function render() {
  area.readOnly = version === null
  setText($("saved"), version === null ? "Loading…" : pending.length > 0 ? "Saving…" : `Saved · version ${version}`)
  setText($("count"), String(others.size + 1))
  showPeople([...others.values()].map(({ name }) => name))
  const shown = `${visible(text)}\n`
  const layers = [...others.values()].slice(0, maxCursors).map(({ name, start, end }) => {
    const selected = element("mark", {}, shown.slice(start, end))
    const caret = element("span", { class: "caret", "data-name": name })
    return element("div", { class: colorOf(name) }, shown.slice(0, Math.min(start, end)), selected, caret, shown.slice(end))
  })
  $("cursors").replaceChildren(element("div", {}, shown), ...layers)
}

area.addEventListener("input", () => {
  if (version === null || area.value === visible(text)) return
  const edit = diff(visible(text), area.value, area.selectionEnd)
  text = apply(edit, text)
  shiftCursors(edit)
  pending.push(edit)
  if (pending.length === 1) sendNextEdit()
  render()
})

// Changing the textarea's value would cancel a composition.
area.addEventListener("compositionstart", () => (held ??= []))
area.addEventListener("compositionend", () => {
  setTimeout(() => { // some browsers send the last input event after this one
    const messages = held ?? []
    held = null
    messages.forEach(receive)
  })
})

render()
setInterval(sendCursor, 100)
if (matchMedia("(pointer: fine)").matches) area.focus()
