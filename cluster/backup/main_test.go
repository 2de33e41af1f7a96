package backup_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/keys"
)

func TestMain(m *testing.M) {
	keys.UseCheapPassphrases()
	goleak.VerifyTestMain(m)
}
