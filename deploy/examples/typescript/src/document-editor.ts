import { ClientError, InvalidInput, notFound, readFields, type Route } from "./lib/http";
import { currentUser } from "./lib/identity";
import { byteLength, Fields, raw, RawJSON, stringify } from "./lib/json";
import { apply, type Edit, end, type Splice, transform } from "./lib/ot";
import { SocketObject } from "./lib/sockets";

const MAX_LENGTH = 512 * 1024;
const RETAINED_REVISIONS = 1000;
const REVISIONS_PER_CHECKPOINT = 100;

// The list of collaborators is sent in one frame. These two limits keep it below the frame limit.
const MAX_COLLABORATORS = 2000;
const MAX_COLLABORATOR_BYTES = 4000;

interface Document {
  content: string;
  version: number;
}

/** The edit that produced a version, and the length of the text before it. */
interface Revision {
  edit: Edit;
  baseLength: number;
}

/** The attachment of a socket. Cursor and selection are JSON text from the client. */
interface Collaborator {
  id: string;
  userId?: string;
  joinOrder: number;
  cursor?: string;
  selection?: string;
}

/**
 * A text that several clients edit concurrently.
 *
 *     GET  /document
 *     POST /operations  {type: "insert" | "delete" | "replace", position, length, content, version}
 *
 * An operation names the version that its author saw, and is transformed against all later ones.
 *
 * A socket sends operation, cursor and ping. It receives document_state, collaborators, operation,
 * cursor_update, pong, and an ack for each of its own operations that has an id.
 */
export class DocumentEditor extends SocketObject {
  private readonly kv = this.ctx.storage.kv;
  private document = this.load();

  protected async route({ request, pattern }: Route) {
    switch (pattern) {
      case "GET /document":
        return this.document;
      case "POST /operations":
        return this.submit(await readFields(request));
      default:
        throw notFound();
    }
  }

  protected onConnect(socket: WebSocket) {
    const others = this.collaborators();
    if (others.length >= MAX_COLLABORATORS) throw new ClientError(503, "Too many collaborators");
    const id = crypto.randomUUID();
    this.ctx.acceptWebSocket(socket);
    socket.serializeAttachment({
      id,
      userId: currentUser(this.ctx),
      joinOrder: (others.at(-1)?.joinOrder ?? 0) + 1,
      cursor: stringify({ line: 0, column: 0 }),
      selection: "null",
    } satisfies Collaborator);
    this.send(socket, { type: "document_state", document: this.document, collaboratorId: id });
    this.broadcastCollaborators();
  }

  protected onMessage(socket: WebSocket, message: Fields) {
    switch (message.string("type")) {
      case "operation":
        return this.onOperation(socket, message);
      case "cursor":
        return this.onCursor(socket, message);
      case "ping":
        return this.send(socket, { type: "pong" });
    }
  }

  protected onDisconnect() {
    this.broadcastCollaborators();
  }

  private onOperation(socket: WebSocket, message: Fields) {
    const input = Fields.parse(message.get("operation")?.text ?? "");
    if (!input) throw new InvalidInput();
    const { operation, version } = this.submit(input, socket);
    const id = message.get("id");
    if (id) this.send(socket, { type: "ack", id, version, operation });
  }

  private onCursor(socket: WebSocket, message: Fields) {
    const { id, userId, joinOrder }: Collaborator = socket.deserializeAttachment();
    const cursor = message.get("cursor");
    const selection = message.get("selection");
    const size = byteLength(stringify({ id, userId, cursor, selection }));
    if (size > MAX_COLLABORATOR_BYTES) throw new InvalidInput();
    const texts = { cursor: cursor?.text, selection: selection?.text };
    socket.serializeAttachment({ id, userId, joinOrder, ...texts } satisfies Collaborator);
    this.broadcast({ type: "cursor_update", collaboratorId: id, cursor, selection }, socket);
  }

  private collaborators(): Collaborator[] {
    return this.sockets()
      .map((socket): Collaborator => socket.deserializeAttachment())
      .sort((a, b) => a.joinOrder - b.joinOrder);
  }

