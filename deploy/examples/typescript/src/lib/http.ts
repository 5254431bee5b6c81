import { DurableObject } from "cloudflare:workers";
import { Fields, stringify } from "./json";

/** The size limit of a request body or socket message. */
export const MAX_INPUT_BYTES = 2 * 1024 * 1024 - 16 * 1024;

/** An error to report to the client. A handler that throws one must not have changed anything. */
export class ClientError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }

  toResponse(): Response {
    return new Response(this.message, { status: this.status });
  }
}

/** Input with a field that is missing, of the wrong type or out of range. */
export class InvalidInput extends ClientError {
  constructor(message = "Invalid request") {
    super(400, message);
  }
}

/** An unusable request body. It is reported in the format of Holdfast's own errors. */
class BodyError extends ClientError {
  constructor(
    status: number,
    readonly code: string,
    message: string,
  ) {
    super(status, message);
  }

  override toResponse(): Response {
    const { status, code, message } = this;
    const id = crypto.randomUUID().replaceAll("-", "");
    return Response.json({ error: { code, message, id } }, { status });
  }
}

export function notFound(message = "Not found"): ClientError {
  return new ClientError(404, message);
}

/**
 * Splits the path of a request into the Worker's prefix, if present, and the object's own path.
 * URL.pathname is not used because it removes "..", which is a valid lock key and queue name.
 */
export function parseTarget(request: Request) {
  const pattern = /^\w+:\/\/[^/]*(?:\/api\/objects\/(\w+)\/([^/?]{1,1024})(?![^/?]))?([^?]*)/;
  const [, className, objectName, path = ""] = pattern.exec(request.url) ?? [];
  return { className, objectName, path };
}

/** A request, prepared for a switch statement. */
export interface Route {
  request: Request;
  path: string;
  /** The method and the path with "*" for a parameter, such as "GET /locks" or "DELETE /lock/*". */
  pattern: string;
  /** The second path segment, still percent-encoded. */
  param: string;
}

/** A durable object with a JSON API. */
export abstract class HTTPObject extends DurableObject {
  /** Returns a Response, or a value to send as JSON, or a promise of either. */
  protected abstract route(route: Route): unknown;

  override async fetch(request: Request): Promise<Response> {
    try {
      const result = await this.dispatch(request);
      return result instanceof Response ? result : jsonResponse(stringify(result));
    } catch (error) {
      if (error instanceof ClientError) return error.toResponse();
      throw error;
    }
  }

  protected dispatch(request: Request): unknown {
    const { path } = parseTarget(request);
    const [, resource = "", ...params] = path.split("/");
    const pattern = `${request.method} /${resource}${params.length > 0 ? "/*" : ""}`;
    return this.route({ request, path, pattern, param: params[0] ?? "" });
  }
}

export function jsonResponse(body: BodyInit): Response {
  return new Response(body, { headers: { "Content-Type": "application/json" } });
}

/** Reads a JSON body. Other handlers may run meanwhile, so call it before reading storage. */
export async function readFields(request: Request): Promise<Fields> {
  const decoder = new TextDecoder();
  let text = "";
  let size = 0;
  for await (const chunk of request.body ?? []) {
    size += chunk.byteLength;
    if (size <= MAX_INPUT_BYTES) text += decoder.decode(chunk, { stream: true });
    // Read on past the limit: a client that is cut off while sending may miss the response.
    if (size > 2 * MAX_INPUT_BYTES) break;
  }
  if (size > MAX_INPUT_BYTES) {
    throw new BodyError(413, "body_too_large", `The body exceeds ${MAX_INPUT_BYTES} bytes.`);
  }
  const fields = Fields.parse(text + decoder.decode());
  if (!fields) throw new BodyError(400, "bad_json", "The request body must be a JSON object.");
  return fields;
}
