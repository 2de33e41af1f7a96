package releases

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestLatestLinksOfEachHost(t *testing.T) {
	for link, want := range map[string]string{
		"https://github.com/a/r/releases/latest/download/r.tgz?x=1":          "r.tgz",
		"https://git.test/a/r/releases/download/latest/r.tgz":                "r.tgz",
		"https://git.test/a/r/-/releases/permalink/latest/downloads/bin/r.x": "bin/r.x",
		"https://github.com/a/r/releases/download/latest/r.tgz":              "", // a tag
		"https://git.test/a/r/releases/download/v1.0/r.tgz":                  "",
	} {
		_, got, ok := CutLatestLink(link)
		assert.Equal(t, want, got, "file of %s", link)
		assert.Equal(t, want != "", ok, "whether %s is a link to the latest release", link)
	}
}

func TestVersionBehindAHostsLatestLink(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.release("v1.1", "linux.tgz", "dropped.tgz")
	l.release("v1.2", "linux.tgz")
	l.now = l.now.Add(day)
	l.after(day)

	lists := NewLists(l.opts.Store, func(context.Context, Question) (time.Duration, error) { return time.Minute, nil })
	defer lists.Close(t.Context())
	for path, want := range map[string]string{
		"acme/rocket/releases/latest/download/linux.tgz":   "1.2",
		"acme/rocket/releases/latest/download/dropped.tgz": "",
		"acme/skates/releases/latest/download/linux.tgz":   "",
		"acme/rocket/releases/download/latest/linux.tgz":   "",
	} {
		if got := lists.ResolveLatestLink(l.known(0).Package, gitHub+path).Version; got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}
