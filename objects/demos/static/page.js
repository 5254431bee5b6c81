// What all pages share: the user's name, and helpers that build elements. Text from other users
// only ever becomes a text node or the value of a data attribute.

export const $ = (id) => document.getElementById(id)

/** Creates an element. Children that are strings become text. */
export function element(tag, attributes = {}, ...children) {
  const node = document.createElement(tag)
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value)
  node.append(...children)
  return node
}

/** Sets an element's text if it differs, so that screen readers do not announce it again. */
export function setText(node, text) {
  if (node.textContent !== text) node.textContent = text
}

/** Shows a warning above the demo. */
export function notify(text) {
  $("notice").textContent = text
  $("notice").hidden = false
}

/** Turns a value of unknown type and size into a name. */
export function cleanName(value) {
  return (typeof value === "string" && [...value.trim().slice(0, 48)].slice(0, 24).join("")) || "Anonymous"
}

const pick = (words) => words[Math.floor(Math.random() * words.length)]

/** Returns the user's name. Each tab has its own, so two tabs are two users. */
export function userName() {
  if (!sessionStorage.getItem("name")) {
    const adjective = pick(["Bold", "Calm", "Cozy", "Deft", "Glad", "Keen", "Kind", "Neat", "Shy", "Sly", "Spry", "Wise"])
    setUserName(`${adjective} ${pick(["Bear", "Crab", "Crow", "Deer", "Fox", "Hare", "Ibis", "Lynx", "Newt", "Owl", "Seal", "Wolf"])}`)
  }
  return sessionStorage.getItem("name")
}

export function setUserName(name) {
  sessionStorage.setItem("name", cleanName(name))
}

/** Returns the class that gives a name its color. */
export function colorOf(name) {
  return `seat-${[...name].reduce((sum, letter) => sum + letter.codePointAt(0), 0) % 4}`
}

export function avatar(name) {
  const initials = name.split(/\s+/, 2).map(([first]) => first).join("").toUpperCase()
  return element("span", { class: `avatar ${colorOf(name)}`, "data-initials": initials, "aria-hidden": "true" })
}

/** Lists the user and up to 20 others. */
export function showPeople(others) {
  const item = (name, ...note) => element("li", {}, avatar(name), element("bdi", {}, name), ...note)
  $("people").replaceChildren(item(userName(), element("small", {}, "you")), ...others.slice(0, 20).map((name) => item(name)))
}

/** Returns the object name in the URL's ?room=, or null if there is no valid one. */
export function roomInURL() {
  const room = new URLSearchParams(location.search).get("room") ?? ""
  return /^[\w-]{1,32}$/.test(room) ? room : null
}

export function linkToRoom(room) {
  return `?${new URLSearchParams({ room })}`
}
