package e2e

import (
	"net/http/httptest"
	"os"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// ariaResolvesLocalhost makes aria2c use the system's resolver. Its own resolves no name on a machine that has only loopback addresses.
const ariaResolvesLocalhost = "--async-dns=false"

// startRegistry starts a docker-registry that gives pull tokens to anyone.
func startRegistry(t *testing.T) *harness.Registry {
	t.Helper()
	tokens := harness.NewTokenServer(t)
	server := httptest.NewServer(tokens)
	t.Cleanup(server.Close)
	return harness.StartRegistry(t, harness.RegistryOptions{Tokens: tokens, Realm: server.URL + "/token"})
}

// checkRow compares some columns of a row.
func checkRow(t *testing.T, row, want map[string]any) {
	t.Helper()
	for column, value := range want {
		if row[column] != value {
			t.Errorf("%s is %v, want %v", column, row[column], value)
		}
	}
}
