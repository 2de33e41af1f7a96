package uptime

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/node/status/probe"
)

var quiet = slog.New(slog.DiscardHandler)

func at(clock string) time.Time {
	t, err := time.Parse("2006-01-02 15:04:05", "2026-12-"+clock)
	if err != nil {
		panic(err)
	}
	return t
}

func open(t *testing.T, dir string) *Log {
	t.Helper()
	l, err := Open(dir, quiet)
	require.NoError(t, err)
	return l
}

// last returns the last day of a region.
func last(t *testing.T, regions []Region, name string) Day {
	t.Helper()
	for _, r := range regions {
		if r.Name == name {
			if len(r.Days) != Days {
				t.Errorf("%s has %d days, want %d", name, len(r.Days), Days)
			}
			return r.Days[Days-1]
		}
	}
	t.Fatalf("%s is not among %v", name, regions)
	return Day{}
}

func TestLogIsSaved(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir)
	for second := range 180 {
		l.Record(at("16 23:58:00").Add(time.Duration(second)*time.Second), []Look{{Region: "eu", Up: second != 30}})
	}
	if saved := open(t, dir).Since(""); len(saved) != 1 {
		t.Errorf("after a crash: got records %v, want the previous day", saved)
	}
	l.Save()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "2026-12-01.json"), []byte("{"), 0o600))
	l = open(t, dir)
	regions := Merge(at("17 00:01:00"), l.Since(""))
	if day := last(t, regions, "eu"); day.Up != 1 || day.Down != 0 || !day.Date.Equal(at("17 00:00:00")) {
		t.Errorf("got current day %+v, want 1 minute up", day)
	}
	if day := regions[0].Days[Days-2]; day.Up != 1 || day.Down != 1 {
		t.Errorf("got previous day %+v, want 1 minute up and 1 down", day)
	}
	if records := l.Since("2026-12-17"); len(records) != 1 {
		t.Errorf("got records %v since today, want one", records)
	}

	if l.Record(at("17 00:00:00").AddDate(0, 0, Days-1), nil); len(l.Since("2026-12-17")) != 1 {
		t.Error("a day that is shown was deleted")
	}
	l.Record(at("17 00:00:00").AddDate(0, 0, Days+1), nil)
	if files, _ := filepath.Glob(filepath.Join(dir, "2026-12-16.json")); len(files)+len(l.Since("")) > 0 {
		t.Errorf("after %d days, files %v and records %v still exist", Days+1, files, l.Since(""))
	}
}

func TestMerge(t *testing.T) {
	now := at("17 12:00:00")
	saw := func(own bool, up ...bool) []Record {
		l := open(t, t.TempDir())
		for i, u := range up {
			l.Record(now.Add(time.Duration(i)*time.Minute), []Look{{Region: "eu", Own: own, Up: u}})
		}
		return l.Since("")
	}
	for _, c := range []struct {
		name     string
		seen     [][]Record
		up, down int
	}{
		{"one node", [][]Record{saw(false, true, false)}, 1, 1},
		{"one isolated node", [][]Record{saw(false, false), saw(false, true), saw(false, true)}, 1, 0},
		{"tie", [][]Record{saw(false, false), saw(false, true)}, 1, 0},
		{"majority observed it down", [][]Record{saw(false, false), saw(false, false), saw(false, true)}, 0, 1},
		{"own observation is ignored if others exist", [][]Record{saw(false, false), saw(true, true)}, 0, 1},
		{"own observation is used for other minutes", [][]Record{saw(false, true), saw(true, true, true, false)}, 2, 1},
	} {
		if day := last(t, Merge(now, c.seen...), "eu"); day.Up != c.up || day.Down != c.down {
			t.Errorf("%s: got %+v, want %d up and %d down", c.name, day, c.up, c.down)
		}
	}
	if regions := Merge(now); len(regions) != 0 {
		t.Errorf("without records: got regions %v, want none", regions)
	}
}

func TestRenewReplacesTheLastDays(t *testing.T) {
	day := func(ago int, region string) Record {
		return Record{Day: time.Now().UTC().AddDate(0, 0, -ago).Format(layout), Region: region}
	}
	before, told := []Record{day(Days+2, "expired"), day(2, "kept"), day(1, "replaced")}, []Record{day(1, "new")}
	if got := Renew(before, told, told[0].Day); !slices.Equal(got, []Record{before[1], told[0]}) {
		t.Errorf("got %v", got)
	}
}

