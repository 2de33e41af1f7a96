package event

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// full returns an event with every field set, so that tests notice fields missing from the
// encoding.
func full(t testing.TB) *Event {
	t.Helper()
	e := &Event{}
	v := reflect.ValueOf(e).Elem()
	for i := range v.NumField() {
		switch f := v.Field(i).Addr().Interface().(type) {
		case *string:
			*f = "value of " + v.Type().Field(i).Name
		case *[16]byte:
			for j := range f {
				f[j] = byte(i + j + 1)
			}
		case *time.Time:
			*f = time.Date(2026, 11, 30, 23, 59, 59, 123456000, time.UTC)
		case *float64:
			*f = -float64(i) - 0.25
		case *uint32:
			*f = math.MaxUint32
		case *int:
			*f = 404
		case *bool:
			*f = true
		case *[]Variable:
			*f = []Variable{{"a", "1"}, {"version", "ü"}}
		case *ManifestKind: // it only goes as far as the recorder
		default:
			t.Fatalf("field %s has a type that the encoding doesn't know", v.Type().Field(i).Name)
		}
	}
	return e
}

func TestEncodeAllFields(t *testing.T) {
	want := []*Event{full(t), {}, {Type: "event"}, {Bot: true}, {Countable: true, Longitude: 13.4}}
	got, err := DecodeBatch(AppendBatch(nil, want))
	require.NoError(t, err)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got[0], want[0])
	}
	if clone := want[0].Clone(); !reflect.DeepEqual(clone, want[0]) {
		t.Errorf("Clone: got %+v, want %+v", clone, want[0])
	}
}

func TestEncodeEachField(t *testing.T) {
	all := reflect.ValueOf(full(t)).Elem()
	for i := range all.NumField() {
		want := &Event{}
		reflect.ValueOf(want).Elem().Field(i).Set(all.Field(i))
		got, err := DecodeBatch(AppendBatch(nil, []*Event{want}))
		require.NoError(t, err, "field %s", all.Type().Field(i).Name)
		assert.Equal(t, want, got[0], "field %s", all.Type().Field(i).Name)
	}
}

func TestUnknownFieldsAreSkipped(t *testing.T) {
	e := full(t)
	body := appendEvent(nil, e)
	present, n := binary.Uvarint(body)
	later := binary.AppendUvarint(nil, present|1<<62)
	later = append(later, body[n:]...)
	later = append(later, "the value of an unknown field"...)
	batch := []byte{encodingVersion, 2}
	for range 2 {
		batch = binary.AppendUvarint(batch, uint64(len(later)))
		batch = append(batch, later...)
	}
	got, err := DecodeBatch(batch)
	require.NoError(t, err)
	require.Len(t, got, 2, "decoded events")
	assert.Equal(t, e, got[1], "the event that follows unknown fields")
}

// A new field also needs a catalog format that the previous release can't read, by which nodes know that all are upgraded.
func TestRestrictKeepsWhatThePreviousReleaseKnows(t *testing.T) {
	const released = 39
	e := full(t)
	e.Restrict()
	for i, text := range e.texts() {
		assert.Equal(t, i < released, *text != "", "field %d is kept", i)
	}
}

func TestOversizedEventsAreTruncated(t *testing.T) {
	long := strings.Repeat("é", MaxString)
	e := full(t)
	for _, text := range e.texts() {
		*text = "x" + long
	}
	e.Variables = nil
	for range 2 * MaxVariables {
		e.Variables = append(e.Variables, Variable{"name", strings.Repeat("v", 1000)})
	}
	if size := len(appendEvent(nil, e)); size > MaxEventBytes {
		t.Errorf("encoded event has %d bytes, want at most %d", size, MaxEventBytes)
	}
	got, err := DecodeBatch(AppendBatch(nil, []*Event{e}))
	require.NoError(t, err)
	if want := "x" + long[:MaxString-2]; got[0].Path != want {
		t.Errorf("got path of %d bytes, want %d", len(got[0].Path), len(want))
	}
	if n := len(got[0].Variables); n != MaxVariableBytes/1004 {
		t.Errorf("got %d variables, want %d", n, MaxVariableBytes/1004)
	}

	many := &Event{Variables: make([]Variable, MaxVariables+1)}
	got, err = DecodeBatch(AppendBatch(nil, []*Event{many}))
	require.NoError(t, err, "many small variables")
	assert.Len(t, got[0].Variables, MaxVariables, "many small variables: Variables")
}

