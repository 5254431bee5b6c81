// A chat on the built-in class ChatRoom.

import { Connection } from "./connection.js"
import { $, avatar, cleanName, element, notify, roomInURL, setText, showPeople, userName } from "./page.js"

const maxShown = 200
const announceInterval = 5000
const typingTimeout = 3000
const maxAnnouncers = 20 // in a larger room, only the number of people is shown

const username = userName()
const people = new Map() // the others' names, each with the time until which that user is typing
let count = 0
let held = null // the messages that arrive while the history loads
let inHistory = new Set() // message IDs; the socket may deliver the last ones of the history too
let lastTyped = -Infinity

const room = new Connection("ChatRoom", roomInURL() ?? "lobby", {
  onOpen({ resumed }) {
    if (!resumed) loadHistory() // a resumed session misses nothing
  },
  onMessage(message) {
    switch (message.type) {
      case "chat":
        return held ? held.push(message) : receive(message)
      case "typing":
        if (people.size >= maxAnnouncers && !people.has(cleanName(message.username))) return
        people.set(cleanName(message.username), message.isTyping === true ? Date.now() + typingTimeout : 0)
        return showPresence()
      case "user_count":
        // The room knows only how many are here, so after each change everybody says who they are.
        count = message.count
        people.clear()
        announce()
        return showPresence()
    }
  },
  onReset() {
    if ($("pending").children.length > 0) notify("You were offline for too long. Your last messages may not have been sent.")
    $("pending").replaceChildren()
  },
})

async function loadHistory() {
  const arrived = (held = [])
  let messages = []
  try {
    ;({ messages } = await room.object.call("messages", undefined, { method: "GET" }))
  } catch (error) {
    notify(`Earlier messages could not be loaded: ${error.message}`)
  }
  if (held !== arrived) return // a newer session is loading
  held = null
  $("messages").replaceChildren()
  inHistory = new Set(messages.map(({ id }) => id))
  messages.forEach(show)
  arrived.forEach(receive)
}

function receive(message) {
  if (message.username === username && $("pending").querySelector("p")?.textContent === message.text) {
    $("pending").firstChild.remove()
  }
  if (!inHistory.delete(message.id)) show(message)
}

function show(message) {
  const name = cleanName(message.username)
  const time = new Date(message.timestamp).toLocaleTimeString([], { hour: "numeric", minute: "2-digit" })
  append($("messages"), name, String(message.text).slice(0, 2000), time)
  if ($("messages").children.length > maxShown) {
    $("messages").firstChild.remove()
    $("messages").firstChild.classList.remove("continued")
  }
}

function append(list, name, text, note) {
  const log = $("log")
  const atEnd = log.scrollHeight - log.scrollTop - log.clientHeight < 80
  const header = element("header", {}, element("bdi", {}, name), element("span", {}, note))
  const item = element("li", { class: "message" }, avatar(name), header, element("p", { dir: "auto" }, text))
  item.classList.toggle("own", name === username)
  item.classList.toggle("continued", list.lastChild?.querySelector("header").textContent === header.textContent)
  list.append(item)
  if (atEnd || name === username) log.scrollTop = log.scrollHeight
}

function announce() {
  const isTyping = $("text").value !== "" && Date.now() - lastTyped < typingTimeout
  if (count <= maxAnnouncers) room.sendVolatile({ type: "typing", username, isTyping })
}

function showPresence() {
  setText($("count"), count ? String(count) : "")
  showPeople([...people.keys()].sort())
  showTyping()
}

function showTyping() {
  const names = [...people].filter(([, until]) => until > Date.now()).map(([name]) => name)
  setText($("typing"), ["", `${names[0]} is typing…`][names.length] ?? `${names.length} people are typing…`)
}

$("text").addEventListener("input", () => {
  if (Date.now() - lastTyped < typingTimeout / 3 && $("text").value !== "") return
  lastTyped = Date.now()
  announce()
})

$("composer").addEventListener("submit", (event) => {
  event.preventDefault()
  const text = $("text").value.trim()
  if (!text) return
  try {
    room.send({ type: "chat", username, text })
  } catch (error) {
    return notify(`The message was not sent: ${error.message}`)
  }
  append($("pending"), username, text, "Sending…")
  $("text").value = ""
  lastTyped = -Infinity
  announce()
})

showPresence()
setInterval(announce, announceInterval) // repairs the lists of users who were disconnected
setInterval(showTyping, 500)
if (matchMedia("(pointer: fine)").matches) $("text").focus()
