package releases

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestFirstHourAtGiteaDoesNotBeginWithTheCommit(t *testing.T) {
	for name, atFirst := range map[string][]string{"seen without files": nil, "seen with a file": {"a.tgz"}} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(t, routes["Gitea"])
			l.release("v1.0", "a.tgz", "b.tgz")
			l.after(100 * day)

			r := l.release("v1.1", atFirst...)
			released := l.now
			r.at = released.Add(-40 * day)
			l.expect("at first", l.after(interval), "1.0", "a.tgz", "b.tgz")
			l.upload(r, "a.tgz", "second")
			l.expect("without b.tgz", l.after(interval), "1.0", "a.tgz", "b.tgz")
			l.upload(r, "a.tgz", "third")
			l.upload(r, "b.tgz", "first")
			k := l.after(interval)
			l.expect("with all files", k, "1.1", "a.tgz", "b.tgz")

			listed := k.Release("1.1")
			assert.GreaterOrEqual(t, listed.Published, released, "time of publication")
			for _, f := range listed.Files {
				assert.False(t, f.Late, "%s must not count as a late upload", f.Name)
				assert.False(t, k.HeldBack(listed, &f), "%s must not be held back", f.Name)
			}

			l.after(2 * time.Hour)
			l.upload(r, "a.tgz", "forged")
			l.upload(r, "b.tgz", "forged")
			k = l.after(day)
			if listed = k.Release("1.1"); !k.HeldBack(listed, listed.File("a.tgz")) {
				t.Errorf("replacing all files began another first hour: %+v", listed)
			}
		})
	}
}

func TestBackdatedReleaseHasOneFirstHour(t *testing.T) {
	l := new(List)
	read := func(id int64, at time.Time) *File {
		file := File{Name: "x.tgz", ID: id, Size: 1}
		l.merge([]Release{{Tag: "v1.0", Published: noon.Add(-day), Appeared: at, Files: []File{file}}}, true, at)
		return l.Release("v1.0").File("x.tgz")
	}
	read(1, noon)
	if f := read(2, noon.Add(time.Minute)); !f.Replaced.IsZero() {
		t.Errorf("in the first hour: got %+v", f)
	}
	if f := read(3, noon.Add(day)); f.Replaced.IsZero() {
		t.Errorf("released again a day later: got %+v", f)
	}
}

func TestOnlyTheFirstUploadOfANameIsListed(t *testing.T) {
	l := new(List)
	for _, at := range []time.Time{noon, noon.Add(day)} {
		l.merge([]Release{{Tag: "v1.0", Published: noon, Files: []File{{Name: "x", ID: 2, Size: 2}, {Name: "x", ID: 1, Size: 1}}}}, true, at)
	}
	assert.Equal(t, []File{{Name: "x", ID: 1, Size: 1}}, l.Releases[0].Files, "listed files")
}

func TestReleaseWithRenamedFilesWaitsForNone(t *testing.T) {
	l := &List{Releases: []Release{
		{Tag: "v2.0", Files: []File{{Name: "r-linux.tgz"}, {Name: "r-mac.tgz"}}},
		{Tag: "v1.0", Files: []File{{Name: "r.linux"}, {Name: "r.mac"}}},
	}}
	if l.lacksFiles(&l.Releases[0]) {
		t.Error("it waits with two of two files")
	}

	l.Releases[0].Files = l.Releases[0].Files[:1]
	if !l.lacksFiles(&l.Releases[0]) {
		t.Error("it doesn't wait with one of two files")
	}
}
