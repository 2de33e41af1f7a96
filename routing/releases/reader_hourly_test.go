package releases

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestReplacedFilesAreNoticedHourlyWhereTheyBreakInstallations(t *testing.T) {
	withInstaller := func(p *catalog.Package) { p.Installer = new(catalog.Installer) }
	for name, tt := range map[string]struct {
		edit     func(*catalog.Package)
		used     int // of GitHub's 60 requests
		requests int
	}{
		"an installer":                  {withInstaller, 30, 1},
		"an apt repository":             {func(p *catalog.Package) { p.Apt = true }, 1, 1},
		"not for plain downloads":       {func(*catalog.Package) {}, 1, 0},
		"not with under half the limit": {withInstaller, 31, 0},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(t, routes["GitHub"])
			l.edit(tt.edit)
			for i := range fullPage {
				l.release(fmt.Sprint("v0.", i))
			}
			newest := l.release("v1.0", "rocket.tgz")
			project := l.after(10 * day).Project

			// Another reading learns how much of the limit is left.
			l.after(30 * time.Minute)
			l.hour, l.used = l.now, tt.used-1
			_, err := l.Peek(t.Context(), project, hasStable)
			require.NoError(t, err)

			l.upload(newest, "rocket.tgz", "rebuilt")
			before := l.api
			for range 10 {
				l.after(5 * time.Minute)
			}

			noticed := !l.known(0).List.Release("v1.0").File("rocket.tgz").Replaced.IsZero()
			assert.Equal(t, tt.requests, l.api-before, "requests to the API")
			assert.Equal(t, tt.requests > 0, noticed, "whether the replaced file was noticed")
		})
	}
}
