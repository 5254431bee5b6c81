package game

import (
	"math"
	"math/rand/v2"
	"time"
)

const (
	seats          = 4
	ticksPerSecond = 20
	warmUpSeconds  = 10 // others can join, and gems do not count yet
	playSeconds    = 50

	// Distances are in the units of the page's drawing, and speeds in units per tick.
	width, height = 800, 600
	pawnRadius    = 20
	gemRadius     = 12
	acceleration  = 3.0
	friction      = 0.8 // the fraction of its speed that a pawn keeps; the top speed is 12
	botEffort     = 0.4
)

// World is what the players of a match see.
type World struct {
	Tick    int         `json:"tick"`
	WarmUp  int         `json:"warmUp"`  // seconds until gems count
	Seconds int         `json:"seconds"` // of play that are left
	Pot     int         `json:"pot"`
	Pawns   [seats]Pawn `json:"pawns"`
	Gems    [5]Vector   `json:"gems"`
}

// Pawn is the piece of one seat. A pawn without a name is played by a bot.
type Pawn struct {
	Name     string `json:"name"`
	Away     bool   `json:"away,omitempty"` // the player is reconnecting: no input has come for 3 s
	Score    int    `json:"score"`
	Position Vector `json:"position"`

	velocity, direction Vector
	silentTicks         int
}

// Vector is a position, a velocity or a direction.
type Vector struct {
	X float64 `json:"x"`
	Y float64 `json:"y"`
}

func (v Vector) plus(w Vector, times float64) Vector { return Vector{v.X + w.X*times, v.Y + w.Y*times} }
func (v Vector) distance(w Vector) float64           { return math.Hypot(v.X-w.X, v.Y-w.Y) }

// limited returns v, shortened to a length of at most limit.
func (v Vector) limited(limit float64) Vector {
	return Vector{}.plus(v, limit/max(limit, v.distance(Vector{})))
}

// onField returns the nearest position for a pawn. Whole numbers keep the updates small.
func (v Vector) onField() Vector {
	return Vector{math.Round(min(max(v.X, pawnRadius), width-pawnRadius)), math.Round(min(max(v.Y, pawnRadius), height-pawnRadius))}
}

func randomPosition() Vector {
	return Vector{rand.Float64() * width, rand.Float64() * height}.onField()
}

func newWorld() (w World) {
	for i := range w.Pawns {
		w.Pawns[i].Position = randomPosition()
	}
	for i := range w.Gems {
		w.Gems[i] = randomPosition()
	}
	return w
}

// steer takes a direction, never a position, so a client cannot move faster than the rules allow.
func (p *Pawn) steer(direction Vector) { p.direction, p.silentTicks = direction.limited(1), 0 }

// step advances the world by one tick, and reports whether a score has changed.
func (w *World) step(left time.Duration) (scored bool) {
	seconds := max(0, int(math.Ceil(left.Seconds())))
	w.Tick, w.WarmUp, w.Seconds = w.Tick+1, max(0, seconds-playSeconds), min(seconds, playSeconds)
	for i := range w.Pawns {
		p := &w.Pawns[i]
		p.silentTicks++
		if p.Away = p.Name != "" && p.silentTicks > 3*ticksPerSecond; p.Away {
			p.direction = Vector{}
		} else if p.Name == "" {
			p.direction = w.Gems[i].plus(p.Position, -1).limited(botEffort)
		}
		p.velocity = Vector{}.plus(p.velocity.plus(p.direction, acceleration), friction)
		p.Position = p.Position.plus(p.velocity, 1).onField()
		for g, gem := range w.Gems {
			if w.WarmUp == 0 && gem.distance(p.Position) < pawnRadius+gemRadius {
				p.Score, w.Gems[g], scored = p.Score+1, randomPosition(), true
			}
		}
	}
	return scored
}

// winner returns the seat of the player with the highest score. In a tie, the earlier seat wins.
func (w *World) winner() (best int) {
	for i, p := range w.Pawns {
		if p.Name != "" && p.Score > w.Pawns[best].Score {
			best = i
		}
	}
	return best
}
