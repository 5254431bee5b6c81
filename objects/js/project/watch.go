package project

import (
	"encoding/json"
	"path/filepath"
)

// WatchDirs returns the input directories of the project's build command: build.watch_dir, which
// defaults to src. It returns nil if there is no build command.
func (p *Project) WatchDirs() (dirs []string) {
	build := p.settings.Build
	if build.Command == "" {
		return nil
	}
	if json.Unmarshal(build.WatchDir, &dirs) != nil || len(dirs) == 0 {
		dirs = []string{"src"}
		_ = json.Unmarshal(build.WatchDir, &dirs[0]) // keep the default unless the value is a string
	}
	for i, dir := range dirs {
		dirs[i] = filepath.Join(p.dir, dir)
	}
	return dirs
}
