import { notFound, parseTarget } from "./lib/http";

export { ChatRoom } from "./chat-room";
export { CoordinationService } from "./coordination-service";
export { Counter } from "./counter";
export { DocumentEditor } from "./document-editor";
export { EventStore } from "./event-store";
export { GameSession } from "./game-session";
export { UserSession } from "./user-session";

/** Routes /api/objects/{class}/{name}/… to an object. Each binding is named after its class. */
export default {
  fetch(request, env) {
    const { className, objectName } = parseTarget(request);
    if (!className || !objectName || !env[className]?.getByName) return notFound().toResponse();
    return env[className].getByName(objectName).fetch(request);
  },
} satisfies ExportedHandler<Record<string, DurableObjectNamespace | undefined>>;
