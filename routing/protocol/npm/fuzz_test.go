package npm

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

// FuzzRead checks that a body is either rejected with a 4xx status, or gives an event that
// can be encoded and decoded.
func FuzzRead(f *testing.F) {
	for _, body := range []string{
		`{"dependencyInfo":{"parent":{"name":"@acme/ui","version":"1.2.3"}},"rawPlatform":"linux","rawArch":"x64","nodeVersion":"v22.1.0"}`,
		`{"dependencyInfo.parent.name":"a","rawArch":"\ud800","$time":"2026-12-01"}`,
		`{"version":5,"x":[{"y":null}]}`, "{}{}", "[", "", "\xff",
	} {
		f.Add(body, true)
	}
	now := time.Date(2026, 12, 18, 0, 0, 0, 0, time.UTC)
	f.Fuzz(func(t *testing.T, body string, byID bool) {
		in, fault := Read(httptest.NewRequest("POST", "/", strings.NewReader(body)), byID, now)
		if fault != nil {
			assert.GreaterOrEqual(t, fault.Status, 400, "status of the fault %q", fault.Reason)
			assert.LessOrEqual(t, fault.Status, 499, "status of the fault %q", fault.Reason)
			assert.NotEmpty(t, fault.Reason, "reason of the fault")

			return
		}
		if in.Package == "" && !byID {
			t.Error("accepted an install without a package")
		}
		e := &event.Event{Time: now}
		in.Fill(e)
		back, err := event.DecodeBatch(event.AppendBatch(nil, []*event.Event{e}))
		require.NoError(t, err, "decoding the event %+v", e)
		require.Len(t, back, 1, "decoded events")
		assert.Equal(t, e.Version, back[0].Version, "version after encoding and decoding")
		assert.Len(t, back[0].Variables, len(e.Variables), "variables after encoding and decoding")
	})
}