  private broadcastCollaborators() {
    const collaborators = this.collaborators().map(({ id, userId, cursor, selection }) => ({
      id,
      userId,
      cursor: raw(cursor),
      selection: raw(selection),
    }));
    this.broadcast({ type: "collaborators", collaborators });
  }

  /** Applies an operation and broadcasts it to everyone but its author. */
  private submit(input: Fields, author?: WebSocket) {
    const user = currentUser(this.ctx);
    if (user) input.set("userId", new RawJSON(stringify(user)));
    const { splice, baseVersion } = parseOperation(input);
    const edit = this.rebase(splice, baseVersion);
    const operation = describeEdit(input, splice, edit, this.document.content);
    this.commit(edit);
    const { version } = this.document;
    this.broadcast({ type: "operation", operation, version }, author);
    return { operation, version };
  }

  /** Transforms a splice of an earlier version into an edit of the current text. */
  private rebase(splice: Splice, baseVersion: number): Edit {
    const { content, version } = this.document;
    if (baseVersion > version) throw new InvalidInput();
    if (baseVersion < version - RETAINED_REVISIONS) {
      throw new ClientError(400, "Operation is too old, reload the document");
    }
    const [next] = this.revisionsAfter(baseVersion);
    if (end(splice) > (next?.baseLength ?? content.length)) throw new InvalidInput();

    let edit = [splice];
    for (const revision of this.revisionsAfter(baseVersion)) edit = transform(edit, revision.edit);
    return edit;
  }

  /** Stores an edit as the next version. The whole text is written only at checkpoints. */
  private commit(edit: Edit) {
    const base = this.document.content;
    const content = apply(base, edit);
    if (content.length > MAX_LENGTH || splitsSurrogatePair(base, edit)) throw new InvalidInput();

    const version = this.document.version + 1;
    this.kv.put<Revision>(`revision/${version}`, { edit, baseLength: base.length });
    if (version > RETAINED_REVISIONS) this.kv.delete(`revision/${version - RETAINED_REVISIONS}`);
    this.document = { content, version };
    if (version % REVISIONS_PER_CHECKPOINT === 0) this.kv.put("checkpoint", this.document);
  }

  private load(): Document {
    let { content, version } = this.kv.get<Document>("checkpoint") ?? { content: "", version: 0 };
    for (const { edit } of this.revisionsAfter(version)) {
      content = apply(content, edit);
      version++;
    }
    return { content, version };
  }

  private *revisionsAfter(version: number): Generator<Revision> {
    for (;;) {
      const revision = this.kv.get<Revision>(`revision/${++version}`);
      if (!revision) return;
      yield revision;
    }
  }
}

function parseOperation(input: Fields): { splice: Splice; baseVersion: number } {
  const type = input.string("type");
  if (type !== "insert" && type !== "delete" && type !== "replace") throw new InvalidInput();
  return {
    baseVersion: required(input.index("version")),
    splice: {
      position: required(input.index("position")),
      length: type === "insert" ? 0 : required(input.index("length")),
      content: type === "delete" ? "" : required(input.string("content")),
    },
  };
}

function required<T>(value: T | undefined): T {
  if (value === undefined) throw new InvalidInput();
  return value;
}

/**
 * Returns the client's operation, updated to describe the transformed edit. An edit of several
 * splices is described as one replacement, for clients that only apply operations, and as "parts",
 * for clients that transform their own pending edits.
 */
function describeEdit(input: Fields, requested: Splice, edit: Edit, text: string) {
  const operation = new Map<string, unknown>(input);
  operation.delete("parts"); // other clients rely on it, so only the server may set it
  const { position } = edit[0];
  const length = end(edit[edit.length - 1]) - position;
  if (position !== requested.position) operation.set("position", position);
  if (length !== requested.length) operation.set("length", length);
  if (edit.length > 1) {
    const content = apply(text.slice(0, position + length), edit).slice(position);
    operation.set("type", "replace").set("content", content).set("parts", edit);
  }
  return operation;
}

function splitsSurrogatePair(text: string, edit: Edit): boolean {
  const insidePair = (position: number) => (text.codePointAt(position - 1) ?? 0) > 0xffff;
  return edit.some((splice) => insidePair(splice.position) || insidePair(end(splice)));
}
