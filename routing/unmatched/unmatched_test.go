package unmatched

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPatterns(t *testing.T) {
	for _, c := range []struct{ host, path, wantHost, wantPath string }{
		{"get.acme.org", "/dl/1.2.3/linux-amd64.tgz", "get.acme.org", "/dl/{version}/linux-amd64.tgz"},
		{"get.acme.org", "/dl/agent-1.18-linux.tgz", "get.acme.org", "/dl/agent-{version}-linux.tgz"},
		{"get.acme.org", "/v2/acme/rocket/manifests/latest", "get.acme.org", "/v2/acme/rocket/manifests/latest"},
		{"get.acme.org", "/v2/acme/rocket/manifests/sha256:" + strings.Repeat("a1", 32), "get.acme.org", "/v2/acme/rocket/manifests/{id}"},
		{"get.acme.org", "/builds/20261217/x", "get.acme.org", "/builds/{number}/x"},
		{"get.acme.org", "/u/ada@example.org", "get.acme.org", "/u/{id}"},
		{"get.acme.org", "/u/ada%40example.org", "get.acme.org", "/u/{id}"},
		{"get.acme.org", "/from/203.0.113.7", "get.acme.org", "/from/{version}"},
		{"get.acme.org", "/from/2001:db8::7", "get.acme.org", "/from/{id}"},
		{"203.0.113.7", "/", "{address}", "/"},
		{"2001:db8::7", "", "{address}", ""},
		{"", "/" + strings.Repeat("x", 100), "", "/{id}"},
		{"a", strings.Repeat("/a", 50), "a", strings.Repeat("/a", 8) + "/…"},
	} {
		assert.Equal(t, c.wantHost, hostPattern(c.host), "pattern of the host %q", c.host)
		assert.Equal(t, c.wantPath, pathPattern(c.path), "pattern of the path %q", c.path)
	}
}

func TestFrequentPathsSurviveScanners(t *testing.T) {
	var c Counter
	now := time.Date(2026, 12, 17, 0, 0, 0, 0, time.UTC)
	for i := range 20_000 {
		c.Add("get.acme.org", fmt.Sprintf("/try/%s.php", strings.Repeat("x", i%40)+string(rune('a'+i%26))+string(rune('a'+i/26%26))), now)
		if i%50 == 0 {
			c.Add("get.acme.org", "/old/install.sh", now.Add(time.Duration(i)))
		}
	}

	top := c.Top(3)
	require.Len(t, top, 3, "top patterns")
	assert.Equal(t, "/old/install.sh", top[0].Path, "most frequent path")
	assert.EqualValues(t, 400, top[0].Count, "requests for the most frequent path")
	assert.WithinDuration(t, now.Add(19_950), top[0].Last, 0, "last request for the most frequent path")

	if all := c.Top(10_000); len(all) != maxPatterns {
		t.Errorf("got %d patterns, want %d", len(all), maxPatterns)
	}
	for range 2 {
		c.Add("late.acme.org", "/", now)
	}
	if !slices.Contains(c.Top(maxPatterns), Row{"late.acme.org", "/", 2, now}) {
		t.Error("a late pattern is missing, or has the count of the one that it replaced")
	}
}
