package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/client"
)

// SocketMessage is a write, whose count it broadcasts.
func (j journal) SocketMessage(ctx context.Context, _ actor.Socket, _ actor.Message) error {
	if err := j.Alarm(ctx, actor.AlarmInfo{}); err != nil {
		return err
	}
	count, _, err := actor.Get[int](ctx, j.storage, "count")
	return errors.Join(err, j.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: fmt.Append(nil, count)}, actor.BroadcastOptions{}))
}

// member is a library client of journal 0.
type member struct {
	*client.Socket

	t      *testing.T
	client *client.Client
}

func (c testCluster) join(url string) member {
	c.t.Helper()
	library, err := client.New(client.Config{Endpoints: []string{url}, Transport: &http.Transport{DialContext: c.Dial}})
	if err != nil {
		c.t.Fatal(err)
	}
	return member{library.Object("Journal", "0").Connect(client.SocketOptions{Path: "?socket"}), c.t, library}
}

func (m member) send(n int) {
	m.t.Helper()
	for range n {
		if err := errors.Join(m.Send(m.t.Context(), actor.Message{Kind: actor.Text}), m.Flush(m.t.Context())); err != nil {
			m.t.Fatal(err)
		}
	}
}

// received returns the messages and resets that arrive until there is a pause.
func (m member) received() string {
	var all []string
	for {
		ctx, cancel := context.WithTimeout(m.t.Context(), 6*time.Second)
		message, err := m.Receive(ctx)
		cancel()
		if _, reset := errors.AsType[*client.ResetError](err); reset {
			message.Data = []byte("reset")
		} else if err != nil {
			return strings.Join(all, " ")
		}
		all = append(all, string(message.Data))
	}
}

// Five broadcasts are undone. One client returns and sends seven, and then the other one returns.
func TestSessionsEndWithTheirHistory(t *testing.T) {
	type scene struct {
		testCluster

		location string
		restore  *holdfast.RestoreConfig
		offline  cluster.Config
		good     time.Time
	}
	for name, undo := range map[string]func(s *scene) error{
		"restore cluster": func(s *scene) error {
			s.Node("a").Kill()
			s.Remove("a")
			s.restore = &holdfast.RestoreConfig{Location: s.location, At: s.good}
			s.Add("a", 1, "a").Start()
			return nil
		},
		"restore object": func(s *scene) error {
			from, id := openArchive(s.t, s.location), s.Any().Object("Journal", "0").ID()
			point, err := from.Resolve(s.t.Context(), archive.Selection{At: s.good, Object: &id})
			if err != nil {
				return err
			}
			var stream bytes.Buffer
			exportErr := from.ExportObject(s.t.Context(), point, store.Config{Dir: "state", FS: clustersim.NewDisk()}, &stream, nil)
			_, err = s.try(http.MethodPost, s.Node("a").AdminURL()+"/api/v1/object/import?class=Journal&name=0&replace=true", &stream)
			return errors.Join(exportErr, err)
		},
		"recover": func(s *scene) error { // from node c, which has missed the broadcasts
			s.Node("a").Kill()
			s.Node("b").Kill()
			s.Remove("a")
			s.Remove("b")
			recovery, err := cluster.PlanRecovery(s.offline, nil)
			if err != nil {
				return err
			}
			err = errors.Join(recovery.Apply(), recovery.Close())
			s.Node("c").Start()
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, location string) {
				s, nodes := &scene{location: location}, "a"
				if name == "recover" {
					nodes = "abc"
				}
				s.testCluster = startCluster(t, nodes, 1, func(cfg *holdfast.Config) {
					continuously(location)(cfg)
					cfg.Restore = s.restore
					if cfg.Name == "c" {
						extras := internalnode.ExtrasOf(&cfg.Internal)
						s.offline = cluster.Config{Dir: cfg.Dir, FS: extras.FS, Control: extras.Control, Log: cfg.Log}
					}
				})
				defer s.Close()
				time.Sleep(rpo)
				first, second := s.join(s.Node("a").URL()), s.join(s.Node("a").URL())
				defer first.Close(t.Context())
				defer second.Close(t.Context())
				time.Sleep(time.Second)
				first.send(1)
				time.Sleep(time.Second)
				s.good = time.Now()
				if name == "recover" {
					s.Node("c").Stop()
				}
				time.Sleep(time.Second)
				first.send(5)
				if got := first.received() + ", " + second.received(); got != "1 2 3 4 5 6, 1 2 3 4 5 6" {
					t.Fatalf("the clients have received %q", got)
				}
				if err := errors.Join(second.client.SetEndpoints([]string{"http://nowhere:80"}), undo(s)); err != nil {
					t.Fatal(err)
				}
				endpoints := []string{s.Node(s.Up()[0]).URL()}
				if err := first.client.SetEndpoints(endpoints); err != nil {
					t.Fatal(err)
				}
				if got := first.received(); got != "reset" {
					t.Fatalf("the first client gets %q, want a reset", got)
				}
				first.send(7)
				if err := second.client.SetEndpoints(endpoints); err != nil {
					t.Fatal(err)
				}
				got := second.received()
				first.send(1)
				// The count includes the close events of the two old sockets.
				if got += " " + second.received(); got != "reset 11" {
					t.Errorf("the second client gets %q, want a reset and then 11", got)
				}
			})
		})
	}
}

