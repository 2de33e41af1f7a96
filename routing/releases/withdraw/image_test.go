package withdraw

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// registry is a registry in memory, with a finder that reads it.
type registry struct {
	*Finder
	image *catalog.Package

	mu        sync.Mutex // guards the fields below
	digests   map[string]string
	downloads map[string]int64
	listTime  time.Duration
	listErr   error
	readings  int
}

// withRegistry runs a test in simulated time. Each of the builds is the tags of one image.
func withRegistry(t *testing.T, builds []string, test func(t *testing.T, r *registry)) {
	synctest.Test(t, func(t *testing.T) {
		r := &registry{image: &catalog.Package{Type: catalog.Docker, Image: new(catalog.Image)}, digests: map[string]string{}}
		r.Finder = &Finder{Tags: r.list, Digest: r.digest, Downloads: r.counts}
		defer r.Close()

		for _, tags := range builds {
			r.push(tags)
		}
		test(t, r)
	})
}

func (r *registry) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *registry) push(tags string) {
	for tag := range strings.FieldsSeq(tags) {
		r.change(func() { r.digests[tag] = "sha256:" + tags })
	}
}

func (r *registry) list(ctx context.Context, _ *catalog.Package) ([]string, error) {
	r.mu.Lock()
	tags, takes, err := slices.Sorted(maps.Keys(r.digests)), r.listTime, r.listErr
	r.readings++
	r.mu.Unlock()

	if err := errors.Join(loop.Sleep(ctx, takes), err); err != nil {
		return nil, err
	}
	return tags, nil
}

func (r *registry) digest(_ context.Context, _ *catalog.Package, tag string) (string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.digests[tag] == "" {
		return "", errors.New("no such tag")
	}
	return r.digests[tag], nil
}

func (r *registry) counts(context.Context, *catalog.Package, int) (map[string]int64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.downloads), nil
}

// shown returns the versions that a page would list.
func (r *registry) shown(t *testing.T) (string, error) {
	list, err := r.Releases(t.Context(), r.image)
	return slicesx.Join(list, " ", func(r Release) string { return r.Version }), err
}

func TestPagesShareASlowReading(t *testing.T) {
	withRegistry(t, []string{"1.0.0"}, func(t *testing.T, r *registry) {
		_, err := r.shown(t)
		require.NoError(t, err)

		r.push("1.1.0")
		r.change(func() { r.listTime, r.readings = 5*time.Minute, 0 })
		for range 3 {
			shown, err := r.shown(t)
			assert.ErrorIs(t, err, ErrReading)
			assert.Equal(t, "1.0.0", shown, "the last whole list")
		}

		time.Sleep(5 * time.Minute)
		shown, err := r.shown(t)
		require.NoError(t, err)
		assert.Equal(t, "1.1.0 1.0.0", shown, "the new list")
		assert.Equal(t, 1, r.readings, "readings")
	})
}

func TestQuickListIsReadForEachView(t *testing.T) {
	withRegistry(t, []string{"1.0.0"}, func(t *testing.T, r *registry) {
		r.shown(t)
		r.push("1.1.0")

		shown, _ := r.shown(t)
		assert.Equal(t, "1.1.0 1.0.0", shown)
	})
}

func TestFailureOfASlowReadingIsShownLater(t *testing.T) {
	withRegistry(t, []string{"1.0.0"}, func(t *testing.T, r *registry) {
		tooLong := errors.New("too long")
		r.shown(t)
		r.change(func() { r.listTime, r.listErr = time.Minute, tooLong })
		r.shown(t)
		time.Sleep(time.Hour)

		shown, err := r.shown(t)
		assert.ErrorIs(t, err, tooLong)
		assert.Equal(t, "1.0.0", shown, "the last whole list")
	})
}

func TestReleasesAmongTags(t *testing.T) {
	for want, builds := range map[string][]string{
		"6.2.1 6.2.0":         {"6.2.0 6.2.0.71-r8", "6.2.1.80-r9", "6.2.1 6.2.1.80-r10 6.2"},
		"6.2.0.1 6.2.0":       {"6.2.0", "6.2.0.1 6.2"},
		"7.0.0-M1 6.2.0":      {"6.2.0 6", "7.0.0-M1-jre 7.0 7"},
		"6.2.1-rc.1 6.2":      {"6.2", "6.2.1-rc.1"},
		"6.2.0.81 6.2.0.80":   {"6.2.0.80", "6.2.0.81 6.2"},
		"6.3.0-ea.3 6.3.0-b2": {"6.3.0-b2", "6.3.0-ea.3-slim"},
	} {
		withRegistry(t, builds, func(t *testing.T, r *registry) {
			shown, err := r.shown(t)
			require.NoError(t, err)
			assert.Equal(t, want, shown, "releases among %q", builds)
		})
	}
}

