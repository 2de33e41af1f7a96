package container

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func digestNumber(i int) string { return fmt.Sprintf("sha256:%064x", i) }

const imageIndex = "application/vnd.oci.image.index.v1+json"

func indexOf(children ...string) []byte {
	return []byte(`{"manifests":[` + strings.Join(children, ",") + `]}`)
}

func child(i int, os, arch string) string {
	return fmt.Sprintf(`{"digest":"%s","platform":{"os":"%s","architecture":"%s"}}`, digestNumber(i), os, arch)
}

func TestMemoryKnowsPlatformAndTagOfChildren(t *testing.T) {
	m := newMetadataCache()
	ep, other := endpoint{"https", "a.example", "acme/app"}, endpoint{"https", "a.example", "acme/other"}
	m.add(ep, digestNumber(0), "1.2", imageIndex, indexOf(
		child(1, "linux", "amd64"), child(2, "linux", "aarch64"), child(3, "darwin", "arm64"), child(4, "unknown", "unknown"),
		child(5, "<b>", "amd64"), `{"digest":"nonsense","platform":{"os":"linux","architecture":"amd64"}}`, `{"digest":"`+digestNumber(6)+`"}`,
	))
	for i, want := range map[int]manifestMetadata{
		1: {os: "linux", arch: "amd64", tag: "1.2", index: digestNumber(0)},
		2: {os: "linux", arch: "arm64", tag: "1.2", index: digestNumber(0)},
		3: {os: "macos", arch: "arm64", tag: "1.2", index: digestNumber(0)},
		4: {tag: "1.2", index: digestNumber(0), companion: true},
		5: {arch: "amd64", tag: "1.2", index: digestNumber(0)},
		6: {tag: "1.2", index: digestNumber(0)},
		7: {},
	} {
		if got := m.get(ep, digestNumber(i)); got != want {
			t.Errorf("child %d: got %+v, want %+v", i, got, want)
		}
	}
	if got := m.get(other, digestNumber(1)); got != (manifestMetadata{}) {
		t.Errorf("child of another repository: got %+v, want none", got)
	}
	if got := m.get(ep, ""); got != (manifestMetadata{}) {
		t.Errorf("empty digest: got %+v, want none", got)
	}
}

func TestMemoryFollowsTagsThroughDigests(t *testing.T) {
	m := newMetadataCache()
	ep := endpoint{"https", "a.example", "acme/app"}
	// A client resolves a tag, then requests the index by digest.
	m.setTag(ep, digestNumber(0), "latest")
	m.add(ep, digestNumber(0), "", imageIndex, indexOf(child(1, "linux", "amd64")))
	if got := m.get(ep, digestNumber(1)); got.tag != "latest" {
		t.Errorf("got %+v, want tag latest", got)
	}
	// The last of several tags counts, and a pull by digest keeps it.
	m.setTag(ep, digestNumber(0), "1.2")
	m.add(ep, digestNumber(0), "1.2", imageIndex, indexOf(child(1, "linux", "amd64")))
	m.add(ep, digestNumber(9), "", imageIndex, indexOf(child(1, "linux", "amd64")))
	want := manifestMetadata{os: "linux", arch: "amd64", tag: "1.2", index: digestNumber(9)}
	assert.Equal(t, want, m.get(ep, digestNumber(1)), "child of a tagged and an untagged index")

	// A tag that points to the child itself keeps its platform.
	m.setTag(ep, digestNumber(1), "1.2-amd64")
	want.tag = "1.2-amd64"
	assert.Equal(t, want, m.get(ep, digestNumber(1)), "child with a tag of its own")
}

func TestMemoryIsBounded(t *testing.T) {
	m := newMetadataCache()
	ep := endpoint{"https", "a.example", "acme/app"}
	var children []string
	for i := range maxChildren + 10 {
		children = append(children, child(i, "linux", "amd64"))
	}
	m.add(ep, digestNumber(1<<20), "1", imageIndex, indexOf(children...))
	if n := m.cache.Len() - 1; n != maxChildren { // one entry is the index itself
		t.Errorf("%d children are cached, want %d", n, maxChildren)
	}
	for i := range maxMetadata + 10 {
		m.setTag(ep, digestNumber(i), "1")
	}
	if n := m.cache.Len(); n != maxMetadata {
		t.Errorf("%d digests are cached, want %d", n, maxMetadata)
	}
}

// FuzzLearnIndex checks that only valid digests and known platforms are cached.
func FuzzLearnIndex(f *testing.F) {
	f.Add(indexOf(child(1, "linux", "amd64")))
	f.Add([]byte(`{"manifests":[{"digest":1}]}`))
	f.Add([]byte(`{"manifests":{}}`))
	f.Add([]byte(`[]`))
	ep := endpoint{"https", "a.example", "acme/app"}
	f.Fuzz(func(t *testing.T, body []byte) {
		m := newMetadataCache()
		m.add(ep, digestNumber(0), "1", imageIndex, body)
		for _, key := range m.cache.Keys() {
			known, _ := m.cache.Peek(key)
			assert.True(t, validDigest(key.digest), "invalid digest in the cached key %+v", key)
			assert.Equal(t, platformName(known.os), known.os, "platform cached for %+v", key)
			assert.Equal(t, archName(known.arch), known.arch, "architecture cached for %+v", key)
		}
	})
}