// A restore to a time before a revocation does not revive the credential, nor does a restore of the
// cluster from which the revoking one was restored.
func TestRevocationsSurviveRestore(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		const secret = "0123456789abcdef0123456789abcdef"
		dir, credentials := t.TempDir(), make(map[string]string)
		key, line, err := auth.NewAPIKey("billing")
		credentials["key:billing"] = key
		for _, subject := range []string{"thief", "second thief", "pardoned"} {
			token, signErr := auth.SignToken(secret, auth.TokenRequest{Issuer: "holdfast", Audience: "holdfast", Subject: subject, Lifetime: time.Hour})
			credentials[subject], err = token, errors.Join(err, signErr)
		}
		for name, content := range map[string]string{"rules": `{"rules": [{"class": "*", "name": "*"}]}`, "secret": secret, "keys": line} {
			err = errors.Join(err, os.WriteFile(dir+"/"+name, []byte(content), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
		start := func(from *holdfast.RestoreConfig) testCluster {
			return startCluster(t, "a", 1, func(cfg *holdfast.Config) {
				continuously(location)(cfg)
				cfg.Restore = from
				cfg.Auth = &holdfast.AuthConfig{RulesFile: dir + "/rules", KeysFile: dir + "/keys", JWT: &holdfast.JWTConfig{SecretFile: dir + "/secret"}}
			})
		}
		change := func(c testCluster, method, subject string) {
			if _, err := c.try(method, c.Node("a").AdminURL()+"/api/v1/revocations?subject="+strings.ReplaceAll(subject, " ", "+"), nil); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * rpo)
		}
		expect := func(c testCluster, accepted ...string) {
			for subject, token := range credentials {
				_, err := c.try(http.MethodGet, c.Node("a").URL()+"/objects/Journal/0/", nil, "Authorization", "Bearer "+token)
				if want := strings.Contains(","+strings.Join(accepted, ",")+",", ","+subject+","); (err == nil) != want {
					t.Errorf("a request of %q gives %v, want it accepted: %v", subject, err, want)
				}
			}
		}
		c := start(nil)
		change(c, http.MethodPost, "pardoned")
		from := &holdfast.RestoreConfig{Location: location, Cluster: c.Any().ClusterID(), At: time.Now()}
		time.Sleep(time.Second)
		change(c, http.MethodDelete, "pardoned")
		change(c, http.MethodPost, "thief")
		change(c, http.MethodPost, "key:billing")
		c.Close()

		c = start(from)
		expect(c, "second thief", "pardoned")
		change(c, http.MethodPost, "second thief")
		c.Close()

		c = start(from)
		defer c.Close()
		expect(c, "pardoned")
	})
}
