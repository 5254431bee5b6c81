package main

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

const boardSize = 100

// tooLow is the code of the error for a result that is not among the best.
const tooLow = "too_low"

// schema has every result in history. A trigger keeps each player's best one, and an index their
// order: of equal results the earlier one wins.
const schema = `
	CREATE TABLE IF NOT EXISTS history (
		id INTEGER PRIMARY KEY, player TEXT NOT NULL, room TEXT NOT NULL, points INTEGER NOT NULL, at TEXT NOT NULL,
		UNIQUE (player, room));
	CREATE TABLE IF NOT EXISTS best (player TEXT PRIMARY KEY, points INTEGER NOT NULL, result INTEGER NOT NULL) WITHOUT ROWID;
	CREATE INDEX IF NOT EXISTS ranking ON best (points DESC, result);
	CREATE TRIGGER IF NOT EXISTS improve AFTER INSERT ON history BEGIN
		INSERT INTO best VALUES (new.player, new.points, new.id)
		ON CONFLICT DO UPDATE SET points = new.points, result = new.id WHERE new.points > points;
	END`

// Leaderboard has the results of a day, in SQL. There is one object for each day, as 2026-12-18.
//
//	POST /top            [{"player":"ada","points":5},…]
//	POST /history "ada"  [{"player":"ada","points":5,"at":"2026-12-18T20:15:00Z"},…]
type Leaderboard struct{ db *sqlite.DB }

// Result is how a player has done in a quiz.
type Result struct {
	Player string    `json:"player"`
	Points int       `json:"points"`
	Room   string    `json:"room,omitzero"` // its ID, for Record
	At     time.Time `json:"at,omitzero"`   // in History
}

// NewLeaderboard brings a leaderboard to life.
func NewLeaderboard(ctx context.Context, state actor.State) (*Leaderboard, error) {
	l := &Leaderboard{sqlite.Open(state)}
	_, err := l.db.Exec(ctx, schema)
	return l, err
}

// Top returns the best result of each player, the best first.
func (l *Leaderboard) Top(ctx context.Context, _ struct{}) ([]Result, error) {
	return collect(sqlite.Query[Result](ctx, l.db, `SELECT player, points FROM best ORDER BY points DESC, result LIMIT ?`, boardSize))
}

// History returns the latest results of a player, the last first.
func (l *Leaderboard) History(ctx context.Context, player string) ([]Result, error) {
	return collect(sqlite.Query[Result](ctx, l.db,
		`SELECT player, points, at FROM history WHERE player = ? ORDER BY id DESC LIMIT ?`, player, boardSize))
}

// Record enters a result and returns the player's rank. A caller that does not know whether
// the call has arrived may repeat it: a player has one result for each room.
func (l *Leaderboard) Record(ctx context.Context, in Result) (rank int, err error) {
	_, err = l.db.Exec(ctx, `INSERT INTO history (player, room, points, at) VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING`,
		in.Player, in.Room, in.Points, time.Now())
	if err != nil {
		return 0, err
	}
	top, err := l.Top(ctx, struct{}{})
	if err != nil {
		return 0, err
	}
	for i, result := range top {
		if result.Player == in.Player {
			return i + 1, nil
		}
	}
	return 0, &actor.Error{Status: http.StatusConflict, Code: tooLow, Message: fmt.Sprintf("It is not among the best %d.", boardSize)}
}

func collect(rows iter.Seq2[Result, error]) (results []Result, err error) {
	for result, err := range rows {
		if err != nil {
			return nil, err
		}
		results = append(results, result)
	}
	return results, nil
}
