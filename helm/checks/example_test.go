package checks

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
)

const exampleDir = "../../deploy/examples/quiz"

// The quiz example's values render, and its image sets the same variables as Holdfast's.
func TestExample(t *testing.T) {
	values, err := os.ReadFile(filepath.Join(exampleDir, "values.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	r := mustRender(t, loadChart(t), parseValues(t, string(values)))
	expect(t, r, `StatefulSet/holdfast spec template spec containers holdfast image = registry.example.com/quiz:1`)
	expect(t, r, `Ingress/holdfast spec rules 0 host = quiz.example.com`)
	newInspector(t).all(t, r)
	if got, want := dockerfileEnv(t, filepath.Join(exampleDir, "Dockerfile")), dockerfileEnv(t, dockerfile); !maps.Equal(got, want) {
		t.Errorf("the image sets %v, want %v", got, want)
	}
}