func TestPlansOfImages(t *testing.T) {
	numbered := []string{"6.1.0.59", "6.1.0 6.1.0.60-r7", "6.2.0.71-r8", "6.2.0 6.2.0.71-r9 latest"}
	repaired := []string{"6.1.0", "6.1.0.1", "6.2.0", "6.2.0.1 latest"}
	variants := []string{"v6.0.0", "v6.0.0-slim", "v6.1.0", "v6.2.0", "v6.2.0-slim", "v6.2.0-ubi"}

	for _, tt := range []struct {
		name           string
		builds         []string
		version        string
		tags, previous string
	}{
		{"builds stop with their release", numbered, "6.2.0", "6.2.0 6.2.0.71-r8 6.2.0.71-r9", "6.1.0"},
		{"a build takes its release's tag along", numbered, "6.2.0.71", "6.2.0 6.2.0.71-r8 6.2.0.71-r9", "6.1.0"},
		{"a repair is another release", repaired, "6.2.0", "6.2.0", "6.1.0.1"},
		{"a repair goes back to what it repaired", repaired, "6.2.0.1", "6.2.0.1", "6.2.0"},
		{"a variant goes back to the same variant", variants, "v6.2.0-slim", "v6.2.0-slim", "6.0.0-slim"},
		{"the first of a variant goes back to its release", variants, "6.2.0-ubi", "v6.2.0-ubi", "6.2.0"},
		{"the same image stops with a variant", []string{"6.1.0-slim", "6.2.0-slim 6.2.0-slim12", "6.2.0"}, "6.2.0-slim", "6.2.0-slim 6.2.0-slim12", "6.1.0-slim"},
		{"a numbered build goes back to the one before", []string{"6.1-929", "6.2-900", "6.2-929 6.2 latest"}, "6.2-929", "6.2 6.2-929", "6.2-900"},
		{"a variant may be a prefix", []string{"tiny-6.1.0", "6.1.1", "tiny-6.2.0 tiny"}, "tiny-6.2.0", "tiny-6.2.0", "tiny-6.1.0"},
		{"each tag has the number of its build", []string{"6.1.0_7-jdk", "6.1.0_7-jre", "6.2.0_9-jdk latest"}, "6.2.0", "6.2.0_9-jdk", "6.1.0_7-jdk"},
		{"a promoted candidate stops", []string{"6.1.0", "6.2.0-rc.1", "6.2.0-rc.2 6.2.0 6.2.0r1 latest"}, "6.2.0", "6.2.0 6.2.0-rc.2 6.2.0r1", "6.1.0"},
		{"a candidate takes its release along", []string{"6.1.0", "6.2.0-rc.2 6.2.0"}, "6.2.0-rc.2", "6.2.0 6.2.0-rc.2", "6.1.0"},
		{"pre-releases stay", []string{"6.1.0", "6.2.0-b2", "6.2.0"}, "6.2.0", "6.2.0", "6.1.0"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withRegistry(t, tt.builds, func(t *testing.T, r *registry) {
				plan, err := r.Plan(t.Context(), r.image, tt.version, "")
				require.NoError(t, err)
				assert.Equal(t, tt.tags, strings.Join(plan.Tags, " "), "stopped tags")
				assert.Equal(t, tt.previous, plan.Previous, "previous version")
				assert.Empty(t, plan.Warnings)
			})
		})
	}
}

func TestWithdrawalWaitsForAFreshList(t *testing.T) {
	withRegistry(t, []string{"1.0.0"}, func(t *testing.T, r *registry) {
		r.change(func() { r.listTime = ListTimeout - time.Second })
		r.shown(t) // this reading lacks the next tags
		r.push("1.1.0")
		r.push("1.2.0")

		plan, err := r.Plan(t.Context(), r.image, "1.2.0", "")
		require.NoError(t, err)
		assert.Equal(t, "1.1.0", plan.Previous)
		assert.Empty(t, plan.Unanswered)
	})
}

func TestWithoutTheWholeListThePreviousVersionComesFromDownloads(t *testing.T) {
	withRegistry(t, []string{"v1.0.0", "v1.1.0", "v1.2.0"}, func(t *testing.T, r *registry) {
		r.shown(t) // an earlier list decides nothing
		r.change(func() { r.listTime, r.downloads = time.Hour, map[string]int64{"v1.0.0": 5} })

		plan, err := r.Plan(t.Context(), r.image, "1.2.0", "") // known only from its tag
		require.NoError(t, err)
		assert.Equal(t, "1.0.0", plan.Previous)

		said := strings.Join(plan.Unanswered, " ")
		assert.Contains(t, said, "within 30 seconds")
		assert.Contains(t, said, "taken from the recorded downloads")
	})
}

