package repository

import (
	"crypto/rand"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
)

// large returns files that take 17 kB each after compression. Only the first is listed.
func (w *world) large(version string, n int) (files []releases.File) {
	for i := range n {
		var noise strings.Builder
		for range 1000 {
			noise.WriteString(rand.Text())
		}
		files = append(files, w.file(fmt.Sprint(i, ".deb"), version, noise.String()))
	}
	return files
}

func (w *world) expectOmissions(x *Index, want ...Omission) {
	w.t.Helper()
	p := w.catalog.View().Package("p")
	if got := x.Omissions(releases.Known{Package: p, Product: releases.Products(p)[0], List: &w.list}); !reflect.DeepEqual(got, want) {
		w.t.Errorf("releases omitted from the index (reason, tags): got %q, want %q", got, want)
	}
}

func TestFullIndexKeepsTheNewestOfEachLine(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		for v := range strings.FieldsSeq("2.1.2 2.1.1 2.1.0 2.0.1 2.0.0 1.9.1 1.9.0") {
			w.release(v, w.large(v, 4)...)
		}
		x := w.expect("2.1.2 2.0.1 1.9.1")
		w.expectOmissions(x, Omission{noRoom, strings.Fields("v2.1.1 v2.1.0 v2.0.0 v1.9.0")})

		requests := func() [3]int64 { return [3]int64{w.downloads.Load(), w.ranges.Load(), w.clocks.Load()} }
		before := requests()
		w.apply(catalog.Op{Organization: &catalog.Organization{ID: "other", Name: "orbit"}})
		time.Sleep(time.Minute)
		assert.Same(t, x, w.expect("2.1.2 2.0.1 1.9.1"), "an unrelated change has stored a new index")
		assert.Equal(t, before, requests(), "requests after an unrelated change")

		w.pause(time.Minute)
		assert.Same(t, x, w.expect("2.1.2 2.0.1 1.9.1"), "the next leader has stored a new index")
		assert.Equal(t, before[1]+4, w.ranges.Load(), "range requests: the next leader must read only one release")

		p := *w.catalog.View().Package("p")
		p.Withdraw(catalog.Withdrawal{Version: "2.1.2", Reason: "Broken"})
		w.apply(catalog.Op{Package: &p})
		w.expectOmissions(w.expect("2.1.1 2.0.1 1.9.1"), Omission{withdrawn, []string{"v2.1.2"}}, Omission{noRoom, strings.Fields("v2.1.0 v2.0.0 v1.9.0")})
	})
}

func TestReleaseThatIsTooLargeLeavesTheOthers(t *testing.T) {
	leading(t, func(_ *testing.T, w *world) {
		w.release("2", w.large("2", 16)...)
		w.release("1", w.file("a.deb", "1", "a"))
		w.expectOmissions(w.expect("1"), Omission{noRoom, []string{"v2"}})
	})
}

func TestOlderFilesAreReadByRange(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.release("3", w.file("a.deb", "3", "a"), releases.File{Name: "huge.deb", Size: maxFile})
		w.release("2", w.file("a.deb", "2", strings.Repeat("x", maxControl-100)))
		w.release("1", w.file("a.deb", "1", "a"))
		x := w.expect("3 2 1")
		assert.EqualValues(t, 1, w.downloads.Load(), "whole downloads")
		assert.EqualValues(t, 3, w.ranges.Load(), "range requests")
		assert.Equal(t, errFileTooLarge.Error(), x.Entries[1].Omitted, "why the large file is omitted")
		assert.Contains(t, x.Entries[3].Stanza, "\nSize: 2180\n", "stanza of a file that was read by range")
	})
}

func TestNewReleasesNeverWaitForOlderOnes(t *testing.T) {
	leading(t, func(_ *testing.T, w *world) {
		w.stop()
		w.turn = make(chan struct{}, 1)
		w.run()

		w.release("2.0", w.file("a.deb", "2.0", "a"))
		w.release("1.0", releases.File{Name: "hangs.deb"}) // without a digest
		w.expectOmissions(w.expect("2.0"), Omission{unread, []string{"v1.0"}})

		w.release("2.1", w.file("a.deb", "2.1", "a"))
		w.expect("2.1 2.0")

		repair := releases.Release{Tag: "v1.0.1", Published: time.Now(), Files: []releases.File{w.file("a.deb", "1.0.1", "a")}}
		w.list.Releases = append([]releases.Release{repair}, w.list.Releases...)
		w.expect("2.1 2.0 1.0.1")
	})
}

func TestIndexOfAnEarlierReleaseIsRepaired(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.release("1", w.file("a.deb", "1", "a"))
		good := w.expect("1")
		w.stop()

		bad := &Index{Keys: good.Keys, Date: good.Date, SignedGeneral: good.SignedGeneral, Entries: []Entry{good.Entries[0]}}
		bad.Entries[0].Stanza = "Description-md5: unknown\n" + bad.Entries[0].Stanza
		bad.Former = []formerList{{Suite: Stable, Text: "Package: earlier\n\n", Replaced: good.Date}}
		require.NoError(t, w.store.Save(t.Context(), 1, w.indexName("acme", ""), bad))

		w.files.Clear()
		w.run()
		x := w.expect("1")
		assert.Equal(t, good.packages(Stable), x.packages(Stable), "repaired package list")
		for _, want := range []string{bad.Former[0].Text, bad.packages(Stable)} {
			if got, _ := x.File(byHash(Stable, digest(want)), ""); got != want {
				t.Errorf("a former list is %q, want %q", got, want)
			}
		}
	})
}

func TestFormerListsReferToThePresentOne(t *testing.T) {
	const present = "a\n\nb\n\nc\n\nd\n\n"
	for text, parts := range map[string]int{"": 1, present: 1, "b\n\nc\n\n": 2, "x\n\ny\n\na\n\nz\n\nd\n\nb\n\n": 4} {
		l := formerList{Parts: partsOf(text, stanzaOffsets(present))}
		assert.Equal(t, text, l.text(present), "list rebuilt from %+v", l.Parts)
		assert.Len(t, l.Parts, parts, "parts of %q", text)
	}
}

func TestFileStaysListedWhileItsDigestIsInDoubt(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.release("1", w.file("a.deb", "1", "a"))
		w.expect("1")

		f := &w.list.Releases[0].Files[0]
		f.SHA256, f.Doubted, f.Doubts = "", f.SHA256, 1
		w.expect("1")
		if n := w.downloads.Load(); n != 2 {
			t.Errorf("got %d downloads, want 2", n)
		}
	})
}

func TestOlderFilesWaitForAHostThatIsBusy(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.files.Store("", releases.BusyError{Wait: time.Minute})
		w.release("3", w.file("a.deb", "3", "a"))
		w.release("2", releases.File{Name: "a.deb"})
		w.release("1", releases.File{Name: "a.deb"})

		w.expect("3")
		if n := w.downloads.Load(); n != 2 {
			t.Errorf("got %d downloads, want 2", n)
		}

		time.Sleep(time.Minute)
		if n := w.downloads.Load(); n != 3 {
			t.Errorf("got %d downloads after the pause, want 3", n)
		}
	})
}
