// Package sqlstorage is the example of docs/guides/sql.md: a games club that stores its data in SQL
// tables.
package sqlstorage

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// Club stores the games and chat messages of its members.
type Club struct {
	state actor.State
	db    *sqlite.DB
}

// New creates the tables if they do not exist.
func New(ctx context.Context, state actor.State) (*Club, error) {
	club := &Club{state, sqlite.Open(state)}
	_, err := club.db.Exec(ctx, `
		CREATE TABLE IF NOT EXISTS games (id INTEGER PRIMARY KEY, player TEXT NOT NULL, points INTEGER NOT NULL, at TEXT NOT NULL);
		CREATE TABLE IF NOT EXISTS scores (player TEXT PRIMARY KEY, points INTEGER NOT NULL) WITHOUT ROWID;
		CREATE INDEX IF NOT EXISTS best ON scores (points DESC);
		CREATE VIRTUAL TABLE IF NOT EXISTS chat USING fts5 (player, text)`)
	return club, err
}

// Game is the result of one game.
type Game struct {
	Player string `json:"player"`
	Points int64  `json:"points"`
}

// Play appends a game to the event log and updates the scores, atomically.
func (c *Club) Play(ctx context.Context, game Game) (int64, error) {
	tx, err := c.state.Storage().Begin(ctx) // without it, an error would keep the first insert
	if err != nil {
		return 0, err
	}
	defer tx.Rollback()
	played, err := c.db.Exec(ctx, `INSERT INTO games (player, points, at) VALUES (?, ?, ?)`, game.Player, game.Points, time.Now())
	if err != nil {
		return 0, err
	}
	_, err = c.db.Exec(ctx, `INSERT INTO scores VALUES (?, ?)
		ON CONFLICT DO UPDATE SET points = points + excluded.points`, game.Player, game.Points)
	if err != nil {
		return 0, err
	}
	return played.LastInsertID, tx.Commit()
}

// Best returns the top of the leaderboard. The index avoids a table scan.
func (c *Club) Best(ctx context.Context, limit int) ([]Game, error) {
	var best []Game
	for game, err := range sqlite.Query[Game](ctx, c.db, `SELECT player, points FROM scores ORDER BY points DESC LIMIT ?`, limit) {
		if err != nil {
			return nil, err
		}
		best = append(best, game)
	}
	return best, nil
}

// Line is a chat message.
type Line struct {
	Player string `json:"player"`
	Text   string `json:"text"`
}

// Say adds a line to the chat.
func (c *Club) Say(ctx context.Context, line Line) (struct{}, error) {
	_, err := c.db.Exec(ctx, `INSERT INTO chat VALUES (?, ?)`, line.Player, line.Text)
	return struct{}{}, err
}

// Search runs a full-text query on the chat.
func (c *Club) Search(ctx context.Context, words string) ([]Line, error) {
	var lines []Line
	for line, err := range sqlite.Query[Line](ctx, c.db, `SELECT player, text FROM chat WHERE chat MATCH ? ORDER BY rank LIMIT 20`, words) {
		if err != nil {
			return nil, err
		}
		lines = append(lines, line)
	}
	return lines, nil
}

// Transfer is the argument of Give.
type Transfer struct {
	From   string `json:"from"`
	To     string `json:"to"`
	Points int64  `json:"points"`
}

// Give moves points between two members and counts the gift under a key, atomically.
func (c *Club) Give(ctx context.Context, t Transfer) (struct{}, error) {
	return struct{}{}, c.state.Storage().Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
		gifts, _, err := actor.Get[int](ctx, tx, "gifts")
		if err != nil {
			return err
		}
		if err := actor.Put(ctx, tx, "gifts", gifts+1); err != nil {
			return err
		}
		const change = `UPDATE scores SET points = points + ? WHERE player = ?`
		for player, points := range map[string]int64{t.From: -t.Points, t.To: t.Points} {
			if result, err := c.db.Exec(ctx, change, points, player); err != nil {
				return err
			} else if result.Changes == 0 {
				return fmt.Errorf("%q is not a member", player) // rolls back
			}
		}
		return nil
	})
}

// Members counts the members through database/sql, as generated code would.
func (c *Club) Members(ctx context.Context, _ struct{}) (n int, err error) {
	err = c.db.SQL().QueryRowContext(ctx, `SELECT count(*) FROM scores`).Scan(&n)
	return n, err
}

// Migrate upgrades the schema to version 1.
func Migrate(ctx context.Context, state actor.State, _ int) error {
	_, err := sqlite.Open(state).Exec(ctx, `ALTER TABLE games ADD COLUMN season INTEGER NOT NULL DEFAULT 1`)
	return err
}

// Class returns the Club class.
func Class() actor.Class {
	return actor.ClassOf(New,
		actor.Method("play", (*Club).Play), actor.Method("best", (*Club).Best), actor.Method("say", (*Club).Say),
		actor.Method("search", (*Club).Search), actor.Method("give", (*Club).Give),
		actor.Method("members", (*Club).Members))
}
