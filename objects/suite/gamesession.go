package suite

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

func gameSessionCases() []objectTestCase {
	return []objectTestCase{
		{"state and reset", gameState},
		{"joining", gameJoining},
		{"a game that X wins", gameWon},
		{"every line wins", gameLines},
		{"a draw", gameDraw},
		{"invalid moves", gameInvalidInput},
		{"chat", gameChat},
		{"a player leaves and another joins", gamePause},
		{"X reconnects", gameXReconnects},
		{"a finished game is full", gameFull},
		{"reset", gameReset},
		{"restart", gameRestart},
		{"hibernation", gameHibernation},
	}
}

// game returns the JSON of a game state.
func game(status, board, current, winner, moves string) string {
	cells := strings.Split(board, "")
	for i, cell := range cells {
		cells[i] = strconv.Quote(cell)
		if cell == "." {
			cells[i] = "null"
		}
	}
	return fmt.Sprintf(`{"status":%q,"board":[%s],"currentPlayer":%q,"winner":%s,"moves":[%s]}`, status,
		strings.Join(cells, ","), current, winner, moves)
}

// gameFixture holds two connected players and the expected game state.
type gameFixture struct {
	o       *objectClient
	players [2]*socket // X, O
	ids     [2]string
	board   []byte
	moves   []string
	winner  string
	over    bool
}

func fresh() string { return game("waiting", ".........", "X", "null", "") }

// joinGame opens a socket and checks its first messages.
func joinGame(o *objectClient, state, symbol string, count int) (*socket, string) {
	o.t.Helper()
	s := o.dial()
	got := s.expect(`{"type":"game_state","gameState":` + state + `,"playerId":"$uuid","playerSymbol":"` + symbol + `"}`)
	id := got[len(got)-1]
	s.expect(joined(id, symbol, count))
	return s, id
}

func joined(id, symbol string, count int) string {
	return fmt.Sprintf(`{"type":"player_joined","player":{"id":%q,"symbol":%q,"name":"Player %s"},"playerCount":%d}`, id,
		symbol, symbol, count)
}

func newGameFixture(o *objectClient) *gameFixture {
	o.t.Helper()
	g := &gameFixture{o: o, board: []byte("........."), winner: "null"}
	g.players[0], g.ids[0] = joinGame(o, fresh(), "X", 1)
	g.players[1], g.ids[1] = joinGame(o, fresh(), "O", 2)
	g.players[0].expect(joined(g.ids[1], "O", 2))
	g.expectBoth(`{"type":"game_started","gameState":` + g.state("playing") + `}`)
	return g
}

func (g *gameFixture) expectBoth(pattern string) {
	g.o.t.Helper()
	for _, s := range g.players {
		s.expect(pattern)
	}
}

func (g *gameFixture) current() int { return len(g.moves) % 2 }

func (g *gameFixture) state(status string) string {
	current := g.current()
	if g.over {
		current = 1 - current // the turn does not pass to the other player after the final move
	}
	return game(status, string(g.board), "XO"[current:current+1], g.winner, strings.Join(g.moves, ","))
}

// play makes a move and checks its broadcast. winner is empty unless the move ends the game.
func (g *gameFixture) play(position int, winner string) {
	g.o.t.Helper()
	player := g.current()
	symbol := "XO"[player : player+1]
	g.players[player].send(fmt.Sprintf(`{"type":"move","position":%d}`, position))
	g.board[position] = symbol[0]
	g.moves = append(g.moves, fmt.Sprintf(`{"playerId":%q,"symbol":%q,"position":%d,"timestamp":$ms}`, g.ids[player], symbol, position))
	status := "playing"
	if winner != "" {
		status, g.over, g.winner = "finished", true, fmt.Sprintf("%q", winner)
	}
	g.expectBoth(fmt.Sprintf(`{"type":"move","playerId":%q,"position":%d,"symbol":%q,"gameState":%s}`, g.ids[player], position,
		symbol, g.state(status)))
}

