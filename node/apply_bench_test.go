package node

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// BenchmarkApplyOnANode measures how long an operator waits for a file with 100,000 packages to be applied.
func BenchmarkApplyOnANode(b *testing.B) {
	var file strings.Builder
	file.WriteString("owner: acme\norganizations: [{name: acme}]\npackages:\n")
	for i := range 100_000 {
		fmt.Fprintf(&file, `  - name: tool-%d
    type: file
    short_description: Release archives of tool %d
    routes:
      - incoming_path: /tool-%d/{version}/{platform}.tgz
        outgoing_url: https://origin.example/tool-%d/{version}/{platform}.tgz
`, i, i, i, i)
	}
	for b.Loop() {
		n := startTestNode(b)
		n.local.Timeout = 10 * time.Minute
		begun := time.Now()
		if _, err := n.call("POST", "/v1/apply?name=catalog.yaml", file.String()); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(begun).Seconds(), "s/apply")
		b.ReportMetric(float64(n.Status().ResidentBytes)/1e6, "MB/resident")
	}
}
