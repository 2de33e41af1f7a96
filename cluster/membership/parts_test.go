package membership

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/assert"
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
		assert.Equal(t, c.level, level, "level of %q", c.line)
		assert.Equal(t, c.kind, kindOf(text), "kind of %q", c.line)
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

	assert.Len(t, b.takeAll(), 3, "items in the mailbox")
	assert.True(t, b.put("1234567890"), "the emptied mailbox must have room for 10 bytes")
}

func TestFullOutboxDropsMessages(t *testing.T) {
	o := newOutbox("cluster", func() int { return 3 })
	for i := range maxQueued + 10 {
		require.NoError(t, o.send(Message{1, "", fmt.Append(nil, i)}))
	}
	n, dropped := o.queue.NumQueued(), o.dropped.Load()
	assert.Equal(t, maxQueued, n, "queued messages")
	assert.EqualValues(t, 10, dropped, "dropped messages")

	for range 100 { // each replaces the previous one with the same key
		o.send(Message{1, "key", nil})
	}
	n, dropped = o.queue.NumQueued(), o.dropped.Load()
	assert.LessOrEqual(t, n, maxQueued, "queued messages after many with one key")
	assert.LessOrEqual(t, dropped, uint64(111), "dropped messages after many with one key")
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

		if c.pass {
			assert.Equal(t, c.b, all, "%s: bytes that reach memberlist", name)
		} else {
			assert.Empty(t, all, "%s: bytes that reach memberlist", name)
		}

		here.Close()
	}
}

// Nodes of other releases decode these bytes.
func TestEncodingOfMetadataIsStable(t *testing.T) {
	b, err := fullMeta().encode()
	require.NoError(t, err)
	assert.Equal(t, "f8a51077b260ea550afbba7932f66f0299d5a11a513fa49250271f1aa44e7748", fmt.Sprintf("%x", sha256.Sum256(b)), "hash of the encoding")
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
			t.Errorf("error of checking another node's announcement: got %v, want %v", err, want)
		}
	}

	// A state sync brings the catalog version, and older metadata doesn't take it back.
	d.NotifyJoin(announced(at, Meta{ID: "b", Name: "b"}))
	d.MergeRemoteState(encodeSync("b", Head{Version: 5}), false)
	d.NotifyUpdate(announced(at, Meta{ID: "b", Name: "renamed", CatalogVersion: 4}))
	b, _ := m.Member("b")
	assert.EqualValues(t, 5, b.CatalogVersion, "catalog version after a state sync and older metadata")
	assert.False(t, b.LastContact.IsZero(), "a state sync must count as contact")
	assert.Equal(t, map[string]string{"a": "a", "renamed": "b"}, m.names, "IDs by name after a renaming")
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
		update := func(flags Flags) func() { return func() { d.NotifyUpdate(b(flags)) } }
		ack := func() { d.NotifyPingComplete(b(0), time.Millisecond, encodeAck(Head{Version: 4})) }
		outlastSuspicion := func() { time.Sleep(m.suspicionTime()) }
		goneLongAfterReport := func() {
			seen(StateDead, "c")()
			time.Sleep(time.Minute)
			gone()
		}

		for _, tt := range []struct {
			name    string
			do      func()
			state   State
			age     time.Duration // of the state
			seenBy  string
			version uint64    // of the catalog
			event   EventKind // empty for no event
		}{
			{name: "first join", do: join, state: StateAlive, version: 3, event: EventJoined},
			{name: "repeated join", do: join, state: StateAlive, version: 3, event: EventJoined},
			{name: "unchanged metadata", do: update(0), state: StateAlive, age: time.Second, version: 3},
			{name: "first suspicion", do: seen(StateSuspect, "c"), state: StateSuspect, seenBy: "c", version: 3, event: EventSuspect},
			{name: "second suspicion", do: seen(StateSuspect, "d"), state: StateSuspect, age: time.Second, seenBy: "c", version: 3},
			{name: "ack", do: ack, state: StateAlive, age: 4 * time.Second, version: 4, event: EventUpdated},
			{name: "suspicion after the ack", do: seen(StateSuspect, "d"), state: StateSuspect, seenBy: "d", version: 4, event: EventSuspect},
			{name: "expired suspicion", do: outlastSuspicion, state: StateAlive, age: 35 * time.Second, version: 4},
			{name: "first report of its death", do: seen(StateDead, "c"), state: StateAlive, age: 36 * time.Second, version: 4},
			{name: "second report of its death", do: seen(StateDead, "d"), state: StateAlive, age: 37 * time.Second, version: 4},
			{name: "death", do: gone, state: StateDead, seenBy: "c", version: 4, event: EventGone},
			{name: "repeated death", do: gone, state: StateDead, age: time.Second, seenBy: "c", version: 4},
			{name: "suspicion while dead", do: seen(StateSuspect, "c"), state: StateDead, age: 2 * time.Second, seenBy: "c", version: 4},
			{name: "first return", do: join, state: StateAlive, version: 3, event: EventJoined},
			{name: "death without a new report", do: gone, state: StateDead, version: 3, event: EventGone},
			{name: "second return", do: join, state: StateAlive, version: 3, event: EventJoined},
			{name: "death long after a report", do: goneLongAfterReport, state: StateDead, version: 3, event: EventGone},
			{name: "third return", do: join, state: StateAlive, version: 3, event: EventJoined},
			{name: "announced departure", do: update(FlagLeaving), state: StateDraining, version: 3, event: EventUpdated},
			{name: "departure", do: gone, state: StateLeft, version: 3, event: EventGone},
		} {
			time.Sleep(time.Second)
			tt.do()

			got, _ := m.Member("b")
			assert.Equal(t, tt.state, got.State, "%s: state", tt.name)
			assert.Equal(t, tt.age, time.Since(got.Since), "%s: age of the state", tt.name)
			assert.Equal(t, tt.seenBy, got.SeenBy, "%s: observer", tt.name)
			assert.Equal(t, tt.version, got.CatalogVersion, "%s: catalog version", tt.name)

			events := slicesx.Map(m.events.takeAll(), func(e Event) EventKind { return e.Kind })
			if tt.event == "" {
				assert.Empty(t, events, "%s: events", tt.name)
			} else {
				assert.Equal(t, []EventKind{tt.event}, events, "%s: events", tt.name)
			}

			present := 0
			if tt.state.Present() {
				present = 1
			}
			assert.EqualValues(t, present, m.present.Load(), "%s: present members", tt.name)
			assert.Len(t, m.names, present, "%s: names in use", tt.name)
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
