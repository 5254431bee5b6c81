// Builds and updates elements. Strings become text nodes, and nothing is ever parsed as HTML.

const svgTags = new Set(["svg", "path", "rect"])

/** Spells out the characters that could hide or reorder text, except for tabs and line feeds. */
const visible = (text) => text.replace(/(?![\t\n])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (c) => `\\u{${c.codePointAt(0).toString(16)}}`)

const present = (value) => value !== null && value !== undefined && value !== false

const toNodes = (children) =>
  children.flat(Infinity).filter(present).map((child) => (child instanceof Node ? child : new Text(visible(`${child}`))))

/**
 * Creates an element. spec is a tag with optional classes, as in "p.soft". An attribute whose value
 * is a function is an event handler. Attributes and children that are false or null are left out.
 */
export function h(spec, attributes, ...children) {
  const [tag, ...classes] = spec.split(".")
  const element = svgTags.has(tag) ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag)
  if (classes.length > 0) element.classList.add(...classes.filter(Boolean))
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (typeof value === "function") element[name] = value
    else if (present(value)) element.setAttribute(name, value === true ? "" : value)
  }
  element.append(...toNodes(children))
  return element
}

/**
 * Makes the children of parent look like the given ones. It changes as little as possible, so that
 * the focus and the selection survive. Of the event handlers, it updates only onclick.
 */
export function render(parent, ...children) {
  const wanted = toNodes(children)
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove()
  wanted.forEach((next, i) => {
    const old = parent.childNodes[i]
    if (!old) parent.append(next)
    else if (old.nodeName !== next.nodeName) old.replaceWith(next)
    else if (old instanceof Text) old.data !== next.data && (old.data = next.data)
    else update(old, next)
  })
}

function update(old, next) {
  for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name)
  for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value)
  old.onclick = next.onclick
  render(old, ...next.childNodes)
}

export const $ = (selector) => document.querySelector(selector)
