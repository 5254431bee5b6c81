package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
)

// selectClasses returns the classes that --builtin-classes names.
func selectClasses(all map[string]actor.Class, names []string) (map[string]actor.Class, error) {
	selected := make(map[string]actor.Class)
	switch strings.Join(names, ",") {
	case "all":
		return all, nil
	case "none":
		return selected, nil
	}
	for _, name := range names {
		if class, ok := all[name]; ok {
			selected[name] = class
		}
	}
	if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return all[name].New == nil }) {
		return nil, fmt.Errorf("--builtin-classes is %q: want all, none, or a list of %s",
			strings.Join(names, ","), strings.Join(slices.Sorted(maps.Keys(all)), ", "))
	}
	return selected, nil
}
