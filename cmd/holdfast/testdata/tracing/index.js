import { DurableObject } from "cloudflare:workers";

export class Cart extends DurableObject {
  async checkout(supplier) {
    await this.ctx.storage.put("state", "ordered");
    return this.env.STOCK.getByName("secret-stock").reserve(supplier);
  }
}

export class Stock extends DurableObject {
  async reserve(supplier) {
    await this.ctx.storage.put("reserved", true);
    const response = await fetch(supplier);
    console.log("reserved");
    return response.text();
  }
}

export default {
  async fetch(request, env) {
    const supplier = new URL(request.url).searchParams.get("supplier");
    if (!supplier) throw new Error("secret failure");
    return new Response(await env.CARTS.getByName("secret-cart").checkout(supplier));
  },
};
