package chaos

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

// Files in the report directory.
const (
	pageFile     = "report.html"
	resultFile   = "result.json"
	junitFile    = "junit.xml"
	scheduleFile = "schedule.txt"
	historyFile  = "history.jsonl.gz"
)

// writeArtifacts writes the files needed to inspect, recheck and replay a run.
func writeArtifacts(output, dir string, r *report.Result, workloads []workload.Workload, history []workload.Op, keepData bool) error {
	var schedule strings.Builder
	for _, f := range r.Faults {
		words := strings.Fields(f.What)
		if words[0] == restoreFault {
			continue // a replay repeats it because of the flags
		}
		if len(f.Nodes) == 1 {
			words[1] = f.Nodes[0] // name the node, so that a replay hits it even if the shard owners differ
		}
		fmt.Fprintf(&schedule, "%s # %s\n", strings.Join(words, " "), f.What)
	}
	return errors.Join(
		writeFile(output, pageFile, func(w io.Writer) error { return r.WriteHTML(w, history) }),
		writeFile(output, resultFile, func(w io.Writer) error { return writeJSON(w, r) }),
		writeFile(output, junitFile, func(w io.Writer) error { return r.WriteJUnit(w, names(workloads)) }),
		writeFile(output, scheduleFile, func(w io.Writer) error { _, err := io.WriteString(w, schedule.String()); return err }),
		writeFile(output, historyFile, func(w io.Writer) error { return writeHistory(w, history) }),
		copyNodeFiles(output, dir, keepData && r.Verdict != report.Passed),
	)
}

func writeFile(dir, name string, content func(io.Writer) error) error {
	file, err := os.Create(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	buffered := bufio.NewWriter(file)
	return errors.Join(content(buffered), buffered.Flush(), file.Close())
}

func writeJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", " ")
	return encoder.Encode(value)
}

func writeHistory(w io.Writer, history []workload.Op) error {
	packed := gzip.NewWriter(w)
	encoder := json.NewEncoder(packed)
	for _, o := range history {
		if err := encoder.Encode(o); err != nil {
			return err
		}
	}
	return packed.Close()
}

func readResult(dir string) (*report.Result, error) {
	path := filepath.Join(dir, resultFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	r := &report.Result{}
	if err := json.Unmarshal(text, r); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

func readHistory(path string) (history []workload.Op, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // read-only
	packed, err := gzip.NewReader(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for decoder := json.NewDecoder(packed); ; {
		var o workload.Op
		switch err := decoder.Decode(&o); {
		case errors.Is(err, io.EOF):
			return history, nil
		case err != nil:
			return nil, fmt.Errorf("%s: operation %d: %w", path, len(history), err)
		}
		history = append(history, o)
	}
}

// copyNodeFiles copies the nodes' logs and metrics from dir to output. If data is set, it also
// copies their data directories. It never copies the cluster key or admin token.
func copyNodeFiles(output, dir string, data bool) error {
	old, err := filepath.Glob(filepath.Join(output, "*.metrics")) // left by an earlier run
	errs := []error{err}
	for _, path := range old {
		errs = append(errs, os.Remove(path))
	}
	dirs, err := filepath.Glob(filepath.Join(dir, "*", "log"))
	errs = append(errs, err)
	for _, log := range dirs {
		node := filepath.Dir(log)
		name := filepath.Base(node)
		metrics, err := filepath.Glob(filepath.Join(node, "*.metrics"))
		errs = append(errs, err)
		for _, path := range append(metrics, log) {
			text, err := os.ReadFile(path)
			errs = append(errs, err, os.WriteFile(filepath.Join(output, name+"."+filepath.Base(path)), text, 0o644))
		}
		kept := filepath.Join(output, name+".data")
		errs = append(errs, os.RemoveAll(kept)) // left by an earlier run
		if data {
			errs = append(errs, os.CopyFS(kept, os.DirFS(filepath.Join(node, "data"))))
		}
	}
	return errors.Join(errs...)
}