func TestInvalidBatches(t *testing.T) {
	whole := AppendBatch(nil, []*Event{full(t), full(t)})
	tests := map[string]struct {
		batch []byte
		want  error
	}{
		"empty":                      {nil, ErrEncoding},
		"newer version":              {[]byte{9, 0}, ErrVersion},
		"no count":                   {[]byte{encodingVersion}, ErrEncoding},
		"count too large":            {[]byte{encodingVersion, 0xff, 0xff, 0x03, 1, 0}, ErrEncoding},
		"event length too large":     {[]byte{encodingVersion, 1, 9, 0}, ErrEncoding},
		"bytes after the last event": {append(AppendBatch(nil, nil), 0), ErrEncoding},
		"truncated last event":       {whole[:len(whole)-1], ErrEncoding},
		"too many variables":         {[]byte{encodingVersion, 1, 5, 0x80, 0x02, 0xff, 0xff, 0x03}, ErrEncoding},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			if got, err := DecodeBatch(test.batch); !errors.Is(err, test.want) {
				t.Errorf("got %v, %v, want %v", got, err, test.want)
			}
		})
	}
	for cut := range whole {
		if _, err := DecodeBatch(whole[:cut]); err == nil {
			t.Errorf("batch truncated to %d bytes was accepted", cut)
		}
	}
	body := appendEvent(nil, full(t))
	for cut := range body {
		if _, err := DecodeBatch(append(binary.AppendUvarint([]byte{encodingVersion, 1}, uint64(cut)), body[:cut]...)); err == nil {
			t.Errorf("event truncated to %d bytes was accepted", cut)
		}
	}
}

func FuzzDecodeBatch(f *testing.F) {
	f.Add(AppendBatch(nil, []*Event{full(f), {}, {Type: Custom}}))
	f.Add([]byte{encodingVersion, 1, 1, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		events, err := DecodeBatch(b)
		if err != nil {
			return
		}
		for _, e := range events {
			if math.IsNaN(e.Latitude) || math.IsNaN(e.Longitude) {
				return // NaN never equals itself
			}
		}
		once := AppendBatch(nil, events)
		again, err := DecodeBatch(once)
		if err != nil {
			t.Fatalf("cannot decode the encoded events: %v", err)
		}
		if string(AppendBatch(nil, again)) != string(once) {
			t.Fatal("a second encoding differs from the first")
		}
	})
}

func TestIDsAreSortableUUIDv7(t *testing.T) {
	at := time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)
	last := ""
	for i := range 1000 {
		id := NewID(at.Add(time.Duration(i) * time.Microsecond))
		require.Equal(t, byte(7), id[6]>>4, "version of the ID %x", id)
		require.Equal(t, byte(0b10), id[8]>>6, "variant of the ID %x", id)

		text := FormatID(id)
		if text <= last {
			t.Fatalf("got id %s after %s, want ascending ids", text, last)
		}
		last = text
	}
	if got := FormatID([16]byte{}); got != "" {
		t.Errorf("FormatID of the zero id is %q, want none", got)
	}
	if got, want := FormatID([16]byte{0x01, 0x89, 15: 0xfe}), "01890000-0000-0000-0000-0000000000fe"; got != want {
		t.Errorf("formatted ID: got %s, want %s", got, want)
	}
}

// typical returns the event of a download.
func typical() *Event {
	now := time.Now()
	return &Event{
		ID: NewID(now), Time: now, Type: BinaryDownload, Owner: "acme", PackageID: "0189f7ea-ae2c-7809-8aeb-b819cf5e9e7f",
		Package: "rocket-skates", PackageType: "file", Domain: "acme.gateway.localhost",
		Path: "/files/1.2.3/linux/rocket-skates-linux-1.2.3.tar.gz", Version: "1.2.3", Platform: "linux", Arch: "amd64",
		Client: "curl", ClientVersion: "8.5.0", ClientClass: "client", UserAgent: "curl/8.5.0",
		Variables: []Variable{{"platform", "linux"}, {"version", "1.2.3"}},
		SourceID:  NewID(now), EndpointID: NewID(now), Countable: true, Status: 302,
		OriginHost: "downloads.example.com", Node: "node-1", Region: "eu",
	}
}

func BenchmarkAppendBatch256(b *testing.B) {
	events := make([]*Event, 256)
	for i := range events {
		events[i] = typical()
	}
	var dst []byte
	b.ReportAllocs()
	for b.Loop() {
		dst = AppendBatch(dst[:0], events)
	}
	b.ReportMetric(float64(len(dst))/256, "bytes/event")
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/256, "ns/event")
}

// Spools and nodes of other releases have these bytes, so a round trip isn't enough.
func TestEncodingIsStable(t *testing.T) {
	const want = "1d02740e2d4e8e568d4b272e3af5a573e9200863f32fab2b5d8588f433cc2739"
	if got := fmt.Sprintf("%x", sha256.Sum256(AppendBatch(nil, []*Event{full(t), {Bot: true}}))); got != want {
		t.Errorf("got a batch with the digest %s, want %s; change it only for a new field", got, want)
	}
}

func TestCut(t *testing.T) {
	for _, tt := range []struct {
		in   string
		n    int
		want string
	}{
		{"abc", 3, "abc"},
		{"abcd", 3, "abc"},
		{"aé", 2, "a"},
		{"é", 1, ""},
		{"a\xffb", 9, "a\uFFFDb"},
		{"\x80\x80\x80", 2, ""},
		{"\x80\x80\x80", 3, "\uFFFD"},
	} {
		if got := Cut(tt.in, tt.n); got != tt.want {
			t.Errorf("Cut(%q, %d) = %q, want %q", tt.in, tt.n, got, tt.want)
		}
	}
	s := strings.Repeat("a", 100)
	if n := testing.AllocsPerRun(100, func() { Cut(s, 100) }); n != 0 {
		t.Errorf("Cut allocates %v times for valid text, want none", n)
	}
}
