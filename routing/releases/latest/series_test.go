package latest

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

func TestTheNewestOfASeries(t *testing.T) {
	inEachWay(t, func(n *node) {
		if n.lists != allFiles || n.route != "" {
			return
		}
		for _, version := range []string{"1.4.0", "1.4.9", "1.4.10", "1.4.11", "1.4.12-rc.1", "1.40.0", "2.0.0"} {
			n.upload(version, allFiles)
		}
		n.host.set(func() { n.host.latest = "1.40.0" })
		n.wait(2 * uploadTime)
		n.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.4.11"}}

		rule := &table.Rule{Package: &n.pkg, Route: &catalog.Route{OutgoingURL: new(site + n.folder + "{version}/{file}")}}
		for series, want := range map[string]string{"1.4": "1.4.10", "v1": "1.40.0", "1.2": "1.2", "2": "2.0.0", "1.4.11": "", "3": "", "1.x": ""} {
			for _, name := range []string{"linux.tgz", "linux.tgz.sha256"} {
				got, err := n.versions.newestInSeries(n.t.Context(), rule, file(site+n.folder+placeholder+"/"+name), series)
				assert.Equal(n.t, want, got, "version of %s in series %s", name, series)
				assert.Equal(n.t, want == "", errors.Is(err, ErrNoSeries), "%s in series %s: whether the error is ErrNoSeries: %v", name, series, err)
			}
		}
	})
}
