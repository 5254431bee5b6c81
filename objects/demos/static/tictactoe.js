// Tic-tac-toe on the built-in class GameSession.

import { Connection } from "./connection.js"
import { $, element, linkToRoom, notify, roomInURL, setText } from "./page.js"

const lines = [[0, 1, 2], [3, 4, 5], [6, 7, 8], [0, 3, 6], [1, 4, 7], [2, 5, 8], [0, 4, 8], [2, 4, 6]]

let game = null
let symbol = null // X or O, once the user has a seat
let pending = null // the cell of a move that the object has not confirmed

const table = new Connection("GameSession", roomInURL() ?? "table-1", {
  greeting: "game_state",
  onMessage(message) {
    if (message.type === "game_state") symbol = message.playerSymbol
    if (message.type === "game_paused" && game) game.status = "waiting"
    if (message.gameState || message.type === "error") pending = null
    game = message.gameState ?? game
    render()
  },
  onReset() {
    game = symbol = pending = null
    render()
  },
})

// A full table rejects the handshake, and a browser cannot see why. The client keeps trying, and so
// takes the next free seat.
async function explainWait() {
  if (!symbol) {
    const state = await table.object.call("state", undefined, { method: "GET" }).catch(() => null)
    if (!symbol && state?.playerCount === 2) {
      setText($("turn"), "This table is full")
      setText($("symbol"), "You will get the next free seat.")
      $("other-table").hidden = false
    }
  }
  setTimeout(explainWait, 1000)
}

const canPlay = (cell) => game?.status === "playing" && game.currentPlayer === symbol && pending === null && !game.board[cell]

const cells = Array.from({ length: 9 }, (_, cell) => {
  const button = element("button", { type: "button" })
  button.addEventListener("click", () => {
    if (!canPlay(cell)) return
    table.send({ type: "move", position: cell })
    pending = cell
    render()
  })
  button.addEventListener("keydown", (event) => {
    const [row, column] = [Math.floor(cell / 3), cell % 3]
    const move = { ArrowUp: [2, 0], ArrowDown: [1, 0], ArrowLeft: [0, 2], ArrowRight: [0, 1] }[event.key]
    if (!move) return
    event.preventDefault()
    cells[((row + move[0]) % 3) * 3 + ((column + move[1]) % 3)].focus()
  })
  return button
})

function describeTurn() {
  if (!game) return "Joining the table…"
  if (game.status === "waiting") return "Waiting for an opponent"
  if (game.status === "playing") return game.currentPlayer === symbol ? "Your turn" : `${game.currentPlayer} is thinking…`
  if (game.winner === "draw") return "It’s a draw"
  return game.winner === symbol ? "You win!" : `${game.winner} wins`
}

function render() {
  const board = game?.board ?? []
  const winning = lines.filter(([a, b, c]) => board[a] && board[a] === board[b] && board[a] === board[c]).flat()
  cells.forEach((button, cell) => {
    const mark = board[cell] ?? (cell === pending ? symbol : "")
    button.dataset.mark = mark
    button.classList.toggle("pending", cell === pending)
    button.classList.toggle("winning", winning.includes(cell))
    // Unlike the disabled attribute, aria-disabled lets a cell keep the focus.
    button.setAttribute("aria-disabled", !canPlay(cell))
    button.setAttribute("aria-label", `Row ${Math.floor(cell / 3) + 1}, column ${(cell % 3) + 1}: ${mark || "empty"}`)
  })
  setText($("turn"), describeTurn())
  setText($("symbol"), symbol ? `You play ${symbol}.` : "")
  $("other-table").hidden = true
  $("again").hidden = !game?.moves.length
  $("again").classList.toggle("primary", game?.status === "finished")
}

$("again").addEventListener("click", () => {
  cells[4].focus() // the button is about to be hidden
  table.object.call("reset").catch((error) => notify(`The game was not reset: ${error.message}`))
})

$("board").append(...cells)
$("other-table").href = linkToRoom(`table-${Math.random().toString(36).slice(2, 8)}`)
render()
setTimeout(explainWait, 1000)
