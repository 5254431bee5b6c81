// Calls a method of an object on behalf of the operator.

import { call, latestOnly } from "./api.js"
import { h, render } from "./dom.js"
import { card, changeFailure, code, confirm, failure, literal, objectName } from "./widgets.js"

/** Returns a card with the form. onCall is called after a method has run. */
export function invokeCard({ object, operator, onCall, signal }) {
  const known = h("div.tables")
  const method = h("input", { required: true, "aria-label": "Method", placeholder: "Method", spellcheck: "false", autocapitalize: "off" })
  const argument = h("textarea", { rows: 3, "aria-label": "Argument", placeholder: "Argument as JSON; empty is null", spellcheck: "false", autocapitalize: "off" })
  const submit = h("button.primary", {}, "Call")
  const outcome = h("div.result", { role: "status" })

  latestOnly(signal, (error) => render(known, failure(error)))(async (signal) => {
    const { methods } = await call("GET", "/object/methods", { query: object, signal })
    render(known, methods.map((name) => h("button", { type: "button", onclick: () => ((method.value = name), argument.focus()) }, literal(name))))
  })

  /** The call is not aborted with the page, so that the request runs to its end. */
  async function onsubmit(event) {
    event.preventDefault()
    const name = method.value.trim()
    const target = h("p.target", {}, h("span.soft", {}, object.class), objectName(object))
    const effect = h("p", {}, "The method ", literal(name), " runs once, and may change this object and others.")
    if (!(await confirm("Call this method?", "Call", target, effect)) || signal.aborted) return
    submit.disabled = true
    render(outcome, h("p.notice", {}, "Waiting for the object…"))
    try {
      const { result, error } = await call("POST", "/object/invoke", { query: { ...object, method: name }, body: argument.value })
      render(outcome, error
        ? failure({ id: error.id, message: `The method has run and failed with ${error.code}. ${error.message}` })
        : [h("p.notice.good", {}, "The method has returned:"), code(JSON.stringify(result, null, 2))])
      onCall()
    } catch (error) {
      render(outcome, changeFailure(error, "method", "run"))
    }
    submit.disabled = false
  }

  return card("invoke", "Call a method", h("span.soft", {}, "As ", h("code", {}, `admin:${operator.name}`)),
    h("form", { onsubmit }, known, method, argument, h("div.actions", {}, submit)), outcome)
}
