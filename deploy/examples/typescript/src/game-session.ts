import { ClientError, notFound, type Route } from "./lib/http";
import { currentUser } from "./lib/identity";
import type { Fields } from "./lib/json";
import { SocketObject } from "./lib/sockets";

type Mark = "X" | "O";
type Board = (Mark | null)[];

/** The attachment of a socket. */
interface Player {
  id: string;
  symbol: Mark;
  name: string;
}

interface Move {
  playerId: string;
  symbol: Mark;
  position: number;
  timestamp: number;
}

const PLAYERS = 2;
const MARKS: Mark[] = ["X", "O"];
const LINES = [
  [0, 1, 2], [3, 4, 5], [6, 7, 8], // rows
  [0, 3, 6], [1, 4, 7], [2, 5, 8], // columns
  [0, 4, 8], [2, 4, 6], // diagonals
];

/**
 * A game of tic-tac-toe that pauses while a player is disconnected. Only the moves are stored; the
 * rest of the state is derived from them and from the open sockets, so it cannot become stale.
 *
 *     GET  /state
 *     POST /reset
 *
 * Each socket is a player. It sends move, chat and ping. It receives game_state, player_joined,
 * game_started, move, chat, game_reset, player_left, game_paused and pong.
 */
export class GameSession extends SocketObject {
  protected route({ pattern }: Route) {
    switch (pattern) {
      case "GET /state":
        return { gameState: this.state(), playerCount: this.sockets().length };
      case "POST /reset":
        this.ctx.storage.kv.put("moves", []);
        this.broadcast({ type: "game_reset", gameState: this.state() });
        return { success: true };
      default:
        throw notFound();
    }
  }

  protected onConnect(socket: WebSocket) {
    const others = this.sockets().map(playerOf);
    const user = currentUser(this.ctx);
    const symbol = this.freeMark(others, user);
    if (!symbol) throw new ClientError(400, "Game is full");
    const player: Player = { id: user ?? crypto.randomUUID(), symbol, name: `Player ${symbol}` };
    const gameState = this.state();

    this.ctx.acceptWebSocket(socket);
    socket.serializeAttachment(player);
    this.send(socket, { type: "game_state", gameState, playerId: player.id, playerSymbol: symbol });
    this.broadcast({ type: "player_joined", player, playerCount: others.length + 1 });

    const joined = this.state();
    if (joined.status === "playing") this.broadcast({ type: "game_started", gameState: joined });
  }

  protected onMessage(socket: WebSocket, message: Fields) {
    const player = playerOf(socket);
    switch (message.string("type")) {
      case "move":
        return this.move(player, message.index("position"));
      case "chat":
        return this.broadcast({
          type: "chat",
          playerId: player.id,
          playerName: player.name,
          message: message.get("message"),
          timestamp: Date.now(),
        });
      case "ping":
        return this.send(socket, { type: "pong" });
    }
  }

  protected onDisconnect(socket: WebSocket) {
    const playerCount = this.sockets().length;
    this.broadcast({ type: "player_left", playerId: playerOf(socket).id, playerCount });
    if (this.state().status === "waiting") {
      this.broadcast({ type: "game_paused", reason: "Player disconnected" });
    }
  }

  /**
   * Until the game is over, an authenticated player gets back the mark that it has played, and
   * cannot take one that somebody else has played.
   */
  private freeMark(others: Player[], user: string | undefined): Mark | undefined {
    const free = MARKS.filter((mark) => others.every(({ symbol }) => symbol !== mark));
    const { moves, winner } = this.state();
    if (!user || winner) return free[0];
    const playedBy = (mark: Mark) => moves.find(({ symbol }) => symbol === mark)?.playerId;
    return free.find((mark) => playedBy(mark) === user) ?? free.find((mark) => !playedBy(mark));
  }

  private move({ id: playerId, symbol }: Player, position: number | undefined) {
    const { status, board, currentPlayer, moves } = this.state();
    if (status !== "playing") throw new ClientError(400, "Game is not in progress");
    if (symbol !== currentPlayer) throw new ClientError(400, "Not your turn");
    if (position === undefined || board[position] !== null) {
      throw new ClientError(400, "Invalid move");
    }
    moves.push({ playerId, symbol, position, timestamp: Date.now() });
    this.ctx.storage.kv.put("moves", moves);
    this.broadcast({ type: "move", playerId, position, symbol, gameState: this.state() });
  }

  private state() {
    const moves = this.ctx.storage.kv.get<Move[]>("moves") ?? [];
    const board: Board = Array(9).fill(null);
    for (const { position, symbol } of moves) board[position] = symbol;

    const last = moves.at(-1)?.symbol ?? "O";
    const winner = winnerOf(board);
    if (winner) return { status: "finished", board, currentPlayer: last, winner, moves };
    const status = this.sockets().length === PLAYERS ? "playing" : "waiting";
    return { status, board, currentPlayer: opponent(last), winner, moves };
  }
}

function playerOf(socket: WebSocket): Player {
  return socket.deserializeAttachment();
}

function opponent(mark: Mark): Mark {
  return mark === "X" ? "O" : "X";
}

function winnerOf(board: Board): Mark | "draw" | null {
  for (const line of LINES) {
    const mark = board[line[0]];
    if (mark && line.every((cell) => board[cell] === mark)) return mark;
  }
  return board.includes(null) ? null : "draw";
}
