package retention

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const day = 24 * time.Hour

func days(n time.Duration) *time.Duration { return new(n * day) }

// machine starts keepers in one directory, with a clock that tests set.
type machine struct {
	t *testing.T
	Options
	now   time.Time
	doubt error
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)}
	m.Dir, m.NewStore, m.Delay = t.TempDir(), true, 7*day
	m.Clock = func(time.Time) (time.Time, error) { return m.now, m.doubt }
	return m
}

// start starts the node with a setting after some days, and checks the retention in force.
func (m *machine) start(after time.Duration, setting *time.Duration, want string) *Keeper {
	m.t.Helper()
	m.now = m.now.Add(after * day)
	m.Node = setting
	k := Open(m.Options)
	m.NewStore = false

	if got := Flag(k.InForce()); got != want {
		m.t.Errorf("%s is in force, want %s", got, want)
	}
	return k
}

func TestAnAbsentSettingKeepsTheLongerRetention(t *testing.T) {
	for had, want := range map[time.Duration]string{0: "0", 900: "900d", 30: "400d"} {
		m := newMachine(t)
		m.start(0, days(had), Flag(had*day))
		m.start(1, nil, want)
		m.start(30, nil, want)
	}
}

func TestAShorterRetentionWaitsOverRestarts(t *testing.T) {
	m := newMachine(t)
	m.start(0, nil, "400d")
	m.start(1, days(40), "400d")
	k := m.start(6, days(40), "400d")

	want := Change{From: 400 * day, To: 40 * day, At: m.now.Add(day)}
	got, _ := k.Pending()
	assert.Equal(t, &want, got, "pending change")
	assert.Equal(t, 40*day, k.Planned(), "planned retention")

	m.now = want.At
	got, _ = k.Pending()
	assert.Nil(t, got, "pending change after the delay")
	assert.Equal(t, 40*day, k.InForce(), "retention in force after the delay")

	m.start(0, days(40), "40d")

	m.Delay = 0
	m.start(0, days(4), "4d")
}

func TestEachOtherValueEndsTheWait(t *testing.T) {
	for _, between := range []*time.Duration{nil, days(400), days(4)} {
		m := newMachine(t)
		m.start(0, days(400), "400d")
		m.start(0, days(40), "400d")
		m.start(8, between, "400d")
		m.start(0, days(40), "400d")
		m.start(6, days(40), "400d")
	}
}

func TestAClockInDoubtNeitherBeginsNorEndsTheWait(t *testing.T) {
	m := newMachine(t)
	m.start(0, nil, "400d")

	for _, wrongBy := range []time.Duration{-3000, 3000} {
		m.doubt = errors.New("the clock may be wrong")
		m.start(wrongBy, days(40), "400d")
		m.doubt = nil
		m.start(-wrongBy, days(40), "400d")
	}
	m.start(7, days(40), "40d")
}

func TestAStoreWithoutItsStateHadWhatItReported(t *testing.T) {
	for _, c := range []struct {
		damaged           bool
		reported, setting *time.Duration
		want              string
	}{
		{reported: days(0), want: "0"},
		{reported: days(400), setting: days(40), want: "400d"},
		{setting: days(40), want: "40d"},
		{damaged: true, reported: days(900), want: "900d"},
		{damaged: true, setting: days(40), want: "0"},
	} {
		m := newMachine(t)
		m.NewStore, m.Reported = false, c.reported
		if c.damaged {
			require.NoError(t, os.WriteFile(filepath.Join(m.Dir, File), []byte("{\x00"), 0o600))
		}
		m.start(0, c.setting, c.want)
	}
}

func TestOnlyANewStoreWithoutTheSettingFollowsTheMembers(t *testing.T) {
	m := newMachine(t)
	m.start(0, nil, "400d").Join([]time.Duration{30 * day}, false)
	m.start(0, nil, "400d").Join([]time.Duration{900 * day, 30 * day}, true)
	m.start(0, nil, "900d").Join([]time.Duration{Forever}, true)
	m.start(0, nil, "900d")

	m = newMachine(t)
	m.start(0, days(30), "30d").Join([]time.Duration{Forever}, true)
	m.start(0, days(30), "30d")
}

func TestARestoreKeepsTheLongerRetention(t *testing.T) {
	m := newMachine(t)
	m.NewStore = false
	for _, backup := range []*time.Duration{days(900), days(30), nil} {
		_, err := Restore(m.Dir, nil, backup)
		require.NoError(t, err)
		m.start(6, days(40), "900d")
	}
}

func TestTheArchiveWaitsToo(t *testing.T) {
	m := newMachine(t)
	for _, c := range []struct {
		after   time.Duration
		setting *time.Duration
		want    string
	}{{0, days(500), "0"}, {6, nil, "0"}, {2, days(500), "0"}, {6, days(500), "0"}, {1, days(500), "500d"}} {
		m.Archive = c.setting
		if got := Flag(*m.start(c.after, nil, "400d").OfArchive(days(0))); got != c.want {
			t.Errorf("on %v, %s is in force, want %s", m.now, got, c.want)
		}
	}
}

func TestADelayOfAnOldImageBeginsAgainForTheArchive(t *testing.T) {
	m := newMachine(t)
	m.Archive = days(500)
	m.start(0, nil, "400d").OfArchive(days(0))

	k := m.start(30, nil, "400d")
	k.Inherit(Default)
	if got := *k.OfArchive(days(0)); got != Forever {
		t.Errorf("%s is in force, want forever", Flag(got))
	}
}

func TestARestoreThatKnowsNoRetentionInventsNone(t *testing.T) {
	got, err := Restore(t.TempDir(), nil, nil)
	assert.NoError(t, err)
	assert.Nil(t, got, "restored retention")
}

func TestARetentionIsSavedOnceTheDiskWorksAgain(t *testing.T) {
	dir := t.TempDir()
	k := Open(Options{Dir: dir, NewStore: true})
	blocked := filepath.Join(dir, File)
	require.NoError(t, errors.Join(os.Remove(blocked), os.Mkdir(blocked, 0o700)))
	k.Inherit(900 * day)

	require.NoError(t, os.Remove(blocked))
	k.InForce()
	if got := Open(Options{Dir: dir}).InForce(); got != 900*day {
		t.Errorf("after a restart, got %s, want 900d", Flag(got))
	}
}
