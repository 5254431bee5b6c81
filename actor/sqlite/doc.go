// Package sqlite gives each durable object a private SQL database with the same replication and
// durability guarantees as its key-value storage.
//
//	db := sqlite.Open(state)
//	_, err := db.Exec(ctx, `INSERT INTO moves (player, square) VALUES (?, ?)`, player, square)
//	for move, err := range sqlite.Query[Move](ctx, db, `SELECT * FROM moves ORDER BY id`) {
//		...
//	}
//
// Pass the handler's context to every call. SQL and key-value writes commit atomically in the same
// batch, and responses are held until that batch is durable. [actor.Storage.Transaction] covers
// both.
//
// The engine is SQLite 3 with FTS5, JSON and math functions. [Snapshot], [Convert] and
// [ImportBatches] support the admin commands. DESIGN.md describes the implementation.
package sqlite
