// An MCP server and a Cap'n Web server, written as their libraries document. client.js calls them.
import { McpServer } from "@modelcontextprotocol/sdk/server/mcp.js";
import { McpAgent } from "agents/mcp";
import { newWorkersRpcResponse } from "capnweb";
import { DurableObject, RpcTarget } from "cloudflare:workers";
import { z } from "zod";

export class Tools extends McpAgent {
  server = new McpServer({ name: "tools", version: "1.0.0" });
  initialState = { total: 0 };

  async init() {
    this.server.registerTool("add", { inputSchema: { n: z.number() } }, async ({ n }) => {
      this.setState({ total: this.state.total + n });
      return { content: [{ type: "text", text: `${this.state.total}` }] };
    });
  }
}

class Account extends RpcTarget {
  #kv;
  #name;

  constructor(kv, name) {
    super();
    this.#kv = kv;
    this.#name = name;
  }

  async deposit(amount, notify) {
    const balance = (this.#kv.get(this.#name) ?? 0) + amount;
    this.#kv.put(this.#name, balance);
    await notify?.(`${this.#name} has ${balance}`);
    return balance;
  }
}

class Accounts extends RpcTarget {
  constructor(open) {
    super();
    this.open = open;
  }

  account(name) {
    return this.open(name);
  }
}

export class Bank extends DurableObject {
  account(name) {
    return new Account(this.ctx.storage.kv, name);
  }

  fetch(request) {
    return newWorkersRpcResponse(request, new Accounts((name) => this.account(name)));
  }
}

export default {
  fetch(request, env, ctx) {
    const { pathname } = new URL(request.url), bank = env.BANK.getByName("bank");
    if (pathname === "/object") return bank.fetch(request); // the object serves the socket
    if (pathname === "/worker") return newWorkersRpcResponse(request, bank); // the Worker does, and calls the object
    if (pathname.startsWith("/sse")) return Tools.serveSSE("/sse").fetch(request, env, ctx);
    return Tools.serve("/mcp").fetch(request, env, ctx);
  },
};
