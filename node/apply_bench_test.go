package node

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/admin"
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

// BenchmarkWritesThroughTheAPI creates packages one by one through the admin listener with a token. Each
// response is sent once the node serves the package.
func BenchmarkWritesThroughTheAPI(b *testing.B) {
	for _, writers := range []int{1, 64} {
		b.Run(fmt.Sprintf("writers=%d", writers), func(b *testing.B) {
			n := startTestNode(b)
			const token = "tgt_0123456789012345678901234567890123456789"
			if err := n.access.AddToken(b.Context(), catalog.Actor{Kind: "node"}, access.OperatorName, "bench", token, admin.AllScopes, time.Time{}); err != nil {
				b.Fatal(err)
			}
			client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: writers}}
			var made atomic.Int64
			write := func(path, body string) {
				r, _ := http.NewRequest("POST", "http://"+n.AdminAddress()+path, strings.NewReader(body))
				r.Header.Set("Authorization", "Bearer "+token)
				r.Header.Set("Content-Type", "application/json")
				answer, err := client.Do(r)
				if err != nil {
					b.Error(err)
					return
				}
				answer.Body.Close()
				if answer.StatusCode != http.StatusCreated {
					b.Error(answer.Status)
				}
			}
			write("/v2/organizations", `{"name":"acme"}`)
			b.SetParallelism(max(1, writers/runtime.GOMAXPROCS(0)))
			begun := time.Now()
			b.ResetTimer()
			one := func() {
				i := made.Add(1)
				write("/v2/packages/acme", fmt.Sprintf(`{"type":"file","name":"tool-%d","incoming_path":"/tool-%d/{version}","outgoing_url":"https://origin.example/%d/{version}"}`, i, i, i))
			}
			if writers == 1 {
				for range b.N {
					one()
				}
			} else {
				b.RunParallel(func(pb *testing.PB) {
					for pb.Next() {
						one()
					}
				})
			}
			b.ReportMetric(float64(made.Load())/time.Since(begun).Seconds(), "writes/s")
		})
	}
}
