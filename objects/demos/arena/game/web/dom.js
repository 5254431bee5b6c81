// Text from other players only ever becomes a text node, so it cannot inject markup.

/** @param {string} id */
export const $ = (id) => /** @type {HTMLElement} */ (document.getElementById(id))

/**
 * Creates an element. Children that are strings become text.
 * @param {string} tag
 * @param {string} className
 * @param {...(Node | string)} children
 */
export function element(tag, className, ...children) {
  const node = document.createElement(tag)
  node.className = className
  node.append(...children)
  return node
}

/**
 * Sets an element's text if it differs, so that screen readers do not announce it again.
 * @param {Element} node
 * @param {string | number} text
 */
export function setText(node, text) {
  if (node.textContent !== `${text}`) node.textContent = `${text}`
}
