package monitoring

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// metric matches the metrics in an expression.
var metric = regexp.MustCompile(`\b(?:tallygate|process)_[a-z0-9_]+`)

// TestMetricsExist checks that the metrics in the dashboard and the alerts exist, also after a
// metric is renamed.
func TestMetricsExist(t *testing.T) {
	n := harness.StartNode(t, "--dns-listen", "127.0.0.1:0", "--base-domain", "gw.example.org", "--export-to", t.TempDir())
	n.Get("GET", "gw.example.org", "/") // counters with labels only appear after the first request
	_, exposed := n.GetAdmin("/metrics")

	var expressions []string
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	readFile(t, "dashboard.json", json.Unmarshal, &dashboard)
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			expressions = append(expressions, target.Expr)
		}
	}
	for _, r := range readRules(t) {
		expressions = append(expressions, r.Expr)
		assert.NotEmpty(t, r.Annotations["summary"], "summary of the alert %s", r.Alert)
		assert.NotEmpty(t, r.Annotations["description"], "description of the alert %s", r.Alert)
	}
	seen := 0
	for _, expression := range expressions {
		for _, name := range metric.FindAllString(expression, -1) {
			seen++
			if !strings.Contains(exposed, "\n"+name+"{") && !strings.Contains(exposed, "\n"+name+" ") {
				t.Errorf("nodes don't have the metric %s in %s", name, expression)
			}
		}
	}
	if seen < 20 {
		t.Errorf("found only %d metrics in the files, want at least 20", seen)
	}
}

type rule struct {
	Alert, Expr string
	Annotations map[string]string
}

func readRules(t *testing.T) []rule {
	t.Helper()
	var alerts struct{ Groups []struct{ Rules []rule } }
	readFile(t, "alerts.yaml", yaml.Unmarshal, &alerts)
	return alerts.Groups[0].Rules
}

func readFile(t *testing.T, name string, decode func([]byte, any) error, into any) {
	t.Helper()
	data, err := os.ReadFile(name)
	if err == nil {
		err = decode(data, into)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}
