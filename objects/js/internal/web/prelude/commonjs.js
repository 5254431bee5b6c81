// What the vendored file below takes for Node's way of exporting.
const exports = {};
const module = { exports };
