package peers

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/ingest"
)

func TestABackupNamesTheHistoryThatItsStoreHasLost(t *testing.T) {
	for first, want := range map[uint64]string{1: lacksLostDatabase, 40: ""} {
		broken := false
		source := copySource{serve: func(_ context.Context, w io.Writer) error {
			if !broken {
				broken = true
				return net.ErrClosed
			}

			head, err := encoding.Marshal(copyHead{Gaps: []ingest.Gap{{Node: "a", From: first, To: 50}}})
			if err != nil {
				return err
			}
			_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(head))), head...))
			return err
		}}

		synctest.Test(t, func(t *testing.T) {
			copied, err := new(Backup).copyOf(t.Context(), source, nil, "")
			require.NoError(t, err)
			defer copied.Close()

			if copied.Lacks != want {
				t.Errorf("with a gap from message %d, it lacks %q, want %q", first, copied.Lacks, want)
			}
		})
	}
}
