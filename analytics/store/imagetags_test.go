package store

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/imagetags"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

// pullOfTag returns a pull of package a by a new source, half a year ago.
func pullOfTag(tag, digest string) *event.Event {
	e := downloadOf(tag, time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -180))
	e.Type, e.Reference, e.Digest, e.SourceID = event.ManifestFetch, tag, digest, e.ID
	return e
}

func addTag(t *testing.T, s *Store, name, digest string) {
	t.Helper()
	require.NoError(t, s.AddTag(t.Context(), imagetags.Tag{PackageID: "a", Digest: digest, Name: name}))
}

// storeWithPulls returns a store whose downloads by release are [pullsByRelease], once the lookup of [addAlpine] is made.
func storeWithPulls(t *testing.T) *Store {
	head := pullOfTag("3.1.0", "rebuilt")
	head.Countable = false
	otherImage := pullOfTag("stable", "first")
	otherImage.PackageID = "b"
	file := downloadOf("9.0", head.Time)
	file.PackageID = "c"

	s := open(t, Options{Clock: trusted})
	mustWrite(t, s, message(1,
		pullOfTag("latest", "first"), pullOfTag("3.1", "first"), pullOfTag("", "first"), pullOfTag("latest", "rebuilt"),
		pullOfTag("alpine", "small"), pullOfTag("edge", "untagged"), pullOfTag("latest", ""), otherImage, file))
	mustWrite(t, s, message(2, pullOfTag("3.1.0", "first"), pullOfTag("3.1.1", "first"), head))
	return s
}

func addAlpine(t *testing.T, s *Store) { addTag(t, s, "3.1.0-alpine", "small") }

var pullsByRelease = map[string]int64{"3.1.0": 5, "3.1.1": 1, "3.1.0-alpine": 1, "edge": 1, "latest": 1, "stable": 1, "9.0": 1}

// expectReleases checks the list of releases, and the total that a filter by 3.1.0 gives.
func expectReleases(t *testing.T, s *Store, want map[string]int64) {
	t.Helper()
	q := report.Query{Owner: "acme"}
	rows, err := report.New(s).Top(t.Context(), q, report.ByResolvedVersion, 20)
	require.NoError(t, err)

	got := map[string]int64{}
	for _, row := range rows {
		got[row.Key] = row.Count
	}
	if !maps.Equal(got, want) {
		t.Errorf("pulls by resolved version: got %v, want %v", got, want)
	}

	totals, err := report.New(s).Totals(t.Context(), q.Where(report.Filter{Dimension: report.ByResolvedVersion, Values: []string{"3.1.0"}}))
	require.NoError(t, err)
	if totals.Downloads != want["3.1.0"] {
		t.Errorf("the filter finds %d downloads, want %d", totals.Downloads, want["3.1.0"])
	}
}

func expireAllRows(t *testing.T, s *Store) {
	t.Helper()
	s.opts.Retention = 30 * 24 * time.Hour
	moveToFiles(t, s)
	expectRows(t, s, `SELECT count(*) FROM events_all`, "0")
}

func TestReleasesKeepTheirPulls(t *testing.T) {
	s := storeWithPulls(t)
	addAlpine(t, s)

	t.Run("in rows", func(t *testing.T) { expectReleases(t, s, pullsByRelease) })
	t.Run("in daily totals", func(t *testing.T) {
		repeat(t, s.Roll, time.Now())
		expectReleases(t, s, pullsByRelease)
	})
	t.Run("in month files, restored without totals", func(t *testing.T) {
		moveToFiles(t, s)
		restored := open(t, newCopies(t, s).rebuild())
		expectRows(t, restored, `SELECT (SELECT count(*) FROM events_raw), count(*) FROM rolled_days`, "0,0")
		expectReleases(t, restored, pullsByRelease)
	})
	t.Run("after their days expire", func(t *testing.T) {
		expireAllRows(t, s)
		expectReleases(t, s, pullsByRelease)
	})
	t.Run("after a restore from an archive", func(t *testing.T) {
		expectReleases(t, open(t, newCopies(t, s).rebuild()), pullsByRelease)
	})
	t.Run("after a restore from a copy", func(t *testing.T) {
		restored := open(t, Options{})
		require.NoError(t, mergeFrom(t, restored, s))
		expectReleases(t, restored, pullsByRelease)
	})
	t.Run("after a merge with a store that knows no tags", func(t *testing.T) {
		require.NoError(t, mergeFrom(t, s, open(t, Options{})))
		expectReleases(t, s, pullsByRelease)
	})
}

func TestLateTagNamesExpiredPullsAndReachesTheArchive(t *testing.T) {
	s := storeWithPulls(t)
	expireAllRows(t, s)
	before, err := s.TotalsStamp(t.Context())
	require.NoError(t, err)

	addAlpine(t, s)
	expectReleases(t, s, pullsByRelease)

	after, err := s.TotalsStamp(t.Context())
	require.NoError(t, err)
	if after == before {
		t.Error("the stamp of the totals hasn't changed")
	}
}

