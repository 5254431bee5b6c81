import { HTTPObject, notFound, type Route } from "./lib/http";

/**
 * A durable counter. Every route accepts any method and returns {value}.
 *
 *     /get
 *     /increment
 *     /reset
 */
export class Counter extends HTTPObject {
  protected route({ path }: Route) {
    const value = this.ctx.storage.kv.get<number>("value") ?? 0;
    switch (path) {
      case "/get":
        return { value };
      case "/increment":
        return this.set(value + 1);
      case "/reset":
        return this.set(0);
      default:
        throw notFound();
    }
  }

  private set(value: number) {
    // There is nothing to await: the output gate holds the response until the write is durable.
    this.ctx.storage.kv.put("value", value);
    return { value };
  }
}
