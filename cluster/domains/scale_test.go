package domains

import (
	"fmt"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// BenchmarkTenThousandDomains measures the leader's duties with 10,000 verified domains: a pass that
// finds none due, and a check of one with a name server on this machine, with the size of the
// replicated result.
func BenchmarkTenThousandDomains(b *testing.B) {
	const count = 10_000
	v := newTestVerifier(b, "gw.example.org. 60 IN A 192.0.2.1")
	var ops []catalog.Op
	for i := range count {
		id := fmt.Sprintf("d%05d", i)
		ops = append(ops, catalog.Op{Domain: &catalog.Domain{ID: id, Owner: "acme", Name: id + ".acme.org", State: catalog.Verified, Code: "code"}})
	}
	v.apply(ops...)
	ops = ops[:0]
	for i := range count {
		ops = append(ops, catalog.Op{DomainCheck: &catalog.DomainCheck{ID: fmt.Sprintf("d%05d", i), At: v.now, Next: v.now.Add(steadyPause)}})
	}
	v.apply(ops...)
	b.Run("pass", func(b *testing.B) {
		for b.Loop() {
			if due, _ := v.due(v.now); len(due) > 0 {
				b.Fatal(len(due))
			}
		}
	})
	b.Run("look", func(b *testing.B) {
		v.zones.set(b, "gw.example.org. 60 IN A 192.0.2.1", "d00000.acme.org. 60 IN CNAME gw.example.org.", "_tallygate-challenge-acme.d00000.acme.org. 60 IN TXT code")
		v.now = v.now.Add(2 * steadyPause)
		for b.Loop() {
			v.now = v.now.Add(2 * steadyPause)
			v.checkClaim(b.Context(), 1, "d00000")
		}
		if v.state("d00000") != catalog.Verified {
			b.Fatal(v.status("d00000").Summary)
		}
		seen := *v.store.View().DomainCheck("d00000")
		data, err := catalog.EncodeCommand(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "node", Name: "domains"}, catalog.Op{DomainCheck: &seen, IfVersion: &seen.Version}))
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(len(data)), "B/look")
	})
}
