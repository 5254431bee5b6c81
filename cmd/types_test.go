package cmd_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
)

type (
	coins struct {
		Coins int `json:"coins"`
	}
	gold struct {
		Coins int `json:"gold"`
	}
)

// gameProgram returns a program with one class, one method and one channel.
func gameProgram[In, Out, Payload any](class, method, channel string) cmd.Program {
	c := actor.ClassOf(func(context.Context, actor.State) (object struct{}, _ error) { return object, nil },
		actor.Method(actor.MethodRef[In, Out](method), func(struct{}, context.Context, In) (out Out, _ error) { return out, nil }))
	c.Channels = []actor.AnyChannel{actor.ChannelRef[Payload](channel)}
	return cmd.Program{Classes: map[string]actor.Class{class: c}}
}

func runTypes(t *testing.T, p cmd.Program, wantCode int, wantText string, args ...string) {
	t.Helper()
	var out bytes.Buffer
	code := cmd.Run(t.Context(), p, append([]string{"types"}, args...), cmd.IOStreams{Stdout: &out, Stderr: &out})
	if code != wantCode || !strings.Contains(out.String(), wantText) {
		t.Errorf("types %q = %d, %q, want %d and %q", args, code, &out, wantCode, wantText)
	}
}

func writeText(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestTypesCommand(t *testing.T) {
	before, after := gameProgram[int, coins, int]("Player", "pay", "wallet"), gameProgram[int, gold, int]("Player", "pay", "wallet")
	file, page := filepath.Join(t.TempDir(), "web", "api.d.ts"), filepath.Join(t.TempDir(), "page.js")
	runTypes(t, before, 0, "pay: (input: number) => Coins")
	runTypes(t, before, 2, "--check requires --output", "--check")
	runTypes(t, before, 1, "without --check", "--check", "--output", file)
	runTypes(t, before, 0, "", "--output", file)
	runTypes(t, after, 1, "does not match", "--check", "--output", file)
	runTypes(t, before, 0, "", "--check", "--output", file)
	runTypes(t, after, 0, "", "--output", file)
	runTypes(t, after, 0, "", "--check", "--output", file)
	runTypes(t, gameProgram[int, int, int]("Player", "no name", "wallet"), 1, `method "no name"`)
	writeText(t, page, "play()")
	runTypes(t, after, 1, "not a generated file", "--output", page)
}

const (
	typedPage = `// @ts-check
import { Client } from "/holdfast/client.js"

/** @type {Client<import("./api.js").Classes>} */
const client = new Client()
const player = client.object("Player", "ada")
const paid = await player.call("pay", { coins: 1 })
paid.coins.toFixed()
const socket = player.connect()
socket.channel("wallet").on("value", (wallet) => wallet.coins.toFixed())
socket.channel("wallet/ada").on("publication", (wallet, { offset }) => wallet.coins * offset)
socket.channel("wallet").on("presence", ({ count }) => count.toFixed())
/** @type {[Client, import("/holdfast/client.js").Socket]} */
export const untyped = [client, socket]
`
	typedPageConfig = `{"compilerOptions": {
  "strict": true, "checkJs": true, "noEmit": true, "target": "es2022", "module": "preserve", "types": [], "skipLibCheck": true,
  "exactOptionalPropertyTypes": true, "erasableSyntaxOnly": true, "paths": {"/holdfast/client.js": ["./.client/client.ts"]}}}`
)

func TestRenamingBreaksTheTypeCheck(t *testing.T) {
	const tsc = "../transport/client/js/node_modules/.bin/tsc"
	if _, err := os.Stat(tsc); err != nil || testing.Short() {
		t.Skip("needs npm packages: run make test-all")
	}
	variants := map[string]struct {
		program cmd.Program
		lines   []string // of the page, with an error
	}{
		"nothing":  {gameProgram[coins, coins, coins]("Player", "pay", "wallet"), nil},
		"class":    {gameProgram[coins, coins, coins]("User", "pay", "wallet"), []string{"6"}},
		"method":   {gameProgram[coins, coins, coins]("Player", "spend", "wallet"), []string{"7"}},
		"argument": {gameProgram[gold, coins, coins]("Player", "pay", "wallet"), []string{"7"}},
		"result":   {gameProgram[coins, gold, coins]("Player", "pay", "wallet"), []string{"8"}},
		"channel":  {gameProgram[coins, coins, coins]("Player", "pay", "purse"), []string{"10", "11", "12"}},
		"payload":  {gameProgram[coins, coins, gold]("Player", "pay", "wallet"), []string{"10", "11"}},
	}
	dir := t.TempDir()
	writeText(t, filepath.Join(dir, "tsconfig.json"), typedPageConfig)
	for name, v := range variants {
		runTypes(t, v.program, 0, "", "--output", filepath.Join(dir, name, "api.d.ts"), "--client", filepath.Join(dir, ".client"))
		writeText(t, filepath.Join(dir, name, "page.js"), typedPage)
	}
	out, _ := exec.Command(tsc, "--project", dir).CombinedOutput() // its errors are the result
	wantErrors := 0
	for name, v := range variants {
		wantErrors += len(v.lines)
		for _, line := range v.lines {
			if !bytes.Contains(out, []byte("/"+name+"/page.js("+line+",")) {
				t.Errorf("after renaming the %s, tsc reports no error in line %s", name, line)
			}
		}
	}
	if got := bytes.Count(out, []byte("error TS")); got != wantErrors || t.Failed() {
		t.Errorf("tsc reports %d errors, want %d:\n%s", got, wantErrors, out)
	}
}