func TestStateOfRegions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := func(hour int) probe.Gateway {
			return probe.Gateway{Up: true, Since: at("17 00:00:00").Add(time.Duration(hour) * time.Hour)}
		}
		down := func(hour int) probe.Gateway { return probe.Gateway{Since: up(hour).Since} }
		var members []cluster.Member // none is alive, so none is asked
		gateways := map[string]probe.Gateway{}
		for region, all := range map[string][]probe.Gateway{
			"all up": {up(2), up(1), up(3)}, "all down": {down(2), down(3), down(1)}, "one up": {down(1), up(2), down(3)}, "own": {up(4), down(5)},
			"alone": {down(6)}, "others": {down(7), up(8)},
		} {
			for i, g := range all {
				id := fmt.Sprint(region, i)
				members, gateways[id] = append(members, cluster.Member{ID: id, Region: region, Self: id == "own0" || id == "alone0" || id == "others0"}), g
			}
		}
		members = append(members, cluster.Member{ID: "new", Region: "not probed"})
		log := open(t, t.TempDir())
		s := &Service{
			opts:   Options{Log: log, Outages: OpenOutages(log, "eu"), Members: func() []cluster.Member { return members }, Gateways: func() map[string]probe.Gateway { return gateways }},
			wanted: make(chan struct{}, 1), fresh: make(chan struct{}),
		}
		s.Record(time.Now(), gateways)
		if state := s.Service(t.Context()); state != nil {
			t.Errorf("while the actor stalls: got %+v", state)
		}
		go s.Serve(t.Context())
		var got []string
		first := s.Service(t.Context())
		for _, r := range first.Regions {
			got = append(got, fmt.Sprint(r.Name, ": ", r.Up, " since ", r.Since.Hour(), ", minutes down ", r.Days[Days-1].Down))
		}
		want := []string{
			"all down: false since 3, minutes down 1", "all up: true since 1, minutes down 0", "alone: false since 6, minutes down 1",
			"one up: true since 2, minutes down 0", "others: true since 8, minutes down 0", "own: true since 4, minutes down 1",
		}
		if !slices.Equal(got, want) || !first.Regions[0].Known {
			t.Errorf("got %q, want %q", got, want)
		}
		// Visitors don't make the node ask more often, and none gets an old state.
		s.Service(t.Context())
		if time.Sleep(servicePause - time.Second); s.state.Load() != first {
			t.Error("the state was renewed within the pause")
		}
		if time.Sleep(2 * serviceAge); !s.Service(t.Context()).At.Equal(time.Now()) {
			t.Error("a visitor got an old state")
		}
	})
}

func TestRecordsOfOtherNodesCountOnThePage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		other := open(t, dir)
		other.Record(time.Now(), []Look{{Region: "eu", Own: true, Up: true}, {Region: "eu"}})
		other.Save()
		log := open(t, t.TempDir())
		members := []cluster.Member{{ID: "not probed", Region: "eu"}}
		s := &Service{
			opts: Options{Log: log, Outages: OpenOutages(log, "eu"), Members: func() []cluster.Member { return members }, Gateways: func() map[string]probe.Gateway { return nil }},
			seen: map[string][]Record{"left": open(t, dir).Since("")},
		}
		regions := s.present().Regions
		if len(s.seen["left"]) != 2 || len(regions) != 1 || regions[0].Known || regions[0].Days[Days-1].Down != 1 {
			t.Errorf("got %+v from %d records, want an unknown region with a minute down", regions, len(s.seen["left"]))
		}
	})
}

func TestOnlyRegionsWithMembersAreListed(t *testing.T) {
	log := open(t, t.TempDir())
	for _, region := range []string{"dead", "left", "renamed", "serving", "stopped"} {
		log.Record(time.Now(), []Look{{Region: region, Up: true}})
	}
	members := []cluster.Member{
		{ID: "a", Region: "serving", State: cluster.StateAlive, Self: true},
		{ID: "b", Region: "serving", State: cluster.StateLeft},
		{ID: "c", Region: "left", State: cluster.StateLeft},
		{ID: "d", Region: "dead", State: cluster.StateDead},
		{ID: "e", Region: "stopped", State: cluster.StateStopped},
	}
	gateways := map[string]probe.Gateway{"a": {Up: true}, "d": {}, "e": {}}
	s := &Service{opts: Options{
		Log:      log,
		Outages:  OpenOutages(log, "serving"),
		Members:  func() []cluster.Member { return members },
		Gateways: func() map[string]probe.Gateway { return gateways },
	}}

	var got []string
	for _, r := range s.present().Regions {
		got = append(got, fmt.Sprintf("%s: known %t, up %t", r.Name, r.Known, r.Up))
	}
	want := []string{"dead: known true, up false", "serving: known true, up true", "stopped: known true, up false"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
