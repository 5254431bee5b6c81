// Elements that several pages use.

import { h } from "./dom.js"
import { plural } from "./format.js"

/** tone is good, warning, bad or neutral. */
export const pill = (tone, text) => h(`span.pill.${tone}`, {}, text)

export const empty = (...text) => h("p.empty", {}, text)

export const card = (id, title, aside, ...body) =>
  h("section.card", { id, "aria-label": title }, h("div.card-head", {}, h("h2", {}, title), aside), body)

export const failure = (error) =>
  h("p.notice.bad", { role: "alert" }, error.message, error.id ? [" ", h("code", {}, `Error ID ${error.id}`)] : null)

/** Reports a failed change. Only a status below 500 proves that nothing was changed. */
export function changeFailure(error, noun, participle) {
  const rejected = (error.status >= 400 && error.status < 500) || ["audit_failed", "starting"].includes(error.code)
  const outcome = rejected ? `The ${noun} was not ${participle}.` : `The ${noun} may or may not have been ${participle}. Refresh to find out.`
  return failure({ id: error.id, message: `${outcome} ${error.message}` })
}

export const needsRole = (role, what) => empty(`${what} needs a token with the role `, h("code", {}, role), ".")

/** Longer values are cut off, because they would make the page unresponsive. */
const shownCharacters = 200_000

export function code(text) {
  const rest = text.length - shownCharacters
  return h("pre", { tabindex: 0 }, text.slice(0, shownCharacters), rest > 0 && `\n… ${plural(rest, "more character")}`)
}

/** Marks the title of a column that holds numbers. */
export const numeric = (title) => ({ title })

/** Returns a table that can be scrolled by keyboard. */
export function table(label, columns, rows) {
  const kind = (i) => (columns[i].title ? "number" : "")
  return h("div.scroll", { role: "group", "aria-label": label, tabindex: 0 },
    h("table", {},
      h("thead", {}, h("tr", {}, columns.map((column, i) => h(`th.${kind(i)}`, { scope: "col" }, column.title ?? column)))),
      h("tbody", {}, rows.map((cells) => h("tr", {}, cells.map((cell, i) => h(`td.${kind(i)}`, {}, cell)))))))
}

/** Shows a name or key on one line, isolated from the direction of the surrounding text. */
export const literal = (text) => h("bdi.literal", {}, text.replaceAll("\n", "\\n").replaceAll("\t", "\\t"))

export const objectName = (object) => literal(object.name || object.id)

/** Returns the query parameters that identify an object, both in the admin API and in links. */
export const objectQuery = (object) => (object.name ? { class: object.class, name: object.name } : { class: object.class, id: object.id })

export const objectLink = (object, attributes) =>
  h("a", { href: `#/objects?${new URLSearchParams(objectQuery(object))}`, ...attributes }, objectName(object))

/** Asks the user to confirm an action. Cancel has the focus, so that a stray Enter does nothing. */
export function confirm(title, action, ...body) {
  const dialog = h("dialog.card", { "aria-label": title },
    h("h2", {}, title), body,
    h("div.actions", {},
      h("button", { autofocus: true, onclick: () => dialog.close() }, "Cancel"),
      h("button.danger", { onclick: () => dialog.close("confirmed") }, action)))
  document.body.append(dialog)
  dialog.showModal()
  return new Promise((resolve) => {
    dialog.onclose = () => {
      dialog.remove()
      resolve(dialog.returnValue === "confirmed")
    }
  })
}
