package load

import (
	"flag"
	"os"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

var full = flag.Bool("full", false, "run with 5,000 pulls, and with 100 blobs of 100 MiB")

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// scale returns the second value if the tests run with -full.
func scale(short, fullSize int) int {
	if *full {
		return fullSize
	}
	return short
}
