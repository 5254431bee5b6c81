// Package sqlstorage is the example of docs/guides/sql.md: a club that keeps what its members do in tables.
package sqlstorage

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// Club keeps the games and the chat of its members.
type Club struct {
	state actor.State
	db    *sqlite.DB
}

// New makes the tables of a club that is new.
func New(ctx context.Context, state actor.State) (*Club, error) {
	club := &Club{state, sqlite.Open(state)}
	_, err := club.db.Exec(ctx, `
		CREATE TABLE IF NOT EXISTS games (id INTEGER PRIMARY KEY, player TEXT NOT NULL, points INTEGER NOT NULL, at TEXT NOT NULL);
		CREATE TABLE IF NOT EXISTS scores (player TEXT PRIMARY KEY, points INTEGER NOT NULL) WITHOUT ROWID;
		CREATE INDEX IF NOT EXISTS best ON scores (points DESC);
		CREATE VIRTUAL TABLE IF NOT EXISTS chat USING fts5 (player, text)`)
	return club, err
}

// Game is one that was played.
type Game struct {
	Player string `json:"player"`
	Points int64  `json:"points"`
}

// Play records a game: an event in the log, and what it changes in the projection. Both are there, or
// none.
func (c *Club) Play(ctx context.Context, game Game) (int64, error) {
	tx, err := c.state.Storage().Begin(ctx) // returning an error undoes nothing by itself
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

// Best returns the leaderboard. The index gives its order, however many players there are.
func (c *Club) Best(ctx context.Context, most int) ([]Game, error) {
	var best []Game
	for game, err := range sqlite.Query[Game](ctx, c.db, `SELECT player, points FROM scores ORDER BY points DESC LIMIT ?`, most) {
		if err != nil {
			return nil, err
		}
		best = append(best, game)
	}
	return best, nil
}

// Line is one of the chat.
type Line struct {
	Player string `json:"player"`
	Text   string `json:"text"`
}

// Say adds a line to the chat.
func (c *Club) Say(ctx context.Context, line Line) (struct{}, error) {
	_, err := c.db.Exec(ctx, `INSERT INTO chat VALUES (?, ?)`, line.Player, line.Text)
	return struct{}{}, err
}

// Search finds lines of the chat by their words.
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

// Transfer is of points between two members.
type Transfer struct {
	From   string `json:"from"`
	To     string `json:"to"`
	Points int64  `json:"points"`
}

// Give moves points from one member to another, and counts that under a key. All of it happens, or nothing.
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
			if done, err := c.db.Exec(ctx, change, points, player); err != nil {
				return err
			} else if done.Changes == 0 {
				return fmt.Errorf("%q is no member", player) // undoes the rest
			}
		}
		return nil
	})
}

// Members counts the members by way of database/sql, as generated code does.
func (c *Club) Members(ctx context.Context, _ struct{}) (n int, err error) {
	err = c.db.SQL().QueryRowContext(ctx, `SELECT count(*) FROM scores`).Scan(&n)
	return n, err
}

// Migrate adds what version 1 of the class has besides.
func Migrate(ctx context.Context, state actor.State, _ int) error {
	_, err := sqlite.Open(state).Exec(ctx, `ALTER TABLE games ADD COLUMN season INTEGER NOT NULL DEFAULT 1`)
	return err
}

// Class is the club as a node gets it.
func Class() actor.Class {
	return actor.ClassOf(New,
		actor.Method("play", (*Club).Play), actor.Method("best", (*Club).Best), actor.Method("say", (*Club).Say),
		actor.Method("search", (*Club).Search), actor.Method("give", (*Club).Give),
		actor.Method("members", (*Club).Members))
}
