package node

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/node/certificates/certtest"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/internal/reference"
)

// TestReferenceOfANode asks a node that has all parts with metrics of their own.
func TestReferenceOfANode(t *testing.T) {
	t.Parallel()
	n := startTestNode(t, func(c *config.Config) { everyPart(t, c) })

	t.Run("API", func(t *testing.T) { apiPage(t, n.must("GET", "/openapi.json", "")).Keep(t, "api.md") })
	t.Run("SQL", func(t *testing.T) { sqlPage(n.analytics.SQL().Schema()).Keep(t, "sql.md") })
	t.Run("metrics", func(t *testing.T) { metricsPage(t, n.registry).Keep(t, "metrics.md") })
}

// everyPart turns on the parts that register metrics only if they are configured.
func everyPart(t *testing.T, c *config.Config) {
	t.Helper()
	c.GatewayTLSListen = "127.0.0.1:0"
	c.GatewayTLSCert, c.GatewayTLSKey = certtest.Files(t, time.Now().Add(time.Hour), "files.acme.test")
	c.DNSListen, c.DNSTTL, c.PublicAddress = "127.0.0.1:0", time.Minute, []string{"192.0.2.7"}
	c.ArchiveURL = t.TempDir()
	c.ExportTo, c.ExportFormat, c.ExportDays = t.TempDir(), "parquet", 1
}

const sqlIntro = "The dialect is [DuckDB's](https://duckdb.org/docs/stable/sql/introduction). Queries can only read, and times are in UTC.\n" +
	"Run them under **SQL** on the admin pages, with [`tallygate sql`](commands.md#tallygate-sql), or with `POST` or `GET /v1/sql`.\n" +
	"[What counts](what-counts.md) says which requests are downloads."

const sqlLinks = "**Run** puts the owner and a query of up to 2 KB into the URL, so you can bookmark or share it. Opening the link only fills the editor.\n" +
	"Nodes don't log the query, but a proxy may log the URL of a link that is opened."

const sqlCharts = "If the first three columns are a time, a label and a number, the page draws a line for each of the six largest labels.\n" +
	"A time and a number give one line, and distinct names with a number give bars. Group the rows by a unit of time, such as hours, days or months.\n" +
	"A missing row or NULL leaves a gap in the line. To draw zeros, return rows with 0."

func sqlPage(views []sql.View) *reference.Page {
	p := reference.New("SQL tables", "analytics/sql/schema.go, or SQLViews in analytics/report")
	p.Paragraph(sqlIntro)

	for _, view := range views {
		p.Heading(2, view.Name)
		p.Paragraph(reference.Text(view.Doc))
		if view.Example != "" {
			p.Example("sql", view.Example)
		}

		var rows [][]string
		for _, column := range view.Columns {
			rows = append(rows, []string{reference.Code(column.Name), column.Type, reference.Text(column.Doc)})
		}
		p.Table([]string{"column", "type", "meaning"}, rows)
	}

	p.Heading(2, "The SQL page")
	p.Paragraph(sqlLinks)
	p.Paragraph(sqlCharts)

	p.Heading(2, "Examples")
	for _, example := range sql.Examples() {
		p.Heading(3, example.Name)
		p.Example("sql", example.Query)
	}
	return p
}

const metricsIntro = "Each node serves its metrics for Prometheus at `/metrics` on the admin listener. Requests through a proxy or to the gateway's address\n" +
	"need an operator's token with the scope `read`. [Operations](operations.md) says how to monitor a cluster.\n\n" +
	"A metric is missing while its part is turned off, and one with labels may be missing until it has a value.\n" +
	"The usual `go_*` and `process_*` metrics aren't listed here."

func metricsPage(t *testing.T, registry *prometheus.Registry) *reference.Page {
	t.Helper()
	p := reference.New("Metrics", "the help where the metric is created")
	p.Paragraph(metricsIntro)

	var rows map[string][]string
	subsystems := subsystemsInSource(t)
	testwait.For(t, "the metrics of all parts; turn new parts on in everyPart", func() error {
		rows = metricRows(t, registry)
		names := slices.Collect(maps.Keys(rows))
		for _, subsystem := range subsystems {
			if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "tallygate_"+subsystem+"_") }) {
				return fmt.Errorf("no metrics of %s", subsystem)
			}
		}
		return nil
	})

	bySubsystem := map[string][][]string{}
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		subsystem := strings.Split(name, "_")[1]
		bySubsystem[subsystem] = append(bySubsystem[subsystem], rows[name])
	}
	for _, subsystem := range slices.Sorted(maps.Keys(bySubsystem)) {
		p.Heading(2, "tallygate_"+subsystem)
		p.Table([]string{"metric", "type", "meaning"}, bySubsystem[subsystem])
	}
	return p
}

// metricDescription matches the only form in which the library shows a description.
var metricDescription = regexp.MustCompile(`fqName: "(tallygate_\w+)", help: ("(?:[^"\\]|\\.)*").*constLabels: \{(\w*).*variableLabels: \{([^}]*)\}`)

// metricRows returns the table's row of each metric by name, including metrics that have no value.
func metricRows(t *testing.T, registry *prometheus.Registry) map[string][]string {
	t.Helper()
	families, err := registry.Gather()
	require.NoError(t, err)
	types := map[string]string{}
	for _, family := range families {
		types[family.GetName()] = strings.ToLower(family.GetType().String())
	}

	rows := map[string][]string{}
	for _, description := range descriptionsOf(registry) {
		match := metricDescription.FindStringSubmatch(description)
		if match == nil {
			continue // of Go and the process
		}
		name, labels := match[1], strings.Split(match[3]+","+match[4], ",")
		help, err := strconv.Unquote(match[2])
		require.NoError(t, err)
		meaning := reference.Sentences(reference.Text(help), reference.Labeled("Labels", reference.Code(labels...)))
		rows[name] = []string{reference.Code(name), cmp.Or(types[name], typeByName(name)), meaning}
	}
	return rows
}

// typeByName returns the type of a metric without a value. Its description doesn't have it.
func typeByName(name string) string {
	switch {
	case strings.HasSuffix(name, "_total"):
		return "counter"
	case strings.HasSuffix(name, "_duration_seconds"):
		return "histogram"
	}
	return "gauge"
}

// subsystemsInSource returns the names of all sets of metrics, whether a node has turned their part on or not.
func subsystemsInSource(t *testing.T) (names []string) {
	t.Helper()
	newSet := regexp.MustCompile(`metric\.NewSet\("(\w+)"\)`)
	for _, folder := range []string{".", "../analytics", "../cluster", "../routing", "../ui/badge"} {
		require.NoError(t, filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for _, match := range newSet.FindAllSubmatch(source, -1) {
				names = append(names, string(match[1]))
			}
			return err
		}))
	}
	return names
}
