// The deployments page: the versions of each JavaScript project.

import { call, repeat } from "./api.js"
import { h, render } from "./dom.js"
import { dateTime } from "./format.js"
import { card, empty, failure, pill, table } from "./widgets.js"

function projectCard(name, { versions = [], deployed, before }) {
  function state(id) {
    if (id === deployed?.version) return deployed.percent ? pill("warning", `Rolling out, ${deployed.percent} %`) : pill("good", "Deployed")
    if (id === deployed?.rest) return pill("good", `Deployed, ${100 - deployed.percent} %`)
    return id === before && pill("neutral", "Previous")
  }
  const rows = versions.toReversed().map(({ id, created, message }) => [h("code", { title: id }, id.slice(0, 12)), state(id), dateTime(created), message])
  const summary = deployed?.version ? `Deployment ${deployed.number}, ${dateTime(deployed.time)}` : "Not deployed"
  return card(null, name, h("span.soft", {}, summary), table(`Versions of ${name}`, ["Version", "State", "Uploaded", "Message"], rows))
}

export function deploymentsPage({ signal }) {
  const problem = h("div")
  const projects = h("div.stack")
  const nothing = (...text) => h("div.card", {}, empty(text))
  repeat(signal, async () => {
    try {
      const cards = []
      for (const name of await call("GET", "/projects", { signal })) {
        cards.push(projectCard(name, await call("GET", `/projects/${encodeURIComponent(name)}`, { signal })))
      }
      render(projects, cards.length > 0 ? cards : nothing("No JavaScript project is deployed. Deploy one with ", h("code", {}, "holdfast deploy"), "."))
      render(problem)
    } catch (error) {
      if (error.code === "not_found") {
        return render(projects, nothing("This node takes no deployments. It runs only Go classes, a fixed bundle, or ", h("code", {}, "holdfast dev"), "."))
      }
      render(problem, failure({ id: error.id, message: `The list is not current. ${error.message}` }))
    }
    return 5000
  })
  return { element: h("div", {}, problem, projects) }
}
