package node

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestNetworksOfTheOperatorApplyAtOnceAndAfterARestart(t *testing.T) {
	t.Parallel()
	n := startTestNode(t, behindProxy)
	n.apply(actorsCatalog + "networks: [{cidr: 9.9.9.0/24, network_type: business, company: Orbit}]")
	n.get(acmeHost, "/dl/1.tgz", "X-Forwarded-For", "9.9.9.9").expect(t, http.StatusFound, "")
	require.NoError(t, n.Stop())
	n = startWith(t, n.settings)
	n.get(acmeHost, "/dl/2.tgz", "X-Forwarded-For", "9.9.9.9").expect(t, http.StatusFound, "")
	awaitText(t, "1,Orbit\n2,Orbit\n", n.selects("select version, company from events order by version"))
}

func TestHashesOfSalts(t *testing.T) {
	t.Parallel()
	n := startTestNode(t, noStore)
	month := func(months int) string {
		now := time.Now().UTC()
		return now.AddDate(0, months, 1-now.Day()).Format("2006-01")
	}
	require.NoError(t, n.setSaltHash(t.Context(), month(-4), []byte("old"), 0))
	require.NoError(t, n.setSaltHash(t.Context(), month(-1), []byte("first"), 0))
	_ = n.setSaltHash(t.Context(), month(-1), []byte("of a slower node"), 0) // only the result matters
	hash, version := n.saltHash(month(-1))
	if string(hash) != "first" {
		t.Errorf("got the hash %q, want the first", hash)
	}
	require.NoError(t, n.setSaltHash(t.Context(), month(-1), []byte("replaced"), version))
	n.propose(catalog.Op{Secret: &catalog.Secret{ID: "s", Name: saltSecrets + month(7), Sealed: []byte("with a key that was lost")}})
	for months, want := range map[int]string{-4: "", -1: "replaced", 7: "unreadable"} {
		if hash, _ := n.saltHash(month(months)); string(hash) != want {
			t.Errorf("%s: got the hash %q, want %q", month(months), hash, want)
		}
	}
}
