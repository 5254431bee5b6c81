// A Ticker writes until it is stopped. The tests delete its class while it is running.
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
