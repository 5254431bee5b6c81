import { $, setUserName, userName } from "./page.js"

$("name").value = userName()
$("name").addEventListener("input", () => setUserName($("name").value))

for (const span of document.querySelectorAll(".origin")) span.textContent = location.origin
