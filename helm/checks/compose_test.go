package checks

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

const (
	composeFile = "../../deploy/compose.yaml"
	dockerfile  = "../../deploy/Dockerfile"
)

// compose lists the fields that deploy/compose.yaml may use.
type compose struct {
	Name        string         `json:"name"`
	Node        any            `json:"x-node"`
	Environment any            `json:"x-environment"`
	Volumes     map[string]any `json:"volumes"`
	Secrets     map[string]struct {
		File string `json:"file"`
	} `json:"secrets"`
	Services map[string]composeService `json:"services"`
}

type composeService struct {
	Image string `json:"image"`
	Build struct {
		Context    string `json:"context"`
		Dockerfile string `json:"dockerfile"`
	} `json:"build"`
	User        string            `json:"user"`
	ReadOnly    bool              `json:"read_only"`
	CapDrop     []string          `json:"cap_drop"`
	SecurityOpt []string          `json:"security_opt"`
	Secrets     []string          `json:"secrets"`
	Restart     string            `json:"restart"`
	StopGrace   string            `json:"stop_grace_period"`
	Environment map[string]string `json:"environment"`
	Ports       []string          `json:"ports"`
	Volumes     []string          `json:"volumes"`
	Health      struct {
		Test        []string `json:"test"`
		Interval    string   `json:"interval"`
		Timeout     string   `json:"timeout"`
		Retries     int      `json:"retries"`
		StartPeriod string   `json:"start_period"`
	} `json:"healthcheck"`
}

func readCompose(t testing.TB) string {
	t.Helper()
	text, err := os.ReadFile(composeFile)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// dockerfileEnv returns the variables that an image sets.
func dockerfileEnv(t testing.TB, path string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	environment := make(map[string]string)
	for _, match := range regexp.MustCompile(`\b(HOLDFAST_\w+)=(\S+)`).FindAllStringSubmatch(string(text), -1) {
		environment[match[1]] = match[2]
	}
	if environment["HOLDFAST_DATA"] == "" {
		t.Fatalf("%s does not set HOLDFAST_DATA", path)
	}
	return environment
}

func composeProblems(t testing.TB, text string, b binary, image string, imageEnv map[string]string) (problems []string) {
	t.Helper()
	report := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	var c compose
	if err := yaml.UnmarshalStrict([]byte(text), &c); err != nil {
		return []string{err.Error()}
	}
	names := slices.Sorted(maps.Keys(c.Services))
	if len(names) != 3 {
		report("%d nodes, want 3", len(names))
	}
	taken := make(map[string]string)
	once := func(node, what string) {
		if taken[what] != "" {
			report("%s and %s both have %s", taken[what], node, what)
		}
		taken[what] = node
	}
	for _, name := range names {
		s := c.Services[name]
		report := func(format string, args ...any) { report(name+": "+format, args...) }
		if s.Image != "${HOLDFAST_IMAGE:-"+image+"}" {
			report("the image is %s, want %s", s.Image, image)
		}
		if _, err := os.Stat(filepath.Join(filepath.Dir(composeFile), s.Build.Context, s.Build.Dockerfile)); err != nil {
			report("nothing to build: %v", err)
		}
		if s.User != "65532:65532" || !s.ReadOnly || !slices.Equal(s.CapDrop,
			[]string{"ALL"}) || !slices.Contains(s.SecurityOpt, "no-new-privileges:true") {
			report("excessive privileges: %+v", s)
		}
		if s.Restart != "unless-stopped" {
			report("restart is %q", s.Restart)
		}
		for _, port := range s.Ports {
			once(name, "port "+port)
			if !regexp.MustCompile(`^127\.0\.0\.1:\d+:8080$`).MatchString(port) {
				report("port %s is not the public listener on loopback", port)
			}
		}
		if len(s.Ports) != 1 || len(s.Volumes) != 1 {
			report("%d ports and %d volumes, want one of each", len(s.Ports), len(s.Volumes))
		}
		for _, volume := range s.Volumes {
			once(name, "volume "+volume)
			source, target, _ := strings.Cut(volume, ":")
			if _, ok := c.Volumes[source]; !ok || target != imageEnv["HOLDFAST_DATA"] {
				report("volume %s is undefined or not mounted at the data directory", volume)
			}
		}
		for _, secret := range s.Secrets {
			if file := c.Secrets[secret].File; file == "" || !strings.Contains(text, secret) {
				report("secret %s is undefined", secret)
			}
		}
		if s.Environment["HOLDFAST_NAME"] != name {
			report("the node is called %q", s.Environment["HOLDFAST_NAME"])
		}
		var seeds []string
		for _, n := range names {
			seeds = append(seeds, n+":7946")
		}
		if s.Environment["HOLDFAST_JOIN"] != strings.Join(seeds, ",") || s.Environment["HOLDFAST_BOOTSTRAP_EXPECT"] != strconv.Itoa(len(names)) {
			report("join settings do not cover all nodes: %v", s.Environment)
		}
		problems = append(problems, b.serviceProblems(t, name, s, imageEnv)...)
		problems = append(problems, b.timeoutProblems(t, name, s)...)
	}
	return problems
}

// serviceProblems runs the real binary with the service's environment and health check.
func (b binary) serviceProblems(t testing.TB, name string, s composeService, imageEnv map[string]string) (problems []string) {
	t.Helper()
	nowhere := filepath.Join(t.TempDir(), "secrets")
	environment := maps.Clone(imageEnv)
	for variable, value := range s.Environment {
		if _, ok := b.flags[variable]; !ok {
			problems = append(problems, fmt.Sprintf("%s: unknown variable %s", name, variable))
		}
		path, isSecret := strings.CutPrefix(value, "/run/secrets/")
		if isSecret && !slices.Contains(s.Secrets, path) {
			problems = append(problems, fmt.Sprintf("%s: secret %s is not mounted", name, value))
		}
		if isSecret {
			value = filepath.Join(nowhere, path)
		}
		environment[variable] = value
	}
	// With a valid configuration, the first error is the missing secret file.
	if output, code := b.run(t, environment, "serve"); code != 1 || !strings.Contains(output, nowhere) {
		problems = append(problems, fmt.Sprintf("%s: output %q, exit code %d; want an error about the secret files", name, output, code))
	}
	if len(s.Health.Test) < 2 || s.Health.Test[0] != "CMD" || s.Health.Test[1] != "/holdfast" {
		return append(problems, fmt.Sprintf("%s: the health check is %v", name, s.Health.Test))
	}
	if output, code := b.run(t, map[string]string{"HOLDFAST_ADMIN": "127.0.0.1:1"}, s.Health.Test[2:]...); code != 1 {
		problems = append(problems,
			fmt.Sprintf("%s: health check %v without a node: output %q, exit code %d, want 1", name, s.Health.Test, output, code))
	}
	return problems
}

// timeoutProblems reports timeouts that would cut short a graceful shutdown or a health check.
func (b binary) timeoutProblems(t testing.TB, name string, s composeService) (problems []string) {
	t.Helper()
	const handover, cleanup, healthTimeout = 10 * time.Second, 12 * time.Second, 5 * time.Second // see docs/operations/operating.md
	stop := handover + cleanup
	for _, variable := range []string{"HOLDFAST_STOP_TIMEOUT", "HOLDFAST_CLOSE_SPREAD"} {
		value, set := s.Environment[variable]
		if !set {
			value = b.flags[variable]
		}
		stop += duration(t, value)
	}
	if grace := duration(t, s.StopGrace); grace <= stop {
		problems = append(problems, fmt.Sprintf("%s: killed after %v, and a stop may take %v", name, grace, stop))
	}
	if timeout := duration(t,
		s.Health.Timeout); timeout <= healthTimeout || duration(t, s.Health.Interval) <= 0 || duration(t,
		s.Health.StartPeriod) <= 0 || s.Health.Retries < 1 {
		problems = append(problems, fmt.Sprintf("%s: the health check's times are %+v", name, s.Health))
	}
	return problems
}

func duration(t testing.TB, text string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Errorf("%q: %v", text, err)
	}
	return d
}

