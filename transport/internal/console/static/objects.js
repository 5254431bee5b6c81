// The objects page: a list of the objects of one class, next to the inspector.

import { call, latestOnly } from "./api.js"
import { h, render } from "./dom.js"
import { count } from "./format.js"
import { inspector } from "./inspector.js"
import { card, empty, failure, objectLink, objectQuery } from "./widgets.js"

const pageSize = 50

export function objectsPage({ operator, signal }) {
  let selected = null // the object in the inspector
  let shownClass = null
  let classes = []
  let page = null
  let cursors = [""] // of the pages up to the current one

  const select = h("select", { id: "class", onchange: () => (location.hash = `/objects?${new URLSearchParams({ class: select.value })}`) })
  const prefix = h("input", { id: "prefix", type: "search", autocomplete: "off", spellcheck: "false" })
  const classProblem = h("div")
  const exact = h("p.exact")
  const list = h("div.object-list")
  const pager = h("div.actions")
  const details = h("div.inspector")
  const fetchList = latestOnly(signal, (error) => render(list, failure(error)))
  let inspecting = new AbortController()

  function drawClasses() {
    // A link can name a class before the list has arrived, or one that it lacks.
    const all = !shownClass || classes.some(({ name }) => name === shownClass) ? classes : [...classes, { name: shownClass }]
    render(select, all.map(({ name, objects }) => h("option", { value: name }, objects === undefined ? name : `${name} (${count(objects)})`)))
    select.value = shownClass
  }

  function drawList() {
    render(pager, (cursors.length > 1 || Boolean(page?.next)) && [
      h("button", { disabled: cursors.length === 1, onclick: () => loadList(cursors.slice(0, -1)) }, "Previous"),
      h("button", { disabled: !page?.next, onclick: () => loadList([...cursors, page.next]) }, "Next"),
    ])
    if (!page) return
    const current = (object) => JSON.stringify(objectQuery(object)) === JSON.stringify(selected) && "true"
    render(list, page.objects.length === 0
      ? empty("No objects found.")
      : h("ul", {}, page.objects.map((object) => h("li", {}, objectLink(object, { "aria-current": current(object) })))))
  }

  function loadList(wanted = [""]) {
    if (!shownClass) return
    ;[page, cursors] = [null, wanted]
    // Listing needs all shards, but opening an object needs only its own.
    render(exact, prefix.value !== "" && ["Open ", objectLink({ class: shownClass, name: prefix.value })])
    render(list, empty("Loading…"))
    fetchList(async (signal) => {
      const query = { class: shownClass, prefix: prefix.value, limit: pageSize, cursor: cursors.at(-1) }
      page = await call("GET", "/objects", { query, signal })
      drawList()
    })
    render(pager, [...pager.children].map(({ textContent }) => h("button", { "aria-disabled": "true" }, textContent)))
  }

  function showClass(name) {
    if (!name || name === shownClass) return
    ;[shownClass, prefix.value] = [name, ""]
    drawClasses()
    loadList()
  }

  const fetchClasses = latestOnly(signal, (error) => render(classProblem, failure(error)))
  const loadClasses = () => fetchClasses(async (signal) => {
    const response = await call("GET", "/classes", { signal })
    // Counts are left out if they miss shards.
    classes = response.classes.map(({ name, objects }) => ({ name, objects: response.uncounted_shards > 0 ? undefined : objects }))
    render(classProblem, classes.length === 0 && empty("The cluster has no classes."))
    if (!shownClass) showClass((classes.find(({ objects }) => objects > 0) ?? classes[0])?.name)
    drawClasses()
  })

  function navigate(query) {
    const object = { class: query.get("class"), name: query.get("name"), id: query.get("id") }
    selected = object.class && (object.name || object.id) ? objectQuery(object) : null
    showClass(object.class)
    if (page) drawList()
    inspecting.abort()
    inspecting = new AbortController()
    const onDelete = () => (loadList(cursors), loadClasses())
    details.replaceChildren(selected
      ? inspector({ object: selected, operator, onDelete, signal: AbortSignal.any([signal, inspecting.signal]) })
      : h("div.card", {}, empty("Select an object to see its state. Inspecting it runs none of its code.")))
  }

  loadClasses()
  const search = h("form.search", { onsubmit: (event) => (event.preventDefault(), loadList()) },
    h("label", { for: "class" }, "Class"), select,
    h("label", { for: "prefix" }, "Name starts with"), h("div.row", {}, prefix, h("button", {}, "Search")))
  return { navigate, element: h("div.objects", {}, card("browse", "Browse", null, search, classProblem, exact, list, pager), details) }
}
