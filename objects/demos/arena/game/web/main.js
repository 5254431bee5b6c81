// Signs in, and starts the game. The types in api.d.ts are generated from the Go code; see the README.

import { Client } from "/holdfast/client.js"
import { showFailure, startGame } from "./game.js"

/** @type {Client<import("./api.js").Classes>} */
const client = new Client()

try {
  const { subject } = await client.signInAsGuest()
  const player = client.object("ArenaPlayer", subject)
  startGame(player, player.connect())
} catch (error) {
  showFailure(`You could not be signed in. ${error}`, "Try again")
}
