package e2e

import (
	"strings"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// A script may use the token, or create another one, as soon as a new node responds.
func TestTheFirstOperatorExistsBeforeTheFirstResponse(t *testing.T) {
	t.Parallel()
	n := harness.StartNodeWith(t, harness.NodeOptions{Env: []string{"TALLYGATE_ADMIN_TOKEN=" + operatorToken}})

	if tokens := n.Run("token", "list"); !strings.Contains(tokens, "TALLYGATE_ADMIN_TOKEN") {
		t.Errorf("the token from the environment isn't listed:\n%s", tokens)
	}
}
