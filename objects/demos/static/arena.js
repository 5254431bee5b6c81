// Runs the page of the game template, objects/demos/arena/game/web, in the frame of the demos. This file
// takes the place of its main.js.

import { startGame } from "./arena/game.js"
import { Connection } from "./connection.js"
import { $, notify, setText, setUserName, userName } from "./page.js"

$("panels").prepend($("connection"))

// The demos have no authentication, so each tab makes up a subject.
if (!sessionStorage.getItem("player")) sessionStorage.setItem("player", crypto.getRandomValues(new BigUint64Array(1))[0].toString(36))

const connection = new Connection("ArenaPlayer", sessionStorage.getItem("player"), { onClose() {} })
startGame(connection.object, connection.socket)

// During a match, the panel shows the node that runs the room, which it learns as a spectator.
connection.socket.channel("profile").on("value", ({ name, place }) => {
  connection.follow(place && ["ArenaRoom", place.room])
  setText($("user"), name)
})

// All demos share the user's name.
connection.object.call("rename", userName()).catch((error) => notify(`Your name could not be set: ${error.message}`))
$("nickname").addEventListener("change", ({ target }) => target.value.trim() && setUserName(target.value))
