// An object that writes until it is stopped: the target of an operator who deletes its class.
export class Ticker {
  constructor(ctx) {
    this.sql = ctx.storage.sql;
  }

  fetch() {
    this.sql.exec("CREATE TABLE ticks (at)");
    setInterval(() => this.sql.exec("INSERT INTO ticks VALUES (?)", Date.now()), 20);
    return new Response();
  }
}

export class Idle {}
