package deployments

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

func version(n int) Version {
	return Version{ID: fmt.Sprintf("%064x", n), Created: time.Unix(int64(n), 0).UTC()}
}

func TestProject(t *testing.T) {
	p := new(Project)
	now := time.Unix(1, 0).UTC()
	p.addVersion(version(1))
	if err := p.deploy(version(1), 100, 0, now); err != nil {
		t.Fatal(err)
	}
	if err := p.deploy(version(1), 100, 0, now); !errors.Is(err, errConcurrentDeploy) {
		t.Errorf("a deployment based on a stale number: %v, want errConcurrentDeploy", err)
	}
	for n := range 2 * MaxVersions {
		p.addVersion(version(n + 2))
	}
	if len(p.Versions) != MaxVersions || p.Versions[0].ID != version(1).ID {
		t.Errorf("%d versions from %s on, want %d and the one that runs", len(p.Versions), p.Versions[0].ID, MaxVersions)
	}
	p.addVersion(version(1))
	if len(p.Versions) != MaxVersions || p.Versions[MaxVersions-1].ID != version(1).ID {
		t.Error("a version that is uploaded again is not the last")
	}
	for _, step := range []struct {
		version, percent int
		want             string
	}{{1, 10, "no other version"}, {200, 0, "want 1 to 100"}, {200, 10, ""}, {200, 50, ""}, {201, 20, ""}, {201, 100, ""}} {
		err := p.deploy(version(step.version), step.percent, p.Deployed.Number, now)
		if (err == nil) != (step.want == "") || err != nil && !strings.Contains(err.Error(), step.want) {
			t.Errorf("%d%% of the objects for version %d: %v, want %q", step.percent, step.version, err, step.want)
		}
		if err == nil && step.percent < 100 && p.Deployed.Rest != version(1).ID {
			t.Errorf("the rest of the objects runs %s", p.Deployed.Rest)
		}
	}
	if p.Previous != version(1).ID || p.Deployed.Rest != "" {
		t.Errorf("before the last version %s ran, and the rest runs %q", p.Previous, p.Deployed.Rest)
	}
	data, err := p.encode()
	if err != nil {
		t.Fatal(err)
	}
	again, err := decodeProject(data)
	if err != nil || again.Deployed != p.Deployed || len(again.Versions) != MaxVersions {
		t.Errorf("Decode = %+v, %v", again, err)
	}
	if _, err := p.Find("00"); !errors.Is(err, errAmbiguous) {
		t.Errorf("Find of an ambiguous prefix: %v", err)
	}
	if _, err := p.Find("x"); !errors.Is(err, errNoVersion) {
		t.Errorf("Find of an unknown prefix: %v", err)
	}
	if v, err := p.Find(strings.ToUpper(version(150).ID)); err != nil || v != version(150) {
		t.Errorf("Find = %v, %v", v, err)
	}
	if _, err := decodeProject([]byte(`{"format":2}`)); err == nil || !strings.Contains(err.Error(), "upgrade the node") {
		t.Errorf("Decode of a later format: %v", err)
	}
}

func FuzzDecode(f *testing.F) {
	p := new(Project)
	p.addVersion(version(1))
	p.startTrial(version(1))
	data, err := p.encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Add([]byte(`{"format":1,"deployed":{"version":"x"}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := decodeProject(data)
		if err != nil {
			return
		}
		if _, err := p.encode(); err != nil {
			t.Errorf("a decoded project does not encode: %v", err)
		}
		for _, v := range p.Versions {
			if !validVersionID(v.ID) {
				t.Errorf("version %q", v.ID)
			}
		}
	})
}
