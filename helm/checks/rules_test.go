package checks

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"
)

const (
	rulesFile  = "../holdfast/files/rules.yaml"
	runbookURL = "https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#"
)

func parseRules(text []byte) (*rulefmt.RuleGroups, error) {
	groups, errs := rulefmt.Parse(text, false, model.LegacyValidation, parser.NewParser(parser.Options{}), slog.New(slog.DiscardHandler))
	return groups, errors.Join(errs...)
}

func readRules(t *testing.T) *rulefmt.RuleGroups {
	t.Helper()
	text, err := os.ReadFile(rulesFile)
	if err != nil {
		t.Fatal(err)
	}
	groups, err := parseRules(text)
	if err != nil {
		t.Fatal(err)
	}
	return groups
}

// record adds the recording rules to the catalog.
func (c *metricCatalog) record(groups *rulefmt.RuleGroups) {
	for _, group := range groups.Groups {
		for _, rule := range group.Rules {
			if rule.Record != "" {
				c.recorded[rule.Record] = true
			}
		}
	}
}

// checkRules validates each rule's metrics, severity, annotations and runbook section.
func checkRules(groups *rulefmt.RuleGroups, c *metricCatalog, runbook string) error {
	var errs []error
	sections := runbookSections(runbook)
	alerts := make(map[string]bool)
	for _, group := range groups.Groups {
		for _, rule := range group.Rules {
			errs = append(errs, c.check(rule.Expr))
			if rule.Alert == "" {
				continue
			}
			report := func(format string, args ...any) {
				errs = append(errs, fmt.Errorf(rule.Alert+": "+format, args...))
			}
			if alerts[rule.Alert] {
				report("duplicate alert")
			}
			alerts[rule.Alert] = true
			if severity := rule.Labels["severity"]; severity != "critical" && severity != "warning" {
				report("severity is %q, want critical or warning", severity)
			}
			for _, annotation := range []string{"summary", "description"} {
				if text := rule.Annotations[annotation]; !strings.HasSuffix(text, ".") {
					report("%s is %q, want a sentence", annotation, text)
				}
			}
			if url := rule.Annotations["runbook_url"]; url != runbookURL+strings.ToLower(rule.Alert) {
				report("runbook_url is %q", url)
			}
			if !slices.Contains(sections, rule.Alert) {
				report("its section in docs/operations/runbook.md is missing or incomplete")
			}
		}
	}
	for _, section := range sections {
		if !alerts[section] {
			errs = append(errs, fmt.Errorf("docs/operations/runbook.md describes unknown alert %s", section))
		}
	}
	return errors.Join(errs...)
}

var runbookSection = regexp.MustCompile(`(?s)^(Holdfast\w+)\n.*\*\*Meaning:\*\* .*\*\*Diagnosis:\*\* .*\*\*Mitigation:\*\* `)

// runbookSections returns the alerts that have a complete section.
func runbookSections(runbook string) (names []string) {
	for section := range strings.SplitSeq(runbook, "\n## ") {
		if part := runbookSection.FindStringSubmatch(section); part != nil {
			names = append(names, part[1])
		}
	}
	return names
}

func readRunbook(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/operations/runbook.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestRules(t *testing.T) {
	groups, c := readRules(t), readCatalog(t)
	c.record(groups)
	if err := checkRules(groups, c, readRunbook(t)); err != nil {
		t.Error(err)
	}
}

// The rules and the dashboard in deploy are symbolic links to the chart's files.
func TestDeployLinks(t *testing.T) {
	for link, file := range map[string]string{
		"../../deploy/prometheus/rules.yaml":  rulesFile,
		"../../deploy/grafana/dashboard.json": dashboardFile,
	} {
		target, err := os.Readlink(link)
		if err != nil {
			t.Error(err)
			continue
		}
		here, err := os.Stat(link)
		if err != nil {
			t.Errorf("%s leads to %s: %v", link, target, err)
			continue
		}
		if there, err := os.Stat(file); err != nil || !os.SameFile(here, there) {
			t.Errorf("%s is not %s: %v", link, file, err)
		}
	}
}

func TestRuleCheckDetectsErrors(t *testing.T) {
	c := readCatalog(t)
	const runbook = "# Runbook\n\n## HoldfastX\n\n**Meaning:** a.\n\n**Diagnosis:** b.\n\n**Mitigation:** c.\n"
	const whole = `groups:
  - name: g
    rules:
      - record: job:x:sum
        expr: sum(holdfast_sockets)
      - alert: HoldfastX
        expr: job:x:sum > 1
        labels: {severity: warning}
        annotations:
          summary: A.
          description: B {{ $value }}.
          runbook_url: ` + runbookURL + "holdfastx\n"
	check := func(rules, runbook string) error {
		groups, err := parseRules([]byte(rules))
		if err != nil {
			return err
		}
		c.recorded = make(map[string]bool)
		c.record(groups)
		return checkRules(groups, c, runbook)
	}
	if err := check(whole, runbook); err != nil {
		t.Fatalf("valid rules: %v", err)
	}
	for name, edit := range map[string][2]string{
		"no YAML":              {"groups:", "groups"},
		"an unknown field":     {"labels:", "label:"},
		"no PromQL":            {"sum(holdfast_sockets)", "sum(holdfast_sockets"},
		"an unknown metric":    {"holdfast_sockets", "holdfast_socket"},
		"an unknown record":    {"job:x:sum > 1", "job:y:sum > 1"},
		"a bad template":       {"{{ $value }}", "{{ $value "},
		"another severity":     {"warning", "page"},
		"no summary":           {"summary: A.", "title: A."},
		"no description":       {"description: B {{ $value }}.", "text: B."},
		"another runbook":      {"#holdfastx", "#holdfasty"},
		"no section":           {"alert: HoldfastX", "alert: HoldfastY"},
		"a record with spaces": {"job:x:sum\n", "job x sum\n"},
	} {
		if err := check(strings.Replace(whole, edit[0], edit[1], 1), runbook); err == nil {
			t.Errorf("%s: not detected", name)
		}
	}
	for name, broken := range map[string]string{
		"no section":            "# Runbook\n",
		"a section too many":    runbook + strings.ReplaceAll(runbook[len("# Runbook\n"):], "HoldfastX", "HoldfastZ"),
		"no mitigation":         strings.Replace(runbook, "**Mitigation:**", "", 1),
		"a section of no alert": strings.Replace(runbook, "HoldfastX", "HoldfastZ", 1),
	} {
		if err := check(whole, broken); err == nil {
			t.Errorf("runbook with %s: not detected", name)
		}
	}
}
