package filecheck

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

func brokenStatuses(o Outcome) []int {
	return slicesx.Map(o.Broken, func(b Broken) int { return b.Status })
}

func TestADownloadThatAFailoverServesIsGuarded(t *testing.T) {
	types := map[string]func(hosts ...string) *catalog.Package{
		"/dl/a.tgz": func(hosts ...string) *catalog.Package {
			p := filesAt("/dl/{file}", hosts[0]+"/{file}")
			p.Routes[0].FailoverOrigins = slicesx.Map(hosts[1:], func(host string) string { return "https://" + host + "/{file}" })
			return p
		},
		"/v2/acme/rocket/manifests/1.0": func(hosts ...string) *catalog.Package {
			p := imageAt(hosts[0], false)
			p.Image.FailoverRegistries = hosts[1:]
			return p
		},
	}

	for path, at := range types {
		for name, tt := range map[string]struct {
			before, after []string
			want          []int
		}{
			"the failover of a dead host goes":   {[]string{"closed.test", "old.test"}, []string{"closed.test"}, []int{refusesConnection}},
			"the failover of a living host goes": {[]string{"old.test", "new.test"}, []string{"old.test"}, nil},
			"a dead host gets a failover":        {[]string{"closed.test"}, []string{"closed.test", "new.test"}, nil},
			"a dead host gets another failover":  {[]string{"closed.test", "old.test"}, []string{"closed.test", "new.test"}, nil},
			"a dead host's failover is mistyped": {[]string{"closed.test", "old.test"}, []string{"closed.test", "private.test"}, []int{refusesConnection}},
			"a move from a host that hangs":      {[]string{"silent.test", "old.test"}, []string{"private.test"}, []int{Denies}},
			"a mistyped host beside a failover":  {[]string{"old.test"}, []string{"closed.test", "old.test"}, []int{refusesConnection}},
		} {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, at(tt.before...), path)
				assert.ElementsMatch(t, tt.want, brokenStatuses(w.try(at(tt.after...))), "%s: %s", path, name)
			})
		}
	}
}

func TestARouteWithoutOutgoingURLBreaksTheDownloadsThatItTakes(t *testing.T) {
	for path, want := range map[string][]int{"/dl/1.2/{file}": {noOutgoingURL}, "/dl/check/{file}": nil} {
		p := filesAt("/dl/{version}/{file}", "old.test/{version}/{file}")
		w := newWorld(t, p, "/dl/1.2/a.tgz")

		p = filesAt("/dl/{version}/{file}", "old.test/{version}/{file}")
		p.Routes = append(p.Routes, catalog.Route{ID: "counts", IncomingPath: path})
		assert.ElementsMatch(t, want, brokenStatuses(w.try(p)), path)
	}
}
