package judge

import (
	"reflect"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestAFinalEventGetsOnlyTheErasures(t *testing.T) {
	network := catalog.Op{Network: &catalog.Network{ID: "n", Number: 64500, Type: catalog.Business, Company: "Bolt"}}
	exclusion := catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Query: "client=curl"}}

	for _, tt := range []struct {
		name, erased, version string
		variables             []event.Variable
	}{
		{"the version was filled from it", "build", "", variablesOf("build", "7")},
		{"the version was filled from another", "email", "", variablesOf("build", "7", "email", "kim@a.example")},
		{"the filled version contains it", "email", "", variablesOf("build", "for-kim@a.example", "email", "kim@a.example")},
		{"the recorded version has it", "email", "kim@a.example", variablesOf("email", "kim@a.example")},
	} {
		erasure := catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: tt.erased}}
		got := event.Event{PackageID: "p", Client: "curl", ASN: 64500, Version: tt.version, Variables: tt.variables}
		recorded := rulesOf(t, network).Judge(&got, "acme", "")

		want := got
		wantRecorded := rulesOf(t, network, erasure).Judge(&want, "acme", recorded)

		// Meanwhile, the network has gone, and an exclusion has come.
		recorded = rulesOf(t, exclusion, erasure).EraseFinal(&got, "acme", recorded)
		if !reflect.DeepEqual(got, want) || recorded != wantRecorded {
			t.Errorf("%s:\ngot  %+v, %s\nwant %+v, %s", tt.name, got, recorded, want, wantRecorded)
		}
	}
}
