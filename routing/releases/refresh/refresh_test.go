package refresh

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

const project = "https://git.test/acme/rocket"

type plain struct{}

func (plain) Seal(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }
func (plain) Open(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }

// reading is what the leader finds at the host: a new release above 1.0, or none, or an error.
type reading struct {
	release *releases.Release
	err     error
}

// newWaiter returns a waiter whose leader has these readings in turn, and then repeats the last. It can't download files.
func newWaiter(t *testing.T, readings []reading) *Waiter {
	c := catalog.NewStore()
	store := &webapi.Store{
		View: c.View, Sealer: plain{}, Actor: catalog.Actor{Kind: "node"},
		ProposeAs: func(_ context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
			result, _ := c.Apply(cmd)
			return result, nil
		},
	}
	lists := releases.NewLists(store, func(ctx context.Context, q releases.Question) (time.Duration, error) {
		if !q.Refresh {
			return 0, errors.New("the host answered 404 for a file")
		}
		next := readings[0]
		if len(readings) > 1 {
			readings = readings[1:]
		}
		list := &releases.List{Marked: "cli/v1.0", Releases: []releases.Release{*release("1.0", "rocket-linux-amd64", "rocket-darwin-arm64")}}
		if next.release != nil {
			list.Releases = append([]releases.Release{*next.release}, list.Releases...)
			if next.release.Stable() {
				list.Marked = next.release.Tag
			}
		}
		return 0, errors.Join(next.err, store.Save(ctx, 1, catalog.ReleaseLists+string(q.Project), list))
	})
	t.Cleanup(func() { lists.Close(t.Context()) })
	return &Waiter{Lists: lists, HasTag: hasTag, Versions: func(context.Context, *catalog.Package) ([]withdraw.Release, error) {
		return []withdraw.Release{{Version: "1.0"}}, nil
	}}
}

func release(version string, names ...string) *releases.Release {
	r := &releases.Release{Tag: "cli/v" + version}
	for _, name := range names {
		r.Files = append(r.Files, releases.File{Name: name})
	}
	return r
}

func TestWaitEndsWithTheReleaseOrTheReason(t *testing.T) {
	whole := release("1.1", "rocket-linux-amd64", "rocket-darwin-arm64")
	half := release("1.1", "rocket-linux-amd64")
	half.Uploading = true
	replaced := release("1.1", "rocket-linux-amd64")
	replaced.Files[0].Replaced = time.Now()
	installer := func(p *catalog.Package) { p.Installer = new(catalog.Installer) }
	image := func(p *catalog.Package) { p.Type = catalog.Docker }
	python := func(p *catalog.Package) { p.Type = catalog.Python }

	for name, tt := range map[string]struct {
		version  string
		readings []reading
		change   func(*catalog.Package)
		served   Served
		err      string // a part of the error; empty: none
		timesOut bool
	}{
		"it appears late": {
			version: "1.1", readings: []reading{{}, {err: errors.New("status 502")}, {release: half}, {release: whole}},
			served: Served{Version: "1.1", Latest: "1.1"},
		},
		"by its tag": {version: "cli/v1.1", readings: []reading{{release: whole}}, served: Served{Version: "1.1", Latest: "1.1"}},
		"a pre-release": {
			version: "v2.0-rc.1", readings: []reading{{release: release("2.0-rc.1", "x")}},
			served: Served{Version: "2.0-rc.1", Latest: "1.0"},
		},
		"it is missing":   {version: "1.1", readings: []reading{{}}, err: project + "/releases has no release", timesOut: true},
		"half of it":      {version: "1.1", readings: []reading{{release: half}, {err: context.DeadlineExceeded}}, err: `that 1.0 has: "rocket-darwin-arm64"`, timesOut: true},
		"without files":   {version: "1.1", readings: []reading{{release: release("1.1")}}, err: "it has no files", timesOut: true},
		"no leader":       {version: "1.0", readings: []reading{{err: releases.ErrNotLeader}}, err: "no leader", timesOut: true},
		"a replaced file": {version: "1.1", readings: []reading{{release: replaced}}, err: "must confirm"},
		"a broken link":   {version: "1.1", readings: []reading{{release: whole}}, change: installer, err: "for its checksum: the host answered 404", timesOut: true},
		"nothing to install": {
			version: "1.1", readings: []reading{{release: release("1.1", "notes.txt")}}, change: installer, err: "no file for the installer", timesOut: true,
		},
		"withdrawn": {
			version: "cli/v1.1", readings: []reading{{release: whole}}, err: "withdrawn (Broken)",
			change: func(p *catalog.Package) { p.Withdrawn = []catalog.Withdrawal{{Version: "1.1", Reason: "Broken"}} },
		},
		"only a mirror has releases": {
			version: "1.1", err: "nothing to refresh",
			change: func(p *catalog.Package) {
				p.Routes = []catalog.Route{{OutgoingURL: new("https://files.test/{version}"), FailoverOrigins: []string{*p.Routes[0].OutgoingURL}}}
			},
		},
		"the tag of an image":   {version: "v7.1.0", change: image, served: Served{Version: "7.1.0"}},
		"in a list of tags":     {version: "1.0", change: image, served: Served{Version: "1.0"}},
		"in a Python index":     {version: "1.0.0", change: python, served: Served{Version: "1.0"}},
		"not in a Python index": {version: "1.1", change: python, err: "doesn't list", timesOut: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &catalog.Package{Name: "rocket", Type: catalog.File, Routes: []catalog.Route{{OutgoingURL: new(project + "/releases/download/cli%2Fv{version}/{file}")}}}
				if tt.change != nil {
					tt.change(p)
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()

				served, err := newWaiter(t, tt.readings).Wait(ctx, p, tt.version)
				if tt.err == "" {
					assert.NoError(t, err)
					assert.Equal(t, tt.served, served, "served versions")
				} else {
					assert.ErrorContains(t, err, tt.err)
				}
				assert.Equal(t, tt.timesOut, ctx.Err() != nil, "whether Wait lasted until the timeout")
			})
		})
	}
}

// hasTag is a registry that has the tag 7.1.0, which its list of tags lacks.
func hasTag(_ context.Context, _ *catalog.Package, version string) bool {
	return catalog.SameVersion(version, "7.1.0")
}
