package cli

import (
	"log"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/keys"
)

// settingsVariables decide where os.UserConfigDir is on Linux, macOS and Windows.
var settingsVariables = []string{"XDG_CONFIG_HOME", "HOME", "AppData"}

// TestMain keeps tests away from the logins of the user, and from a node of this machine.
func TestMain(m *testing.M) {
	keys.UseCheapPassphrases()

	dir, err := os.MkdirTemp("", "tallygate-cli-")
	if err != nil {
		log.Fatal(err)
	}
	for _, name := range settingsVariables {
		if err := os.Setenv(name, dir); err != nil {
			log.Fatal(err)
		}
	}
	packagedData = filepath.Join(dir, "packaged")

	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		_ = os.RemoveAll(dir) // it is a temporary directory
		os.Exit(code)
	}))
}
