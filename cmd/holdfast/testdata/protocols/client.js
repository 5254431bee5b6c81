// Calls server.js with the official clients, on each node whose URL is an argument.
import assert from "node:assert/strict";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { SSEClientTransport } from "@modelcontextprotocol/sdk/client/sse.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";
import { newWebSocketRpcSession } from "capnweb";
import { WebSocket } from "ws";

globalThis.WebSocket ??= WebSocket;

let balance = 0;
for (const node of process.argv.slice(2)) {
  for (const transport of [new StreamableHTTPClientTransport(new URL("/mcp", node)), new SSEClientTransport(new URL("/sse", node))]) {
    const client = new Client({ name: "test", version: "1.0.0" });
    await client.connect(transport);
    assert.deepEqual((await client.listTools()).tools.map((tool) => tool.name), ["add"]);
    for (const [n, total] of [[2, "2"], [3, "5"]]) {
      assert.equal((await client.callTool({ name: "add", arguments: { n } })).content[0].text, total);
    }
    await client.close();
  }

  for (const path of ["/object", "/worker"]) {
    const bank = newWebSocketRpcSession(node.replace("http", "ws") + path), notices = [];
    assert.equal(await bank.account("ada").deposit(1), ++balance);
    const account = await bank.account("ada");
    assert.equal(await account.deposit(1, (text) => void notices.push(text)), ++balance);
    assert.deepEqual(notices, [`ada has ${balance}`]);
    bank[Symbol.dispose]();
  }
}