func TestNamedPreviousVersionMustBeKnown(t *testing.T) {
	withRegistry(t, []string{"1.0.0", "1.1.0", "1.2.0"}, func(t *testing.T, r *registry) {
		plan, err := r.Plan(t.Context(), r.image, "1.2.0", "v1.0.0")
		require.NoError(t, err)
		assert.Equal(t, "1.0.0", plan.Previous)

		_, err = r.Plan(t.Context(), r.image, "1.2.0", "0.9.0")
		assert.ErrorContains(t, err, `"0.9.0" is unknown`)
	})
}

// withdraw adds the plan of a version to the image.
func (r *registry) withdraw(t *testing.T, version string) *Plan {
	t.Helper()
	plan, err := r.Plan(t.Context(), r.image, version, "")
	require.NoError(t, err)

	r.image.Withdraw(plan.Withdrawal("Broken"))
	return plan
}

func TestPreviousVersionAvoidsEarlierWithdrawals(t *testing.T) {
	for _, tt := range []struct {
		name          string
		builds        []string
		first, second string
		want          string
	}{
		{"an earlier build of a withdrawn release", []string{"6.0.0", "6.1.0.7", "6.1.0.8 6.1.0", "6.2.0"}, "6.1.0", "6.2.0", "6.0.0"},
		{"the release of a withdrawn build", []string{"6.1.0.0", "6.1.0.1", "6.1.0.2 6.1.0"}, "6.1.0.2", "6.1.0.1", "6.1.0.0"},
	} {
		withRegistry(t, tt.builds, func(t *testing.T, r *registry) {
			r.withdraw(t, tt.first)
			assert.Equal(t, tt.want, r.withdraw(t, tt.second).Previous, tt.name)
		})
	}
}

func TestRepeatedWithdrawalWithoutAListKeepsItsPreviousVersion(t *testing.T) {
	withRegistry(t, []string{"1.0.0", "1.1.0", "1.2.0"}, func(t *testing.T, r *registry) {
		r.withdraw(t, "1.2.0")
		r.change(func() { r.listTime, r.downloads = time.Hour, map[string]int64{"1.0.0": 5} })

		assert.Equal(t, "1.1.0", r.withdraw(t, "1.2.0").Previous)
	})
}

func TestPlanStoresTheMovingTags(t *testing.T) {
	builds := []string{"1.9.0", "1.9.0-slim", "2.0.0 2.0 latest lts sha-4f2a9c1", "2.0.0-slim slim", "nightly"}
	withRegistry(t, builds, func(t *testing.T, r *registry) {
		plan := r.withdraw(t, "2.0.0")

		assert.Equal(t, []string{"slim", "latest"}, plan.MovingTags)
		assert.Equal(t, []string{"2.0", "2.0.0", "2.0.0-slim", "latest", "lts", "slim"}, slices.Sorted(maps.Keys(r.image.Withdrawn[0].Digests)), "stored tags")
		require.Len(t, plan.Warnings, 1)
		assert.Contains(t, plan.Warnings[0], "fall back to: 2.0, lts.")
	})
}

func TestSecondWithdrawalKnowsTheTagsThatTheFirstSentBack(t *testing.T) {
	withRegistry(t, []string{"1.3.9", "1.4.0", "1.4.1 1.4 latest"}, func(t *testing.T, r *registry) {
		r.withdraw(t, "1.4.1")
		plan := r.withdraw(t, "1.4.0")

		assert.Equal(t, []string{"latest"}, plan.MovingTags)
		require.Len(t, plan.Warnings, 1)
		assert.Contains(t, plan.Warnings[0], "fall back to: 1.4.")
	})
}

func TestSecondWithdrawalNamesThePreviousBuild(t *testing.T) {
	withRegistry(t, []string{"17.0.7_7-jdk", "17.0.8_7-jdk", "17.0.9_9-jdk latest"}, func(t *testing.T, r *registry) {
		require.Equal(t, "17.0.8_7-jdk", r.withdraw(t, "17.0.9").Previous, "after the first withdrawal")
		assert.Equal(t, "17.0.7_7-jdk", r.withdraw(t, "17.0.8").Previous)
	})
}

func TestLatestIsStoredWithoutAListOfTags(t *testing.T) {
	withRegistry(t, []string{"v1.1.0", "v1.2.0 latest"}, func(t *testing.T, r *registry) {
		r.change(func() { r.listTime, r.downloads = time.Hour, map[string]int64{"v1.1.0": 5} })

		assert.Equal(t, []string{"latest"}, r.withdraw(t, "1.2.0").MovingTags)
	})
}
