package checks

import (
	"maps"
	"os"
	"testing"
)

// The values of the game template render, and a generated module's image sets the same variables as Holdfast's.
func TestGameTemplate(t *testing.T) {
	values, err := os.ReadFile("../../objects/demos/arena/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	r := mustRender(t, loadChart(t), parseValues(t, string(values)))
	expect(t, r, `StatefulSet/holdfast spec template spec containers holdfast image = newmodule:devel`)
	newInspector(t).all(t, r)
	if got, want := dockerfileEnv(t, "../../cmd/newmodule/Dockerfile"), dockerfileEnv(t, dockerfile); !maps.Equal(got, want) {
		t.Errorf("the image sets %v, want %v", got, want)
	}
}
