package catalog

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// sizes returns numbers of packages. With -short it omits the largest, which takes about 20 s and
// 1.5 GB to create.
func sizes() []int {
	if testing.Short() {
		return []int{1_000, 100_000}
	}
	return []int{1_000, 100_000, 1_000_000}
}

// BenchmarkSnapshot writes and restores catalogs, and reports the memory of a package (B/package).
func BenchmarkSnapshot(b *testing.B) {
	for _, n := range sizes() {
		b.Run(fmt.Sprintf("packages=%d", n), func(b *testing.B) {
			s := withPackages(b, n)
			var snapshot bytes.Buffer
			require.NoError(b, s.WriteSnapshot(&snapshot))
			b.Run("write", func(b *testing.B) {
				for b.Loop() {
					require.NoError(b, s.WriteSnapshot(io.Discard))
				}
				b.ReportMetric(float64(snapshot.Len())/float64(n), "written-B/package")
			})
			s = nil
			b.Run("restore", func(b *testing.B) {
				var memory uint64
				for b.Loop() {
					b.StopTimer()
					before := heap()
					b.StartTimer()
					restored := NewStore()
					require.NoError(b, restored.Restore(bytes.NewReader(snapshot.Bytes())))
					b.StopTimer()
					memory = heap() - before
					runtime.KeepAlive(restored)
					b.StartTimer()
				}
				b.ReportMetric(float64(memory)/float64(n), "B/package")
			})
			runtime.KeepAlive(&snapshot)
		})
	}
}
