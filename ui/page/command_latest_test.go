package page

import (
	"cmp"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

// listOf returns releases with one file each, from words such as TAG/FILE. The first is the host's latest.
func listOf(released string) *releases.List {
	list := new(releases.List)
	for entry := range strings.FieldsSeq(released) {
		tag, name, _ := strings.Cut(entry, "/")
		list.Releases = append(list.Releases, releases.Release{Tag: tag, Files: []releases.File{{Name: name}}})
	}
	list.Marked = list.Releases[0].Tag
	return list
}

func TestTheDownloadLineLastsOrNamesItsVersion(t *testing.T) {
	for _, tt := range []struct {
		name               string
		incoming, outgoing string // empty: as pasted
		released           string // TAG/FILE, the newest first
		want               string
	}{
		{name: "no version in the name", released: "v1.2/probe.tgz", want: "/dl/latest/probe.tgz"},
		{name: "a version", released: "v1.2/probe_1.2.tgz v1.1/probe_1.1.tgz", want: "/dl/latest/probe_latest.tgz"},
		{name: "a whole tag", outgoing: "{version}/{file}", released: "probe-v1.2/probe-v1.2.tgz", want: "/dl/latest/probe-vlatest.tgz"},
		{name: "a longer number", released: "v2.3/probe-2.3-glibc2.31.tgz", want: "/dl/latest/probe-latest-glibc2.31.tgz"},
		{name: "a digit of the program's name", released: "v3/p3s.tgz v2/p3s.tgz", want: "/dl/latest/p3s.tgz"},
		{name: "a renamed file", released: "v1.2/probe_1.2.tgz v1.1/probe.zip", want: "/dl/latest/probe_latest.tgz"},
		{name: "a commit in the name", released: "v1.2/probe-1.2-0af31bc.tgz v1.1/probe-1.1-e77d012.tgz", want: "/dl/1.2/probe-1.2-0af31bc.tgz"},
		{name: "a catch-all", incoming: "/all/*", outgoing: "*", released: "v1.2/probe.tgz", want: "/all/v1.2/probe.tgz"},
		{
			name: "a route that writes the name", incoming: "/dl/{version}/{platform}.tgz", outgoing: "{version}/probe-{version}-{platform}.tgz",
			released: "v1.2/probe-v1.2-linux.tgz", want: "/dl/latest/linux.tgz",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			route := catalog.Route{
				IncomingPath: cmp.Or(tt.incoming, "/dl/{version}/{file}"),
				OutgoingURL:  new("https://git.test/acme/probe/releases/download/" + cmp.Or(tt.outgoing, "v{version}/{file}")),
			}
			route.Kind = route.Kind.For(route.IncomingPath)
			p := &catalog.Package{Owner: "acme", Name: "probe", Type: catalog.File, Routes: []catalog.Route{route}}

			list := listOf(tt.released)

			want := Command{ID: "download", Label: "Download version 1.2", Text: "curl -fLO http://acme.gateway.gw.test" + tt.want}
			if strings.Contains(tt.want, "/latest/") {
				want.Label = latestLabel
			}

			got, ok := Gateway{BaseDomain: "gw.test"}.typicalDownload(p, LatestFilesOf(releases.Known{Package: p, Product: releases.Products(p)[0], List: list}))
			assert.True(t, ok, "the package must have a download line")
			assert.Equal(t, want, got, "download line")
		})
	}
}

func TestASavedPackageOffersTheInstallersThatFindABuild(t *testing.T) {
	const linux, windows = "/probe-linux-amd64.tgz ", "/probe-windows-amd64.zip "
	g := Gateway{Table: func() *table.Table { return new(table.Table) }}
	p := &catalog.Package{
		Owner: "acme", Name: "probe", Type: catalog.File, Installer: &catalog.Installer{},
		Withdrawn: []catalog.Withdrawal{{Version: "0.9"}},
	}

	for _, tt := range []struct {
		name string
		list *releases.List
		want string
	}{
		{"unknown releases", nil, ".sh.ps1"},
		{"only Linux", listOf("v1.2" + linux), ".sh"},
		{"only Windows", listOf("v1.2" + windows), ".ps1"},
		{"Windows in an older release", listOf("v1.2" + linux + "v1.1" + windows), ".sh.ps1"},
		{"Windows in a pre-release", listOf("v1.2" + linux + "v1.2-rc.1" + windows), ".sh"},
		{"Windows in a withdrawn release", listOf("v1.2" + linux + "v0.9" + windows), ".sh"},
		{"no build", listOf("v1.2/manual.pdf"), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got strings.Builder
			for _, c := range g.workingInstallers(p, releases.Known{Package: p, List: tt.list}) {
				got.WriteString(path.Ext(c.ID))
			}
			if got.String() != tt.want {
				t.Errorf("extensions of the offered installers: got %q, want %q", got.String(), tt.want)
			}
		})
	}
}
