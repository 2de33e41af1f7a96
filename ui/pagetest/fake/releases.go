package fake

import (
	"context"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

// NewDigest is the SHA-256 of the file that [Released] replaces.
var NewDigest = strings.Repeat("cd", 32)

// Secrets returns the secrets of the catalog, as the leader writes them.
func (w *World) Secrets() *webapi.Store {
	return &webapi.Store{
		View: w.Store.View, Sealer: sealer{}, Actor: catalog.Actor{Kind: "node", Operator: true},
		ProposeAs: func(ctx context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
			return w.Store.Propose(ctx, cmd)
		},
	}
}

// finder has a Python index and a registry with a few versions. No leader reads lists of releases.
func (w *World) finder() *withdraw.Finder {
	return &withdraw.Finder{
		Lists: releases.NewLists(w.Secrets(), func(_ context.Context, q releases.Question) (time.Duration, error) {
			if w.Store.View().SecretByName(catalog.ReleaseLists+string(q.Project)) == nil {
				return 0, releases.ErrNotLeader
			}
			return time.Hour, nil
		}),
		Python: func(context.Context, *catalog.Package) ([]python.File, error) {
			return []python.File{{Name: "acme_cli-4.2.1.tar.gz", Version: "4.2.1", Size: 81_000, Uploaded: made}, {Name: "acme_cli-5.0b1.tar.gz", Version: "5.0b1"}}, nil
		},
		Tags: func(context.Context, *catalog.Package) ([]string, error) {
			return []string{"latest", "4.2", "4.2.1", "4.2.1-alpine", "4.2.0"}, nil
		},
		Digest: func(context.Context, *catalog.Package, string) (string, error) { return "sha256:" + NewDigest, nil },
		Downloads: func(context.Context, *catalog.Package, int) (map[string]int64, error) {
			return map[string]int64{"4.2.1": 1200}, nil
		},
	}
}

// Released gives the package acme/agent an installer and releases: 4.2.1 has a replaced file, 4.2.0 is withdrawn,
// and 4.1.9 is vulnerable.
func Released(w *World) {
	list := &releases.List{Marked: "v4.2.1", AdvisoriesRead: true, Advisories: []releases.Advisory{
		{ID: "GHSA-1", Affected: ">= 4.1.9, < 4.2.0", Summary: "A crafted file can run code", URL: "https://acme.example/security/1"},
		{ID: "GHSA-2", Affected: "<= 3"},
	}}
	for i, version := range []string{"4.3.0-rc.1", "4.2.1", "4.2.0", "4.1.9", "3.8.0"} {
		r := releases.Release{Tag: "v" + version, Published: Now.AddDate(0, -i, -1)}
		for _, system := range []string{"linux-amd64", "linux-static", "darwin-arm64"} {
			r.Files = append(r.Files, releases.File{Name: "agent-" + version + "-" + system + ".tar.gz", Size: 18_400_000, SHA256: strings.Repeat("ef", 32)})
		}
		list.Releases = append(list.Releases, r)
	}
	replaced := &list.Releases[1].Files[0]
	replaced.Replaced, replaced.First, replaced.SHA256 = Now.Add(-time.Hour), strings.Repeat("ab", 32), NewDigest
	if err := w.Secrets().Save(context.Background(), 1, catalog.ReleaseLists+"https://github.com/acme/agent", list); err != nil {
		panic(err)
	}
	p := *w.Store.View().Package("p-agent")
	p.Installer, p.Withdrawn = new(catalog.Installer), []catalog.Withdrawal{{Version: "4.2.0", Previous: "4.1.9", Reason: "Contains a stolen token"}}
	w.Store.Must(catalog.Op{Package: &p})
}
