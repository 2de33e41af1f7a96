package figures

import (
	"fmt"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// BenchmarkFindNothing measures the slowest search, which compares every package.
func BenchmarkFindNothing(b *testing.B) {
	const owners, each = 100, 1000
	store := catalog.NewStore()
	for i := range owners {
		owner := fmt.Sprintf("owner-%d", i)
		ops := []catalog.Op{{Organization: &catalog.Organization{ID: owner, Name: owner}}}
		for j := range each {
			ops = append(ops, catalog.Op{Package: &catalog.Package{ID: fmt.Sprintf("%d-%d", i, j), Owner: owner, Name: fmt.Sprintf("package-%d", j), Type: catalog.Hackage}})
		}
		if result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "node"}, ops...)); result.Err() != nil {
			b.Fatal(result.Err())
		}
	}
	s := &handler{Site: page.New(page.Options{Catalog: store.View}, nil, nil)}
	b.ResetTimer()
	for b.Loop() {
		if found := s.find(operator, "", "rocket skates", perPage); found != nil {
			b.Fatal(found)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/(owners*each), "ns/package")
}
