// URLPattern: the class of urlpattern-polyfill, which stands above this in the same module.

const { URLPattern } = module.exports;

export default ({ finish }) => ({ __proto__: null, URLPattern: finish(URLPattern) });