func TestJoinedPackageKeepsItsTags(t *testing.T) {
	s := storeWithPulls(t)
	addAlpine(t, s)
	expectReleases(t, joinAndOpen(t, s, "a", Joined{Events: 10}), pullsByRelease)
}

func TestUpgradeResolvesStoredPulls(t *testing.T) {
	byTag := map[string]int64{"latest": 3, "3.1": 1, "": 1, "alpine": 1, "edge": 1, "stable": 1, "9.0": 1, "3.1.0": 1, "3.1.1": 1}
	for _, tt := range []struct {
		name string
		age  func(*testing.T, *Store)
		want map[string]int64
	}{
		{name: "rows", age: func(*testing.T, *Store) {}, want: pullsByRelease},
		{name: "totals and month files", age: moveToFiles, want: pullsByRelease},
		{name: "expired days keep their tags", age: expireAllRows, want: byTag},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := storeWithPulls(t)
			tt.age(t, s)
			downgradeTo13(t, s)
			s = restart(t, s)

			addAlpine(t, s)
			require.NoError(t, s.fillDigests(t.Context()))
			require.NoError(t, s.fillDigests(t.Context())) // adds nothing
			expectReleases(t, s, tt.want)
		})
	}
}

func TestDigestWithSeveralTags(t *testing.T) {
	s := storeWithPulls(t)
	for _, tt := range []struct{ name, preferred, other string }{
		{name: "the lowest version", preferred: "1.9.0", other: "1.10.0"},
		{name: "a stable version", preferred: "2.0.0", other: "1.9.0-rc.1"},
		{name: "a full version", preferred: "1.5.0", other: "1.5"},
		{name: "no variant", preferred: "v1.5.0", other: "1.5.0-bookworm"},
		{name: "the version after a prefix", preferred: "ubi9-1.2.0", other: "ubi8-2.0.0"},
		{name: "no version of a base image", preferred: "4.2.0-alpine", other: "alpine-3.19.1"},
		{name: "no commit", preferred: "v2.1.0-slim", other: "v2.0.0-7-g3fa9c21-slim"},
		{name: "two numbers before a commit", preferred: "2.1", other: "2.0.0-7-g3fa9c21"},
		{name: "a dated build before a candidate", preferred: "2.1.0-20310405", other: "2.1.0-rc.1"},
		{name: "no branch", preferred: "2.1.0", other: "2.0.0-main"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			addTag(t, s, tt.other, tt.name)
			addTag(t, s, tt.preferred, tt.name)
			expectRows(t, s, `SELECT tag FROM digests WHERE digest = `+sqltext.Quote(tt.name), tt.preferred)
		})
	}
}

func TestUnresolvedPulls(t *testing.T) {
	s := storeWithPulls(t)
	addTag(t, s, "3.2.0-rc.1", "untagged")
	expect := func(before time.Time, want ...string) {
		t.Helper()
		list, err := s.Unresolved(t.Context(), before)
		require.NoError(t, err)

		got := slicesx.Map(list, func(p imagetags.Pulled) string {
			return fmt.Sprint(p.PackageID, ":", p.Asked, " ", p.Pulls)
		})
		if !slices.Equal(got, want) {
			t.Errorf("unresolved pulls (package:reference, pulls): got %q, want %q", got, want)
		}
	}
	all := []string{"b:stable 1", "a:alpine 1", "a:edge 1"}

	expect(time.Now().AddDate(-1, 0, 0))
	expect(time.Now(), all...)
	moveToFiles(t, s)
	expect(time.Now(), all...)
}

func TestTotalsKeepOnlyTheMostPulledDigests(t *testing.T) {
	pulls := []*event.Event{pullOfTag("latest", "usual"), pullOfTag("latest", "usual")}
	for i := range 2010 {
		pulls = append(pulls, pullOfTag("", fmt.Sprint("invented ", i)))
	}
	s := open(t, Options{})
	mustWrite(t, s, message(1, pulls...))
	addTag(t, s, "3.1.0", "usual")

	repeat(t, s.Roll, time.Now())
	expectReleases(t, s, map[string]int64{"3.1.0": 2, "": 1999, report.Others: 11})
}

func TestMovingTagWithAVariantsNumbersCountsForItsRelease(t *testing.T) {
	for _, tag := range []string{"latest-cuda-12.1.0", "stable-cuda-12.1.0", "stable-ubuntu22.04-cuda-12.1.0"} {
		t.Run(tag, func(t *testing.T) {
			s := open(t, Options{Clock: trusted})
			mustWrite(t, s, message(1, pullOfTag(tag, "first"), pullOfTag("3.1.0", "first")))

			expectReleases(t, s, map[string]int64{"3.1.0": 2})
		})
	}
}
