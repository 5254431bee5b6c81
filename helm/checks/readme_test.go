package checks

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var relativeLink = regexp.MustCompile(`\]\(([^):#]+)(?:#[^)]*)?\)`)

// deploy/README.md has valid links, mentions every file in deploy, and creates the required
// secrets.
func TestDeployReadme(t *testing.T) {
	const dir = "../../deploy"
	content, err := os.ReadFile(filepath.Join(dir, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	text := string(content)
	links := relativeLink.FindAllStringSubmatch(text, -1)
	for _, link := range links {
		if _, err := os.Stat(filepath.Join(dir, link[1])); err != nil {
			t.Errorf("broken link: %v", err)
		}
	}
	if len(links) < 10 {
		t.Errorf("found only %d links; has the format changed?", len(links))
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		name := entry.Name()
		left := name == "README.md" || name == "secrets" || name == "image" && strings.Contains(text, "make image")
		if !left && !strings.Contains(text, name) {
			t.Errorf("deploy/%s is not in deploy/README.md", name)
		}
	}
	set := mustRender(t, loadChart(t), parseValues(t, manifestValues)).must(t, "StatefulSet/holdfast")
	secret, _ := set.get("spec template spec volumes secret secret").(map[string]any)
	name, _ := secret["secretName"].(string)
	if name == "" || !strings.Contains(text, "kubectl create secret generic "+name+" ") {
		t.Errorf("the command that makes the secret %q is not there", name)
	}
	items, _ := secret["items"].([]any)
	for _, item := range items {
		if key, _ := get(item, "key").(string); key == "" || !strings.Contains(text, "--from-literal="+key+"=") {
			t.Errorf("the command does not make %q", key)
		}
	}
	// The Compose file and the README give the same commands.
	for _, line := range []string{
		"mkdir -m 700 secrets",
		"for f in cluster.key admin.token; do head -c 32 /dev/urandom | base64 >secrets/$f; done", "chmod 644 secrets/*",
	} {
		if !strings.Contains(text, line) || !strings.Contains(readCompose(t), line) {
			t.Errorf("deploy/README.md or deploy/compose.yaml does not have %q", line)
		}
	}
}

// Somebody may know the key of a hash that is printed in the chart, and somebody else will copy it.
func TestChartHasNoExampleCredential(t *testing.T) {
	for _, name := range []string{"README.md", "UPGRADING.md", "values.yaml"} {
		content, err := os.ReadFile(filepath.Join("../holdfast", name))
		if err != nil {
			t.Fatal(err)
		}
		if found := regexp.MustCompile(`[0-9a-f]{64}|hf_[-\w]{16}`).Find(content); found != nil {
			t.Errorf("%s has the credential %s", name, found)
		}
	}
}
