package npm

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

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
			if fault.Status < 400 || fault.Status > 499 || fault.Reason == "" {
				t.Errorf("got invalid fault %+v", fault)
			}
			return
		}
		if in.Package == "" && !byID {
			t.Error("accepted an install without a package")
		}
		e := &event.Event{Time: now}
		in.Fill(e)
		back, err := event.DecodeBatch(event.AppendBatch(nil, []*event.Event{e}))
		if err != nil || len(back) != 1 || back[0].Version != e.Version || len(back[0].Variables) != len(e.Variables) {
			t.Errorf("event changed by encoding: %+v, %v", e, err)
		}
	})
}