// expectFull checks that a third player is rejected.
func (g *gameFixture) expectFull() {
	g.o.t.Helper()
	if _, status, body := g.o.upgrade(); status != http.StatusBadRequest || body != "Game is full" {
		g.o.t.Fatalf("a third player = %d %s, want 400 Game is full", status, body)
	}
}

func gameState(o *objectClient) {
	o.get("/state").json(`{"gameState":` + fresh() + `,"playerCount":0}`)
	o.post("/reset", "").json(`{"success":true}`)
	o.get("/state").json(`{"gameState":` + fresh() + `,"playerCount":0}`)
	o.notFound("GET /", "POST /state", "GET /reset", "GET /state/", "DELETE /state")
}

func gameJoining(o *objectClient) {
	g := newGameFixture(o)
	if g.ids[0] == g.ids[1] {
		o.t.Errorf("both players have the id %s", g.ids[0])
	}
	o.get("/state").json(`{"gameState":` + g.state("playing") + `,"playerCount":2}`)
	g.expectFull()
	g.players[0].expectIdle()
	g.players[1].expectIdle()
}

func gameWon(o *objectClient) {
	g := newGameFixture(o)
	for _, position := range []int{4, 0, 2, 1} {
		g.play(position, "")
	}
	g.play(6, "X")
	o.get("/state").json(`{"gameState":` + g.state("finished") + `,"playerCount":2}`)
	g.players[1].rejects("Game is not in progress", `{"type":"move","position":8}`)
	g.players[0].rejects("Game is not in progress", `{"type":"move","position":8}`)
}

func gameLines(o *objectClient) {
	g := newGameFixture(o)
	for _, line := range [][3]int{{0, 1, 2}, {3, 4, 5}, {6, 7, 8}, {0, 3, 6}, {1, 4, 7}, {2, 5, 8}, {0, 4, 8}, {2, 4, 6}} {
		var others []int // two cells outside the line
		for i := 0; i < 9 && len(others) < 2; i++ {
			if i != line[0] && i != line[1] && i != line[2] {
				others = append(others, i)
			}
		}
		g.play(line[0], "")
		g.play(others[0], "")
		g.play(line[1], "")
		g.play(others[1], "")
		g.play(line[2], "X")
		o.post("/reset", "").json(`{"success":true}`)
		g.board, g.moves, g.winner, g.over = []byte("........."), nil, "null", false
		g.expectBoth(`{"type":"game_reset","gameState":` + g.state("playing") + `}`)
	}
}

func gameDraw(o *objectClient) {
	g := newGameFixture(o)
	for _, position := range []int{0, 1, 2, 4, 3, 5, 7, 6} {
		g.play(position, "")
	}
	g.play(8, "draw")
}

func gameInvalidInput(o *objectClient) {
	g := newGameFixture(o)
	x, other := g.players[0], g.players[1]
	other.rejects("Not your turn", `{"type":"move","position":0}`, `{"type":"move","position":99}`)
	x.rejects("Invalid move", `{"type":"move"}`, `{"type":"move","position":-1}`, `{"type":"move","position":9}`,
		`{"type":"move","position":"4"}`, `{"type":"move","position":1.5}`, `{"type":"move","position":null}`,
		`{"type":"move","position":[4]}`, `{"type":"move","position":true}`, `{"type":"move","position":1e99}`)
	g.play(4, "")
	other.rejects("Invalid move", `{"type":"move","position":4}`)
	x.rejects("Not your turn", `{"type":"move","position":0}`)
	x.rejectsMalformed()
	other.expectIdle()
	o.get("/state").json(`{"gameState":` + g.state("playing") + `,"playerCount":2}`)
}

