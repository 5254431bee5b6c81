// The same classes without a Worker. They are renamed to avoid the names of the built-in classes.
export { Counter as JSCounter, ChatRoom as JSChatRoom } from "./index.js";
