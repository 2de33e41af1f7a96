package membership

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/loglimit"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/membership/simnet"
)

func TestMemberlistLogLinesAreParsed(t *testing.T) {
	for _, c := range []struct {
		line  string
		level slog.Level
		kind  string
	}{
		{"[DEBUG] memberlist: Stream connection from=192.0.2.1:1", slog.LevelDebug, "Stream connection from="},
		{"[ERR] memberlist: Failed to send gossip to 192.0.2.1:7946: no route", slog.LevelError, "Failed to send gossip to "},
		{"[WARN] memberlist: handler queue full, dropping message (4) from=x", slog.LevelWarn, "handler queue full, dropping message "},
		{"[ERR] Failed to shutdown transport: x", slog.LevelError, "Failed to shutdown transport"},
		{"Err: Could not set the deadline: x", slog.LevelInfo, "Err"},
		{"", slog.LevelInfo, ""},
	} {
		level, text := parseLine([]byte(c.line + "\n"))
		if level != c.level || kindOf(text) != c.kind {
			t.Errorf("%q: got level %v and kind %q, want %v and %q", c.line, level, kindOf(text), c.level, c.kind)
		}
	}
}

func TestMailboxLimits(t *testing.T) {
	b := newMailbox(3, 10, func(s string) int { return len(s) })
	for i, c := range []struct {
		item string
		fits bool
	}{{"12345", true}, {"123456", false}, {"12345", true}, {"1", false}, {"", true}, {"", false}} {
		if b.put(c.item) != c.fits {
			t.Errorf("item %d, %q: put returned %v, want %v", i, c.item, !c.fits, c.fits)
		}
	}
	if got := b.takeAll(); len(got) != 3 || !b.put("1234567890") {
		t.Errorf("got %q, want 3 items and then room for 10 bytes", got)
	}
}

func TestFullOutboxDropsMessages(t *testing.T) {
	o := newOutbox("cluster", func() int { return 3 })
	for i := range maxQueued + 10 {
		require.NoError(t, o.send(Message{1, "", fmt.Append(nil, i)}))
	}
	if n, dropped := o.queue.NumQueued(), o.dropped.Load(); n != maxQueued || dropped != 10 {
		t.Errorf("%d queued, %d dropped; want %d and 10", n, dropped, maxQueued)
	}
	for range 100 { // each replaces the previous one with the same key
		o.send(Message{1, "key", nil})
	}
	if n, dropped := o.queue.NumQueued(), o.dropped.Load(); n > maxQueued || dropped > 111 {
		t.Errorf("with one key: %d queued, %d dropped", n, dropped)
	}
}

func TestOnlyEncryptedStreamsReachMemberlist(t *testing.T) {
	header := func(kind byte, length int, version byte) []byte {
		return []byte{kind, 0, 0, byte(length >> 8), byte(length), version, 'x', 'y'}
	}
	for name, c := range map[string]struct {
		b    []byte
		pass bool
	}{
		"encrypted message":                  {header(10, 30, 1), true},
		"encryption version 0, with padding": {header(10, 64, 0), false},
		"unknown encryption version":         {header(10, 64, 2), false},
		"empty message":                      {header(10, 29, 1), false},
		"unencrypted state sync":             {header(6, 30, 1), false},
		"length above the limit":             {[]byte{10, 0xff, 0xff, 0xff, 0xff, 1, 'x', 'y'}, false},
		"truncated header":                   {[]byte{10, 0}, false},
		"no data":                            {nil, false},
	} {
		here, there := net.Pipe()
		go func() {
			there.Write(c.b)
			there.Close()
		}()
		got := make([]byte, 64)
		var all []byte
		g := &encryptedConn{Conn: here}
		for {
			n, err := g.Read(got)
			all = append(all, got[:n]...)
			if err != nil {
				break
			}
		}
		if pass := bytes.Equal(all, c.b) && len(all) > 0; pass != c.pass || !pass && len(all) > 0 {
			t.Errorf("%s: %x passed, want pass=%v", name, all, c.pass)
		}
		here.Close()
	}
}