func gameChat(o *objectClient) {
	g := newGameFixture(o)
	g.players[1].send(`{"type":"chat","message":"hi <X>"}`)
	g.expectBoth(fmt.Sprintf(`{"type":"chat","playerId":%q,"playerName":"Player O","message":"hi <X>","timestamp":$ms}`, g.ids[1]))
	g.players[0].send(`{"type":"chat","message":{"b":1.0,"a":[]}}`)
	g.expectBoth(fmt.Sprintf(`{"type":"chat","playerId":%q,"playerName":"Player X","message":{"b":1.0,"a":[]},"timestamp":$ms}`, g.ids[0]))
	g.players[0].send(`{"type":"chat"}`)
	g.expectBoth(fmt.Sprintf(`{"type":"chat","playerId":%q,"playerName":"Player X","timestamp":$ms}`, g.ids[0]))
}

// leave disconnects a player and checks that the game pauses.
func (g *gameFixture) leave(player int) {
	g.o.t.Helper()
	g.players[player].close()
	other := g.players[1-player]
	other.expect(fmt.Sprintf(`{"type":"player_left","playerId":%q,"playerCount":1}`, g.ids[player]))
	other.expect(`{"type":"game_paused","reason":"Player disconnected"}`)
}

// rejoin reconnects a player and checks that the game resumes.
func (g *gameFixture) rejoin(player int) {
	g.o.t.Helper()
	symbol := "XO"[player : player+1]
	g.players[player], g.ids[player] = joinGame(g.o, g.state("waiting"), symbol, 2)
	g.players[1-player].expect(joined(g.ids[player], symbol, 2))
	g.expectBoth(`{"type":"game_started","gameState":` + g.state("playing") + `}`)
}

func gamePause(o *objectClient) {
	g := newGameFixture(o)
	g.play(0, "")
	g.leave(1)
	o.get("/state").json(`{"gameState":` + g.state("waiting") + `,"playerCount":1}`)
	g.players[0].rejects("Game is not in progress", `{"type":"move","position":1}`)
	g.rejoin(1)
	g.play(4, "")
	g.play(1, "")
	g.leave(1)
	g.rejoin(1)
	g.play(8, "")
	g.play(2, "X")
}

func gameXReconnects(o *objectClient) {
	g := newGameFixture(o)
	g.play(0, "")
	g.play(1, "")
	g.play(2, "") // O is to move
	g.leave(0)
	g.rejoin(0)
	g.players[0].rejects("Not your turn", `{"type":"move","position":8}`)
	g.play(4, "")
}

func gameFull(o *objectClient) {
	g := newGameFixture(o)
	for _, position := range []int{0, 3, 1, 4} {
		g.play(position, "")
	}
	g.play(2, "X")
	g.expectFull()
	g.players[0].close()
	g.players[1].expect(fmt.Sprintf(`{"type":"player_left","playerId":%q,"playerCount":1}`, g.ids[0]))
	g.players[1].expectIdle()
	g.players[0], g.ids[0] = joinGame(o, g.state("finished"), "X", 2)
	g.players[1].expect(joined(g.ids[0], "X", 2))
	g.players[0].expectIdle()
	g.players[1].expectIdle()
}

func gameReset(o *objectClient) {
	s, _ := joinGame(o, fresh(), "X", 1)
	o.post("/reset", "").json(`{"success":true}`)
	s.expect(`{"type":"game_reset","gameState":` + fresh() + `}`)
	s.rejects("Game is not in progress", `{"type":"move","position":0}`)
}

func gameRestart(o *objectClient) {
	g := newGameFixture(o)
	g.play(0, "")
	g.play(4, "")
	g.play(1, "")
	o.restart()
	o.get("/state").json(`{"gameState":` + g.state("waiting") + `,"playerCount":0}`)
	g.players[0], g.ids[0] = joinGame(o, g.state("waiting"), "X", 1)
	g.players[0].rejects("Game is not in progress", `{"type":"move","position":2}`)
	g.rejoin(1)
	g.play(8, "")
	g.play(2, "X")
}

func gameHibernation(o *objectClient) {
	g := newGameFixture(o)
	g.play(0, "")
	o.elapse(3 * time.Hour)
	g.play(4, "")
	o.elapse(3 * time.Hour)
	g.leave(0)
	o.elapse(3 * time.Hour)
	g.rejoin(0)
	g.play(1, "")
}
