// Reports the client IP and the URL that a Worker sees behind a reverse proxy.
export default {
  fetch: (request) => new Response(`${request.headers.get("CF-Connecting-IP")} ${request.url}`),
};
