package adminapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type wallet struct {
	state actor.State
	coins int
}

func (w *wallet) Authorize(_ context.Context, access actor.Access) error {
	if w.state.Name() == "private" || access.FromObject {
		return actor.ErrForbidden
	}
	return nil
}

func (w *wallet) add(_ context.Context, coins int) (int, error) {
	switch {
	case coins < 0:
		return 0, &actor.Error{Status: http.StatusConflict, Code: "negative", Message: "No debts."}
	case coins > 100:
		return 0, errors.New("too rich")
	}
	w.coins += coins
	return w.coins, nil
}

func (*wallet) who(ctx context.Context, _ string) (actor.Identity, error) {
	return actor.IdentityOf(ctx), nil
}

// startWallets starts a node that has a token "ROLE-token-of-a-test" for each role, and files for its logs.
func startWallets(t *testing.T) (node *holdfast.Node, audit, log *os.File) {
	t.Helper()
	dir, tokens := t.TempDir(), ""
	for _, role := range []admin.Role{admin.RoleRead, admin.RoleOperate, admin.RoleData} {
		line, _ := admin.TokenLine(role.String()+"-user", role, role.String()+"-token-of-a-test")
		tokens += line
	}
	audit, auditErr := os.Create(filepath.Join(dir, "audit"))
	log, logErr := os.Create(filepath.Join(dir, "log"))
	if err := errors.Join(auditErr, logErr, os.WriteFile(filepath.Join(dir, "tokens"), []byte(tokens), 0o600)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { audit.Close(); log.Close() })
	class := actor.ClassOf(func(_ context.Context, state actor.State) (*wallet, error) { return &wallet{state: state}, nil },
		actor.Method("who", (*wallet).who), actor.Method("add", (*wallet).add), actor.Method("mint", (*wallet).add).Internal())
	protected := class
	protected.Protected = true
	node, err := holdfast.Start(t.Context(), holdfast.Config{
		Dir: t.TempDir(), Name: "n1", AdminAddr: "127.0.0.1:0", Shards: 1, Classes: map[string]actor.Class{"Wallet": class, "Vault": protected},
		AdminTokensFile: filepath.Join(dir, "tokens"), AuditLog: audit, Log: slog.New(slog.NewTextHandler(log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	return node, audit, log
}

func TestInvoke(t *testing.T) {
	node, audit, log := startWallets(t)
	const invoke = "POST /object/invoke?class=Wallet&name=ada&method="
	for _, c := range []struct {
		role, request, body string
		status              int
		want                string
	}{
		{"read", "GET /object/methods?class=Wallet&name=ada", "", 200, `{"methods":["add","who"]}`},
		{"read", invoke + "add", "10", 403, "role_required"},
		{"operate", invoke + "add", "20", 403, "role_required"},
		{"data", invoke + "mint", "30", 409, "other objects"},
		{"data", invoke + "add", "5", 200, `{"result":5,"error":null}`}, // so none of the above has run
		{"data", invoke + "add", "", 200, `{"result":5,"error":null}`},
		{"data", invoke + "who", `"top-secret"`, 200, `"Issuer":"holdfast:admin","Subject":"admin:data-user"`},
		{"data", invoke + "add", "-1", 200, `{"result":null,"error":{"status":409,"code":"negative","message":"No debts."`},
		{"data", invoke + "add", "101", 503, "outcome_unknown"},
		{"data", invoke + "add", "3.14159265358979", 409, "Invalid argument"},
		{"data", invoke + "add", "top-secret", 400, "bad_argument"},
		{"data", invoke + "add", strings.Repeat("1", 1<<20+1), 400, "bad_argument"},
		{"data", invoke + "take", "1", 409, "Unknown method"},
		{"data", invoke + "%23target", "1", 400, "bad_method"},
		{"data", "POST /object/invoke?class=Wallet&name=private&method=add", "1", 409, "not allowed"},
		{"data", "POST /object/invoke?class=Vault&name=ada&method=add", "1", 403, "protected"},
		{"data", "POST /object/invoke?class=Purse&name=ada&method=add", "1", 404, "unknown_class"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		r, _ := http.NewRequestWithContext(t.Context(), method, "http://"+node.AdminAddr().String()+admin.Prefix+path, strings.NewReader(c.body))
		r.Header.Set("Authorization", "Bearer "+c.role+"-token-of-a-test")
		r.Close = true
		response, err := (&http.Client{Transport: new(http.Transport)}).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		var got bytes.Buffer
		if _ = json.Compact(&got, body); response.StatusCode != c.status || !strings.Contains(got.String(), c.want) {
			t.Errorf("%s %.20s as %s = %d %s, want %d and %s", c.request, c.body, c.role, response.StatusCode, body, c.status, c.want)
		}
	}
	node.Close() // the last records are written after their responses
	records, _ := os.ReadFile(audit.Name())
	for _, want := range []string{
		`"denied".*"operator":"operate-user".*method=add","status":403`,
		`"started".*"operator":"data-user","role":"data".*/object/invoke.*name=ada.*method=who"`,
		`"finished".*"operator":"data-user".*method=who","status":200`,
	} {
		if !regexp.MustCompile(want).Match(records) {
			t.Errorf("the audit log lacks %s:\n%s", want, records)
		}
	}
	entries, _ := os.ReadFile(log.Name())
	if found := regexp.MustCompile(`.*(top-secret|3\.14159265358979).*`).Find(append(records, entries...)); found != nil {
		t.Errorf("a log has an argument: %s", found)
	}
}
