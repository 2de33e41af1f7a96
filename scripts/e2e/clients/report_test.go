package clients

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// report lists the tested clients for docs/reference/clients.md.
type report struct{ rows []*reportRow }

type reportRow struct {
	name       string
	version    string
	clientName string // in the events
}

func (r *report) row(t *testing.T, m *machine, c client) *reportRow {
	t.Helper()
	row := &reportRow{name: c.name, version: "?"}
	if out, err := m.run(append([]string{programPath(c.programs[0])}, c.version...)...); err != nil {
		t.Error(err)
	} else if v := regexp.MustCompile(`v?\d+\.\d+\.\d+[^\s,]*`).FindString(out); v != "" {
		row.version = strings.TrimSuffix(v, "+unknown") // in builds without version control
	}
	r.rows = append(r.rows, row)
	return row
}

const reportHead = `# Container clients

<!-- Written by the tests: make e2e-clients MATRIX=docs/reference/clients.md -->

These clients pull images through the gateway over HTTPS, by tag and by digest, and each pull is counted once, with its tag.

| client | version | ` + "`client`" + ` in the events |
|---|---|---|
`

const reportTail = `
Each is tested with docker-registry %s: public images, with and without a token server, and
[private images](credentials.md), with an account at the registry or an API token of Tallygate.
`

// write writes the report to the file given by -write.
func (r *report) write(t *testing.T) {
	t.Helper()
	if *write == "" {
		return
	}
	if !*full || t.Failed() {
		t.Error("-write needs -full, and all tests to pass")
		return
	}
	out, err := exec.Command("docker-registry", "--version").Output()
	assert.NoError(t, err)
	fields := strings.Fields(string(out))
	var b strings.Builder
	b.WriteString(reportHead)
	for _, row := range r.rows {
		fmt.Fprintf(&b, "| %s | %s | `%s` |\n", row.name, row.version, row.clientName)
	}
	fmt.Fprintf(&b, reportTail, strings.TrimSuffix(fields[len(fields)-1], "+ds1"))
	assert.NoError(t, os.WriteFile(*write, []byte(b.String()), 0o644))
}
