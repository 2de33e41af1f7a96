package releases

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestCompanionSuffix(t *testing.T) {
	for name, want := range map[string]string{
		"linux.tgz": "", "checksums.txt": "", "SHA256SUMS": "", "acme.asc": "", ".sha256": "",
		"linux.tgz.sha256": ".sha256", "rocket.sha512": ".sha512", "linux.tgz.sha256.asc": ".asc", "checksums.txt.sig": ".sig",
		"linux.tgz.sha256.txt": ".sha256.txt", "linux.tgz.cdx.json": ".cdx.json", "rocket-1.0.whl.metadata": ".metadata",
		"linux.tgz.SHA256": ".SHA256", "linux.tgz.sha256sum": ".sha256sum", "SHA256SUMS.asc": ".asc",
	} {
		if got := CompanionSuffix(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestExtensionOf(t *testing.T) {
	for names, want := range map[string]string{
		"linux.sha256 linux.tar.zst": ".tar.zst", "linux.AppImage": ".AppImage", "linux linux.zip": "",
		"linux.arm64.zip linux-musl.zip linux.txt": "",
	} {
		var r Release
		for name := range strings.FieldsSeq(names) {
			r.Files = append(r.Files, File{Name: name})
		}
		if got := r.extensionOf("linux"); got != want {
			t.Errorf("%s: got %q, want %q", names, got, want)
		}
	}
}

func TestLatestLinkNamesItsReleaseAfterTheWithdrawnOneIsDeleted(t *testing.T) {
	const releases = gitHub + "acme/rocket/releases/"
	l := newLeader(t, routes["GitHub"])
	l.release("v1.1", "linux.tgz")
	l.release("v1.2", "linux.tgz")
	l.after(day)
	l.withdraw("1.2")

	known := l.known(0)
	list := known.List.clone()
	list.Marked, list.Release("v1.2").Gone = "v1.1", true
	require.NoError(t, l.opts.Store.Save(t.Context(), 1, catalog.ReleaseLists+string(known.Project), list))

	lists := NewLists(l.opts.Store, func(context.Context, Question) (time.Duration, error) { return time.Minute, nil })
	defer lists.Close(t.Context())
	assert.Equal(t, releases+"download/v1.1/linux.tgz", lists.ResolveLatestLink(known.Package, releases+"latest/download/linux.tgz").Instead)
}

func TestChecksumAtAHostsLatestLinkFollowsItsFile(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.release("v1.1", "linux.tgz", "linux.tgz.sha256")
	l.release("v1.2", "linux.tgz")
	l.release("v1.3", "linux.tgz", "linux.tgz.sha256")
	l.now = l.now.Add(day)
	l.after(day)
	l.withdraw("1.3")

	lists := NewLists(l.opts.Store, func(context.Context, Question) (time.Duration, error) { return time.Minute, nil })
	defer lists.Close(t.Context())
	for _, name := range []string{"linux.tgz", "linux.tgz.sha256"} {
		got := lists.ResolveLatestLink(l.known(0).Package, gitHub+"acme/rocket/releases/latest/download/"+name).Instead
		if want := gitHub + "acme/rocket/releases/download/v1.2/" + name; got != want {
			t.Errorf("URL for a latest link after 1.3 was withdrawn: got %s, want %s", got, want)
		}
	}
}
