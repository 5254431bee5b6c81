import { ClientError, HTTPObject, InvalidInput, MAX_INPUT_BYTES } from "./http";
import { byteLength, Fields, stringify } from "./json";

/**
 * A durable object that also exchanges JSON messages over hibernating WebSockets. The sockets stay
 * open while the object is out of memory, so per-connection state belongs in their attachments.
 */
export abstract class SocketObject extends HTTPObject {
  /** Passes a new socket to ctx.acceptWebSocket, or rejects it by throwing a ClientError. */
  protected abstract onConnect(socket: WebSocket): void;
  /** Handles a message. A ClientError is reported to the sender. */
  protected abstract onMessage(socket: WebSocket, message: Fields): void | Promise<void>;
  protected abstract onDisconnect(socket: WebSocket): void;

  protected override dispatch(request: Request): unknown {
    const upgrade = request.headers.get("Upgrade")?.toLowerCase();
    if (upgrade !== "websocket") return super.dispatch(request);
    const pair = new WebSocketPair();
    this.onConnect(pair[1]);
    return new Response(null, { status: 101, webSocket: pair[0] });
  }

  override async webSocketMessage(socket: WebSocket, data: string | ArrayBuffer): Promise<void> {
    try {
      if (typeof data !== "string" || byteLength(data) > MAX_INPUT_BYTES) throw new InvalidInput();
      const message = Fields.parse(data);
      if (!message) throw new InvalidInput();
      await this.onMessage(socket, message);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const message = error instanceof InvalidInput ? "Invalid message format" : error.message;
      this.send(socket, { type: "error", message });
    }
  }

  override webSocketClose(socket: WebSocket): void {
    this.onDisconnect(socket);
  }

  override webSocketError(socket: WebSocket): void {
    this.onDisconnect(socket);
  }

  /** Returns the open sockets, in no particular order. */
  protected sockets(): WebSocket[] {
    return this.ctx.getWebSockets().filter((socket) => socket.readyState === WebSocket.OPEN);
  }

  protected send(socket: WebSocket, message: object): void {
    socket.send(stringify(message));
  }

  protected broadcast(message: object, except?: WebSocket): void {
    const text = stringify(message);
    for (const socket of this.sockets()) {
      if (socket !== except) socket.send(text);
    }
  }
}
