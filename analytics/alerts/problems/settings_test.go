package problems

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/member"
)

// set gives each node a value of a setting. A node with an empty value doesn't report it.
func (w *world) set(name string, values ...Setting) {
	for i, value := range values {
		n := w.node(i)
		if n.Settings == nil {
			n.Settings = map[string]Setting{}
		}
		if value.Digest != "" {
			n.Settings[name] = value
		}
	}
}

// settingsCause returns the cause of the warning about settings, or "".
func settingsCause(t *testing.T, f *Finder, scope Scope) (cause string) {
	t.Helper()
	list, _ := f.List(t.Context(), scope, Fresh)
	for _, p := range list {
		if p.Kind == "settings-differ" {
			cause += p.Cause
		}
	}
	return cause
}

func TestDifferentSettings(t *testing.T) {
	x, y, z := Setting{Digest: "x"}, Setting{Digest: "y"}, Setting{Digest: "z"}
	idle := func(s Setting) Setting { s.Idle = true; return s }
	const us1Differs = "--a has one value on us1, and another on eu1 and eu2."

	for name, c := range map[string]struct {
		values []Setting
		uptime time.Duration // of us1
		want   string
	}{
		"all agree":                      {[]Setting{x, x, x}, day, ""},
		"one differs for a minute":       {[]Setting{x, x, y}, time.Minute, us1Differs},
		"a rolling change has begun":     {[]Setting{x, x, y}, 59 * time.Second, ""},
		"a rolling change takes long":    {[]Setting{x, y, y}, 0, "--a has one value on eu1, and another on eu2 and us1."},
		"all differ":                     {[]Setting{x, y, z}, day, "--a has one value on eu1, another on eu2, and another on us1."},
		"one doesn't compare it":         {[]Setting{x, x, {}}, day, ""},
		"only the others compare it":     {[]Setting{{}, x, y}, day, "--a has one value on eu2, and another on us1."},
		"the feature is off everywhere":  {[]Setting{idle(x), idle(x), idle(y)}, day, ""},
		"the feature is on somewhere":    {[]Setting{idle(x), idle(x), y}, day, us1Differs},
		"one lacks the catalog's change": {[]Setting{{Digest: "x", Given: "g"}, {Digest: "y", Given: "g"}}, day, ""},
	} {
		w := newWorld(t)
		w.set("a", c.values...)
		w.node(2).Report.Started = now.Add(-c.uptime)
		if got := settingsCause(t, w.finder(), Scope{Cluster: true}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOperatorsGetOneWarningForAllSettings(t *testing.T) {
	x, y := Setting{Digest: "x"}, Setting{Digest: "y"}
	w := newWorld(t)
	w.set("a", x, y, y)
	w.set("b", x, y, x)
	w.set("c", y, x, x)

	const want = "--a and --c have one value on eu1, and another on eu2 and us1. --b has one value on eu2, and another on eu1 and us1."
	assert.Equal(t, want, settingsCause(t, w.finder(), Scope{Cluster: true}), "cause shown to operators")
	if got := settingsCause(t, w.finder(), Scope{Cluster: true, Public: true}); got != "" {
		t.Errorf("others get %q", got)
	}
}

func TestWarningAboutSettingsOutlastsARestart(t *testing.T) {
	x, y := Setting{Digest: "x"}, Setting{Digest: "y"}
	w := newWorld(t)
	f, n := w.finder(), w.node(2)
	expect := func(when string, warns bool) {
		t.Helper()
		if got := settingsCause(t, f, Scope{Cluster: true}); (got != "") != warns {
			t.Errorf("%s: got the warning %q; want a warning: %t", when, got, warns)
		}
	}
	start := func(ago time.Duration, value Setting) {
		n.State, n.Report = member.StateAlive, &member.Report{Time: now, Started: now.Add(-ago)}
		w.set("a", x, x, value)
	}
	stop := func(ago time.Duration) {
		w.away(2, ago)
		n.Settings = nil
	}

	start(day, y)
	expect("at first", true)
	stop(time.Second)
	expect("during a restart", true)
	start(0, y)
	expect("after it", true)
	start(0, x)
	expect("with the right value", false)

	start(day, y)
	expect("with the wrong value again", true)
	stop(time.Minute)
	expect("when the node is down", false)
}
