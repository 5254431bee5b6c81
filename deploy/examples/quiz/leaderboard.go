package main

import (
	"context"
	"iter"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

const boardSize = 100

// schema stores every result in history. A trigger maintains each player's best result, and an
// index ranks those results. The earlier result wins a tie.
const schema = `
	CREATE TABLE IF NOT EXISTS history (
		id INTEGER PRIMARY KEY, player TEXT NOT NULL, room TEXT NOT NULL, points INTEGER NOT NULL, at TEXT NOT NULL);
	CREATE INDEX IF NOT EXISTS by_player ON history (player);
	CREATE TABLE IF NOT EXISTS best (player TEXT PRIMARY KEY, points INTEGER NOT NULL, result INTEGER NOT NULL) WITHOUT ROWID;
	CREATE INDEX IF NOT EXISTS ranking ON best (points DESC, result);
	CREATE TRIGGER IF NOT EXISTS improve AFTER INSERT ON history BEGIN
		INSERT INTO best VALUES (new.player, new.points, new.id)
		ON CONFLICT DO UPDATE SET points = new.points, result = new.id WHERE new.points > points;
	END`

// Leaderboard stores one day's results in SQL. Its object name is the date, such as 2026-12-18.
//
//	POST /top            [{"player":"ada","points":5},…]
//	POST /history "ada"  [{"player":"ada","points":5,"at":"2026-12-18T20:15:00Z"},…]
type Leaderboard struct {
	state actor.State
	db    *sqlite.DB
}

// Result is a player's score in one quiz.
type Result struct {
	Player string    `json:"player"`
	Points int       `json:"points"`
	At     time.Time `json:"at,omitzero"` // set by History
}

// NewLeaderboard activates a leaderboard and creates its tables if needed.
func NewLeaderboard(ctx context.Context, state actor.State) (*Leaderboard, error) {
	l := &Leaderboard{state, sqlite.Open(state)}
	_, err := l.db.Exec(ctx, schema)
	return l, err
}

// Scores is the outcome of one quiz.
type Scores struct {
	Room    string   `json:"room"` // its ID
	Results []Result `json:"results"`
}

const recordScores actor.MethodRef[Scores, struct{}] = "record"

// Top returns the best result of each player, the best first.
func (l *Leaderboard) Top(ctx context.Context, _ struct{}) ([]Result, error) {
	return collect(sqlite.Query[Result](ctx, l.db, `SELECT player, points FROM best ORDER BY points DESC, result LIMIT ?`, boardSize))
}

// History returns a player's recent results, newest first.
func (l *Leaderboard) History(ctx context.Context, player string) ([]Result, error) {
	return collect(sqlite.Query[Result](ctx, l.db,
		`SELECT player, points, at FROM history WHERE player = ? ORDER BY id DESC LIMIT ?`, player, boardSize))
}

// Record stores the results of a quiz, and sends the new ranking to its room.
func (l *Leaderboard) Record(ctx context.Context, in Scores) (none struct{}, err error) {
	for _, r := range in.Results {
		_, err := l.db.Exec(ctx, `INSERT INTO history (player, room, points, at) VALUES (?, ?, ?, ?)`, r.Player, in.Room, r.Points, time.Now())
		if err != nil {
			return none, err
		}
	}
	top, err := l.Top(ctx, none)
	if err != nil {
		return none, err
	}
	return none, finishQuiz.Send(ctx, l.state.ObjectByID("Room", in.Room), top)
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
