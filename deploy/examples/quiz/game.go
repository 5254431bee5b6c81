package main

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	quizLength = 5                // questions
	countdown  = 5 * time.Second  // from the first player to the first question
	answerTime = 15 * time.Second // per question; ends early once everyone has answered
)

// Game is the stored state of a room.
type Game struct {
	Questions []Question
	Number    int       // current question, from 1; 0 before the first
	Next      time.Time // when the current question closes
	Players   []Player  // in join order
	Recorded  bool      // the scores were sent to the leaderboard
	Over      bool
}

// Player is the stored state of one player.
type Player struct {
	Name     string
	Seat     string // secret token that identifies the player
	Points   int    // one per correct answer
	Answered int    // number of the last question answered
	Rank     int    // the final score's rank on the leaderboard; 0 if it is not listed there
}

func checkName(name string) error {
	if name == "" || len(name) > 64 {
		return errors.New("want ?player= and a name of up to 64 bytes")
	}
	return nil
}

// newGame starts a game with randomly chosen questions.
func newGame(all []Question) Game {
	g := Game{Next: time.Now().Add(countdown)}
	for _, i := range rand.Perm(len(all))[:quizLength] {
		g.Questions = append(g.Questions, all[i])
	}
	return g
}

// player returns the player with the given seat token, or nil.
func (g *Game) player(seat string) *Player {
	i := slices.IndexFunc(g.Players, func(p Player) bool { return p.Seat == seat })
	if i < 0 {
		return nil
	}
	return &g.Players[i]
}

// ask opens the next question.
func (g *Game) ask() {
	g.Number++
	g.Next = time.Now().Add(answerTime)
}

// answer records an answer and reports whether it was accepted. Only a player's first answer to the
// open question is accepted.
func (g *Game) answer(p *Player, number, choice int) bool {
	if number != g.Number || number == p.Answered || !time.Now().Before(g.Next) {
		return false
	}
	p.Answered = number
	if choice == g.Questions[number-1].Right {
		p.Points++
	}
	if !slices.ContainsFunc(g.Players, func(p Player) bool { return p.Answered != number }) {
		g.Next = time.Now()
	}
	return true
}

// byPoints returns the players with the highest score first. Ties keep their order.
func byPoints(players []Player) []Player {
	return slices.SortedStableFunc(slices.Values(players), func(a, b Player) int { return b.Points - a.Points })
}

// View is the game state sent to players.
type View struct {
	Number   int        `json:"number"` // current question
	Of       int        `json:"of"`
	Question string     `json:"question,omitempty"`
	Choices  []string   `json:"choices,omitempty"` // an answer is {"number":1,"choice":0}
	Seconds  int        `json:"seconds"`           // until the next question
	Right    string     `json:"right,omitempty"`   // correct answer to the previous question
	Players  []Standing `json:"players"`           // the highest score first
	Over     bool       `json:"over"`
}

// Standing is the public part of a player's state.
type Standing struct {
	Name     string `json:"name"`
	Points   int    `json:"points"`
	Answered bool   `json:"answered"`
	Rank     int    `json:"rank,omitempty"`
}

func (g *Game) view() View {
	v := View{Number: g.Number, Of: len(g.Questions), Over: g.Over}
	open, closed := g.Number, g.Number-1
	if g.Over {
		open, closed = 0, g.Number
	}
	if open > 0 {
		v.Question, v.Choices = g.Questions[open-1].Text, g.Questions[open-1].Choices
	}
	if closed > 0 {
		v.Right = g.Questions[closed-1].Choices[g.Questions[closed-1].Right]
	}
	if !g.Over {
		v.Seconds = max(0, int(time.Until(g.Next).Round(time.Second).Seconds()))
	}
	for _, p := range byPoints(g.Players) {
		v.Players = append(v.Players, Standing{p.Name, p.Points, open > 0 && p.Answered == open, p.Rank})
	}
	return v
}
