package corrections

import (
	"testing"

	"github.com/stretchr/testify/assert"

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
		{name: "the version was filled from it", erased: "build", variables: variablesOf("build", "7")},
		{name: "the version was filled from another", erased: "email", variables: variablesOf("build", "7", "email", "kim@a.example")},
		{name: "the filled version contains it", erased: "email", variables: variablesOf("build", "for-kim@a.example", "email", "kim@a.example")},
		{name: "the recorded version has it", erased: "email", version: "kim@a.example", variables: variablesOf("email", "kim@a.example")},
	} {
		erasure := catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: tt.erased}}
		got := event.Event{PackageID: "p", Client: "curl", ASN: 64500, Version: tt.version, Variables: tt.variables}
		recorded := rulesOf(t, network).Judge(&got, "acme", "")

		want := got
		wantRecorded := rulesOf(t, network, erasure).Judge(&want, "acme", recorded)

		// Meanwhile, the network has gone, and an exclusion has come.
		recorded = rulesOf(t, exclusion, erasure).EraseFinal(&got, "acme", recorded)
		assert.Equal(t, want, got, tt.name)
		assert.Equal(t, wantRecorded, recorded, "%s: recorded labels", tt.name)
	}
}

func TestAnErasureKeepsTheLabelsOfAFinalEvent(t *testing.T) {
	rules := rulesOf(t, catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: "email"}})
	office := judged{NetworkType: "business", Company: "Bolt", CompanyDomain: "bolt.example", Confidence: "high", Sender: event.Person}
	cloud := judged{NetworkType: "hosting", Sender: event.Automation}

	for name, tt := range map[string]struct{ recorded, counted judged }{
		"a company was added":   {cloud, office},
		"a company was removed": {office, cloud},
		"nothing was replaced":  {office, office},

		"an override that is gone gave the version": {judged{}, judged{Version: "7"}},
	} {
		e := &event.Event{PackageID: "p", Variables: variablesOf("email", "kim@a.example", "release", "7")}
		tt.counted.set(e)
		recorded := tt.recorded.replacedIn(e)

		if got := rules.EraseFinal(e, "acme", recorded); got != recorded {
			t.Errorf("%s: recorded %s, want %s", name, got, recorded)
		}
		assert.Equal(t, tt.counted, judgedOf(e), "%s: labels", name)
		assert.Empty(t, e.Variable("email"), "%s: erased variable", name)
	}
}
