// Exports the classes of index.js without its Worker. They are renamed so that they do not clash
// with the built-in classes.
export { Counter as JSCounter, ChatRoom as JSChatRoom } from "./index.js";
export { JSRoom } from "./game.js";