// imageOf returns the chart's default image.
func imageOf(t testing.TB) string {
	t.Helper()
	c := loadChart(t)
	repository, _ := get(c.Values, "image repository").(string)
	return repository + ":" + c.Metadata.AppVersion
}

func TestCompose(t *testing.T) {
	b, text, image, environment := buildBinary(t), readCompose(t), imageOf(t), dockerfileEnv(t, dockerfile)
	for _, problem := range composeProblems(t, text, b, image, environment) {
		t.Error(problem)
	}
	for name, edit := range map[string][2]string{
		"an unknown field":         {"read_only:", "readonly:"},
		"another image":            {"holdfast:0.1.0", "holdfast:latest"},
		"nothing to build":         {"deploy/Dockerfile", "Dockerfile"},
		"root":                     {`user: "65532:65532"`, `user: "0:0"`},
		"a writable file system":   {"read_only: true", "read_only: false"},
		"capabilities":             {"cap_drop: [ALL]", "cap_drop: []"},
		"no restart":               {"unless-stopped", "no-thanks"},
		"an unknown variable":      {"HOLDFAST_BOOTSTRAP_EXPECT", "HOLDFAST_BOOTSTRAP"},
		"a bad value":              {"HOLDFAST_JOIN:", "HOLDFAST_SHARDS: seven\n  HOLDFAST_JOIN:"},
		"a value out of bounds":    {"HOLDFAST_JOIN:", "HOLDFAST_SHARDS: \"7\"\n  HOLDFAST_JOIN:"},
		"a node that is not there": {"node-3:7946", "node-4:7946"},
		"a duplicate name":         {"HOLDFAST_NAME: node-2", "HOLDFAST_NAME: node-1"},
		"no secret":                {"secrets: [cluster.key, admin.token]", "secrets: [cluster.key]"},
		"an undefined secret":      {"file: secrets/cluster.key", "file: \"\""},
		"an exposed port":          {`"127.0.0.1:8180:8080"`, `"8180:8080"`},
		"a port twice":             {"127.0.0.1:8180", "127.0.0.1:8080"},
		"a volume twice":           {`"node-2:/data"`, `"node-1:/data"`},
		"data elsewhere":           {`"node-2:/data"`, `"node-2:/var"`},
		"too short a grace period": {"stop_grace_period: 45s", "stop_grace_period: 43s"},
		"a longer stop":            {"HOLDFAST_JOIN:", "HOLDFAST_STOP_TIMEOUT: 30s\n  HOLDFAST_JOIN:"},
		"a short health timeout":   {"timeout: 6s", "timeout: 5s"},
		"an unknown command":       {"/holdfast, health]", "/holdfast, wealth]"},
	} {
		broken := strings.Replace(text, edit[0], edit[1], 1)
		if broken == text || len(composeProblems(t, broken, b, image, environment)) == 0 {
			t.Errorf("%s: not detected", name)
		}
	}
}
