package restore

import (
	"testing"

	"github.com/tallygate/tallygate/cluster/keys"
)

func TestMain(m *testing.M) {
	keys.UseCheapPassphrases()
	m.Run()
}
