package cluster

import (
	"flag"
	"testing"

	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/keys"
)

// A pending probe of a member that has just stopped can continue briefly after memberlist's
// Shutdown.
func TestMain(m *testing.M) {
	keys.UseCheapPassphrases()

	_ = flag.Set("test.parallel", "3") // the tests mostly wait; the command line overrides it
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}
