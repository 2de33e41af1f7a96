package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	catalogschema "github.com/tallygate/tallygate/cluster/catalog/document/schema"
)

func TestSchemaNeedsNoNode(t *testing.T) {
	code, stdout, stderr := runCLI(t, "schema")
	require.Equal(t, exitDone, code, "exit code; stderr: %s", stderr)
	require.Equal(t, catalogschema.JSON(), stdout)
}
