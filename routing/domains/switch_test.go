package domains

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// ready returns a ready domain whose name points to the old server.
func (v *testVerifier) ready() *catalog.Domain {
	v.t.Helper()
	id := v.claim("acme", "get.acme.org")
	v.zones.set(v.t, oldServer, v.proofOf(id))
	v.expect("with the TXT record", id, 0, catalog.Ready, "Served")
	return v.store.View().Domain(id)
}

func TestClientAfterTheSwitchGetsTheDomainVerified(t *testing.T) {
	v := newTestVerifier(t)
	v.switches.pause = 0
	d := v.ready()
	v.lead()

	version := v.store.View().Version()
	<-v.CheckSwitch(d)
	if v.store.View().Version() != version {
		t.Error("a client before the switch has changed the catalog")
	}

	// The clock stands still, so the leader's last check is as recent as can be.
	v.zones.set(t, rightRecord, v.proofOf(d.ID))
	<-v.CheckSwitch(d)
	if s := v.state(d.ID); s != catalog.Verified {
		t.Errorf("state of the domain after a client arrived with DNS switched: got %s, want %s", s, catalog.Verified)
	}
}

func TestChecksOfClientsAreLimited(t *testing.T) {
	v := newTestVerifier(t)
	v.switches.pause = 20 * time.Millisecond
	d := v.ready()

	before := v.zones.asked()
	<-v.CheckSwitch(d)
	perCheck := v.zones.asked() - before

	before, start := v.zones.asked(), time.Now()
	for range 3 {
		var last <-chan struct{}
		for range 100 {
			last = v.CheckSwitch(d)
		}
		<-last
	}

	checks, most := (v.zones.asked()-before)/perCheck, int(time.Since(start)/v.switches.pause)+1
	assert.GreaterOrEqual(t, checks, 3, "checks that 300 clients started")
	assert.LessOrEqual(t, checks, most, "checks that 300 clients started")
}
