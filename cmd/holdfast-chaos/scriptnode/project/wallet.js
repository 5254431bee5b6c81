// The class of package internal/wallets, which describes it.
import { DurableObject } from "cloudflare:workers";

export class ChaosWallet extends DurableObject {
  ledger = this.ctx.storage.kv.get("ledger") ??
    { id: this.ctx.id.toString(), balance: 0, payments: 0, sent: {}, received: {}, awaited: 0, problem: "" };

  async fetch(request) {
    const payment = await request.json();
    if (new URL(request.url).pathname === "/read") return Response.json(this.ledger);
    this.ledger.payments++;
    this.ledger.awaited++;
    if (payment.delay) this.ctx.schedule(crypto.randomUUID(), Date.now() + payment.delay, "payNow", payment);
    else this.payNow(payment);
    this.#save();
    return Response.json({});
  }

  payNow({ to, amounts }) {
    const { ledger } = this, { ChaosWallet } = this.env;
    ledger.awaited--;
    for (const amount of amounts) {
      ledger.balance -= amount;
      let number = 0;
      if (amount % 5 === 0) ledger.awaited++;
      else number = ledger.sent[to] = (ledger.sent[to] ?? 0) + 1;
      this.ctx.send(ChaosWallet.get(ChaosWallet.idFromString(to)), "credit", { from: ledger.id, number, amount }, { onFailure: "refund" });
    }
    this.#save();
  }

  async credit({ from, number, amount }) {
    if (number === 0) throw Object.assign(new Error("The wallet declines multiples of 5."), { code: "declined", retryable: false });
    await scheduler.wait(1); // a failover during this wait repeats a method that has started
    const { ledger } = this, last = ledger.received[from] ?? 0;
    if (number !== last + 1) ledger.problem ||= `transfer ${number} from ${from} arrived after transfer ${last}`;
    ledger.received[from] = number;
    ledger.balance += amount;
    this.#save();
  }

  refund({ argument, receiver, code, unknown, message }) {
    if (code !== "declined" || unknown) this.ledger.problem ||= `transfer ${argument.number} to ${receiver} failed: ${code} (unknown: ${unknown}): ${message}`;
    this.ledger.balance += argument.amount;
    this.ledger.awaited--;
    this.#save();
  }

  #save() {
    this.ctx.storage.kv.put("ledger", this.ledger);
  }
}