// Nodes of other releases decode these bytes.
func TestEncodingOfMetadataIsStable(t *testing.T) {
	b, err := fullMeta().encode()
	if got := fmt.Sprintf("%x", sha256.Sum256(b)); err != nil || got != "f8a51077b260ea550afbba7932f66f0299d5a11a513fa49250271f1aa44e7748" {
		t.Errorf("the encoding has the hash %s, %v", got, err)
	}
}

func TestWhoIsTriedAgain(t *testing.T) {
	now := time.Now()
	m := &Membership{table: map[string]*record{}, seeds: map[string]*seed{}, opts: Options{Refuse: func(m Meta) error {
		if m.ID == "removed" {
			return errors.New("removed")
		}
		return nil
	}}}
	for i, id := range []string{"alive", "dead", "long-dead", "left", "removed", "replaced"} { // the last has the address of the first
		m.table[id] = &record{meta: Meta{ID: id}, addr: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(1+i%5)), present: id == "alive", left: id == "left", since: now}
	}
	m.table["long-dead"].since = now.Add(-time.Hour)
	m.keepSeed("own", ErrOwnAddress)
	m.seeds["new"], m.seeds["old"] = &seed{since: now}, &seed{since: now.Add(-25 * time.Hour)}
	m.present.Store(2)
	for _, tt := range []struct {
		after time.Duration
		want  string
	}{{0, "dead long-dead new"}, {0, ""}, {time.Second, "dead"}, {5 * time.Second, "dead long-dead"}} {
		peers, due, _ := m.due(now.Add(tt.after))
		for _, p := range peers {
			due = append(due, p.id)
		}
		if slices.Sort(due); strings.Join(due, " ") != tt.want {
			t.Errorf("after %s: got %q, want %q", tt.after, due, tt.want)
		}
	}

	// A node that is alone never gives up its seeds.
	m.seeds["old"] = &seed{since: now.Add(-25 * time.Hour)}
	m.present.Store(1)
	if _, due, _ := m.due(now); !slices.Equal(due, []string{"old"}) {
		t.Errorf("alone: got %q, want the old seed", due)
	}
}

func TestAnnouncementsOfOtherNodesAreChecked(t *testing.T) {
	m, err := New(Options{NodeID: "a", Name: "a", Key: fixedKey{}, ClusterLabel: "c", Transport: simnet.New(simnet.Options{}).Transport()})
	require.NoError(t, err)
	defer m.Close()
	d, at := delegate{m}, net.IPv4(192, 0, 2, 1)
	announced := func(ip net.IP, meta Meta) *memberlist.Node {
		b, err := meta.encode()
		require.NoError(t, err)
		return &memberlist.Node{Name: "b", Addr: ip, Port: 1, Meta: b}
	}
	for want, n := range map[error]*memberlist.Node{
		nil:          announced(at, Meta{ID: "b", Name: "b"}),
		errOtherID:   announced(at, Meta{ID: "c", Name: "b"}),
		errAddress:   announced(net.IPv4zero, Meta{ID: "b", Name: "b"}),
		errNameTaken: announced(at, Meta{ID: "b", Name: "a"}),
	} {
		if err := d.NotifyAlive(n); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}

	// A state sync brings the catalog version, and older metadata doesn't take it back.
	d.NotifyJoin(announced(at, Meta{ID: "b", Name: "b"}))
	d.MergeRemoteState(encodeSync("b", Head{Version: 5}), false)
	d.NotifyUpdate(announced(at, Meta{ID: "b", Name: "renamed", CatalogVersion: 4}))
	if b, _ := m.Member("b"); b.CatalogVersion != 5 || b.LastContact.IsZero() || !maps.Equal(m.names, map[string]string{"a": "a", "renamed": "b"}) {
		t.Errorf("got %+v, and the names %v", b, m.names)
	}
}

func TestStatesAndEventsOfAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Membership{
			opts: Options{NodeID: "a", Events: func(Event) {}}, logs: loglimit.New(slog.New(slog.DiscardHandler), 1),
			table: map[string]*record{}, names: map[string]string{}, events: newMailbox[Event](10, 0, nil),
		}
		d := delegate{m}
		b := func(flags Flags) *memberlist.Node {
			meta, err := Meta{ID: "b", Name: "name", Flags: flags, CatalogVersion: 3}.encode()
			require.NoError(t, err)
			return &memberlist.Node{Name: "b", Addr: net.IPv4(192, 0, 2, 1), Port: 1, Meta: meta}
		}
		join, gone := func() { d.NotifyJoin(b(0)) }, func() { d.NotifyLeave(b(0)) }
		seen := func(state State, by string) func() { return func() { m.observe(observation{state, "b", by}) } }
		for i, tt := range []struct {
			do   func()
			want string // state and its age, observer, catalog version, events
		}{
			{join, "alive 0s  3 [joined]"},
			{join, "alive 0s  3 [joined]"},
			{func() { d.NotifyUpdate(b(0)) }, "alive 1s  3 []"},
			{seen(StateSuspect, "c"), "suspect 0s c 3 [suspect]"},
			{seen(StateSuspect, "d"), "suspect 1s c 3 []"},
			{func() { d.NotifyPingComplete(b(0), time.Millisecond, encodeAck(Head{Version: 4})) }, "alive 4s  4 [updated]"},
			{seen(StateSuspect, "d"), "suspect 0s d 4 [suspect]"},
			{func() { time.Sleep(m.suspicionTime()) }, "alive 35s  4 []"},
			{seen(StateDead, "c"), "alive 36s  4 []"},
			{seen(StateDead, "d"), "alive 37s  4 []"},
			{gone, "dead 0s c 4 [gone]"},
			{gone, "dead 1s c 4 []"},
			{seen(StateSuspect, "c"), "dead 2s c 4 []"},
			{join, "alive 0s  3 [joined]"},
			{gone, "dead 0s  3 [gone]"}, // the observation was of its previous death
			{join, "alive 0s  3 [joined]"},
			{func() { seen(StateDead, "c")(); time.Sleep(time.Minute); gone() }, "dead 0s  3 [gone]"},
			{join, "alive 0s  3 [joined]"},
			{func() { d.NotifyUpdate(b(FlagLeaving)) }, "draining 0s  3 [updated]"},
			{gone, "left 0s  3 [gone]"},
		} {
			time.Sleep(time.Second)
			tt.do()
			got, _ := m.Member("b")
			events := slicesx.Map(m.events.takeAll(), func(e Event) EventKind { return e.Kind })
			if s := fmt.Sprintf("%s %s %s %d %s", got.State, time.Since(got.Since), got.SeenBy, got.CatalogVersion, events); s != tt.want {
				t.Errorf("step %d: got %q, want %q", i, s, tt.want)
			}
			if n := int(m.present.Load()); n != len(m.names) || (n == 1) != got.State.Present() {
				t.Errorf("step %d: %d members are present, with the names %v", i, n, m.names)
			}
		}
	})
}

func TestTruncatedMessagesAreRefused(t *testing.T) {
	head := Head{Version: 300, Digest: [8]byte{7: 1}}
	for name, tt := range map[string]struct {
		b      []byte
		decode func([]byte) error
	}{
		"ack":         {encodeAck(head), func(b []byte) error { _, err := decodeAck(b); return err }},
		"sync":        {encodeSync("id", head), func(b []byte) error { _, _, err := decodeSync(b); return err }},
		"observation": {observation{StateDead, "id", "c"}.encode(), func(b []byte) error { _, err := decodeObservation(b); return err }},
	} {
		for n := range len(tt.b) + 1 {
			if err := tt.decode(tt.b[:n]); (err == nil) != (n == len(tt.b)) {
				t.Errorf("%d bytes of the %s: %v", n, name, err)
			}
		}
		if tt.b[0]++; tt.decode(tt.b) == nil {
			t.Errorf("the %s is accepted with an unknown first byte", name)
		}
	}
}

func TestClosedConnectionsMakeRoomForOthers(t *testing.T) {
	set := connSet{limit: 1}
	add := func() *trackedConn {
		conn, _ := net.Pipe()
		return set.add(conn)
	}
	first := add()
	if add() != nil {
		t.Error("the limit is exceeded")
	}
	if first.Close(); add() == nil {
		t.Error("a closed connection still counts")
	}
}
