package node

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"database/sql"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	_ "github.com/duckdb/duckdb-go/v2" // reads the database file, as somebody with the disk would
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/routing/event"
)

// addressSearch finds addresses in binary data and text, in all common encodings.
type addressSearch struct {
	exact []needle // one match is a leak
	short []needle // four bytes, which may match by chance; only several matches are a leak
	found map[string]map[string]bool
}

type needle struct {
	address string
	form    string // name of the encoding
	bytes   []byte
}

func newAddressSearch(addrs []netip.Addr) *addressSearch {
	s := &addressSearch{found: map[string]map[string]bool{}}
	for _, a := range addrs {
		exact := func(form string, b []byte) { s.exact = append(s.exact, needle{a.String(), form, b}) }
		exact("text", []byte(a.String()))
		b16 := a.As16()
		exact("16 bytes", b16[:])
		exact("hex of 16 bytes", []byte(hex.EncodeToString(b16[:])))
		exact("HEX of 16 bytes", []byte(strings.ToUpper(hex.EncodeToString(b16[:]))))
		if a.Is6() {
			exact("long text", []byte(a.StringExpanded()))
			exact("network of 8 bytes", b16[:8])
			exact("text of the network", []byte("2001:db8:77:"))
			exact("hex of the network", []byte(hex.EncodeToString(b16[:8])))
			continue
		}
		b4 := a.As4()
		exact("text of the network", []byte("203.0.113."))
		exact("mapped text", []byte("::ffff:"+a.String()))
		exact("integer", []byte(strconv.FormatUint(uint64(binary.BigEndian.Uint32(b4[:])), 10)))
		reversed := []byte{b4[3], b4[2], b4[1], b4[0]}
		exact("little-endian integer", []byte(strconv.FormatUint(uint64(binary.BigEndian.Uint32(reversed)), 10)))
		for form, b := range map[string][]byte{
			"4 bytes": b4[:], "4 bytes little-endian": reversed,
			"hex": []byte(hex.EncodeToString(b4[:])), "HEX": []byte(strings.ToUpper(hex.EncodeToString(b4[:]))),
		} {
			s.short = append(s.short, needle{a.String(), form, b})
		}
	}
	return s
}

// in searches data and returns the certain leaks. place is its name in messages.
func (s *addressSearch) in(place string, data []byte) (leaks []string) {
	for _, n := range s.exact {
		if bytes.Contains(data, n.bytes) {
			leaks = append(leaks, fmt.Sprintf("%s: %s as %s", place, n.address, n.form))
		}
	}
	for _, n := range s.short {
		if bytes.Contains(data, n.bytes) {
			if s.found[n.form] == nil {
				s.found[n.form] = map[string]bool{}
			}
			s.found[n.form][n.address] = true
		}
	}
	return leaks
}

// several returns the short forms that were found for at least three addresses.
func (s *addressSearch) several() (leaks []string) {
	for form, of := range s.found {
		if len(of) >= 3 {
			leaks = append(leaks, fmt.Sprintf("%d addresses as %s", len(of), form))
		}
	}
	return leaks
}

// addressPlaces are the places in requests where the test puts addresses, a different one in each.
var addressPlaces = []string{
	"X-Forwarded-For of a download", "Forwarded of a download", "X-Forwarded-For of a pixel", "X-Forwarded-For of an event",
	"X-Scarf-IP of an event", "$remote_address of an event", "Forwarded within $headers", "an incomplete body",
	"an npm installation", "an invalid request", "X-Forwarded-For of the admin listener", "$remote_address of an import", "$headers of an import",
	"a line of an import that isn't JSON", "$package of an import", "$time of an import", "an invalid $remote_address of an import",
	"a truncated compressed import", "the key of an import", "a request with DNT", "a token",
}

func addressesFor(places []string) (v4, v6 map[string]string, all []netip.Addr) {
	v4, v6 = map[string]string{}, map[string]string{}
	for i, place := range places {
		a := netip.AddrFrom4([4]byte{203, 0, 113, byte(160 + i)})
		b := netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 0, 0x77, 0x12, byte(i), 0xab, 0xcd, 0, 0, 0x98, 0x76, 0x54, 0x32})
		v4[place], v6[place] = a.String(), b.String()
		all = append(all, a, b)
	}
	return v4, v6, all
}

// TestClientAddressesAreNotStoredOrLogged sends requests that contain addresses in every possible place.
// Then it searches the node's files, all values of its database, the debug log, and the metrics.
func TestClientAddressesAreNotStoredOrLogged(t *testing.T) {
	t.Parallel()
	r := startTestNode(t, behindProxy, func(c *config.Config) { c.LogLevel = "debug" })
	n, settings := r.Node, r.settings
	r.apply(actorsCatalog + "pixels: [{id: 11111111-1111-4111-8111-111111111111, owner: acme, name: docs}]\n")
	v4, v6, all := addressesFor(addressPlaces)
	const marker = "marker-7d0c1f"
	send := func(base, method, path, host, body string, header ...string) int {
		t.Helper()
		var client *http.Client
		if base == "http://node" {
			client = r.local
		}
		return send(t, client, method, base+path, body, append(header, "Host", host)...).StatusCode
	}
	gateway, admin := "http://"+n.GatewayAddress(), "http://"+n.AdminAddress()
	const owner = "acme.gateway.gateway.test"
	for _, from := range []map[string]string{v4, v6} {
		at := func(place string) string {
			a, ok := from[place]
			if !ok {
				t.Fatalf("unknown place %q", place)
			}
			return a
		}
		element := func(a string) string {
			if strings.Contains(a, ":") {
				return `for="[` + a + `]:4711"`
			}
			return "for=" + a
		}
		send(gateway, "GET", "/dl/1.tgz", owner, "", "X-Forwarded-For", at("X-Forwarded-For of a download"))
		send(gateway, "GET", "/dl/2.tgz", owner, "", "Forwarded", element(at("Forwarded of a download")))
		send(gateway, "GET", "/dl/3.tgz", owner, "", "X-Forwarded-For", at("a request with DNT"), "DNT", "1")
		send(gateway, "GET", "/a.png?x-pxid=11111111-1111-4111-8111-111111111111", "static.gateway.test", "", "X-Forwarded-For", at("X-Forwarded-For of a pixel"))
		send(gateway, "GET", "/events?a=b", owner, "", "X-Forwarded-For", at("X-Forwarded-For of an event"))
		send(gateway, "POST", "/events", owner, `{"a":"`+marker+`"}`, "X-Scarf-Ip", at("X-Scarf-IP of an event"))
		send(gateway, "POST", "/events", owner, `{"a":1,"$remote_address":"`+at("$remote_address of an event")+`"}`)
		send(gateway, "POST", "/events", owner, `{"a":1,"$headers":{"Forwarded":"`+strings.ReplaceAll(element(at("Forwarded within $headers")), `"`, `\"`)+`"}}`)
		send(gateway, "POST", "/events", owner, `{"a":1}{"$remote_address":"`+at("an incomplete body"))
		send(gateway, "POST", "/package-event/install", "gateway.test", `{"rootPackage":{"name":"x"},"dependencyInfo":{"scarf":{"name":"y","version":"1"}}}`, "X-Forwarded-For", at("an npm installation"))
		send(admin, "GET", "/v2/imports/acme", "x", "", "X-Forwarded-For", at("X-Forwarded-For of the admin listener"), "Authorization", "Bearer "+at("a token"))
		raw(t, n.GatewayAddress(), "GET / HTTP/1.1\r\nHost: a b\r\nX-Forwarded-For: "+at("an invalid request")+"\r\n\r\n")

		lines := strings.Join([]string{
			`{"$time":"2026-11-01","$remote_address":"` + at("$remote_address of an import") + `","a":"` + marker + `"}`,
			`{"$time":"2026-11-01","$headers":[{"name":"X-Forwarded-For","value":"` + at("$headers of an import") + `"}]}`,
			`{"$time":"2026-11-01","$remote_address":"` + at("an invalid $remote_address of an import") + ` or so"}`,
			`{"$time":"` + at("$time of an import") + `"}`,
			at("a line of an import that isn't JSON"),
		}, "\n")
		if got := send("http://node", "POST", "/v2/packages/acme/telemetry/import", "node", lines, "Idempotency-Key", at("the key of an import")); got != http.StatusOK {
			t.Errorf("import: got status %d, want 200", got)
		}
		if got := send("http://node", "POST", "/v2/acme/import", "node", `{"$time":"2026-11-01","$package":"`+at("$package of an import")+`"}`); got != http.StatusOK {
			t.Errorf("import: got status %d, want 200", got)
		}
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		fmt.Fprintf(z, `{"$time":"2026-11-01","$remote_address":"%s"}`+"\n", at("a truncated compressed import"))
		_ = z.Close()
		if got := send("http://node", "POST", "/v2/packages/acme/telemetry/import", "node", b.String()[:b.Len()-6], "Content-Encoding", "gzip"); got != http.StatusBadRequest {
			t.Errorf("truncated import: got status %d, want 400", got)
		}
	}
	// For IPv4 and IPv6 each: 2 downloads, 1 pixel, 5 events, and 3 imported ones. The npm installation belongs to no package.
	r.awaitEvents(22)
	metrics, status, list := r.must("GET", "/metrics", ""), r.must("GET", "/v1/status", ""), r.must("GET", "/v2/imports/acme", "")

	s := newAddressSearch(all)
	var leaks []string
	// Also search the files of the running node, because the database's log is merged when it stops.
	leaks = append(leaks, s.files(t, settings.DataDir, marker, "spool", "analytics")...)
	require.NoError(t, n.Stop())
	leaks = append(leaks, s.files(t, settings.DataDir, marker, "spool")...)
	leaks = append(leaks, s.stream(t, filepath.Join(settings.DataDir, "spool"), n.id, marker)...)
	leaks = append(leaks, s.database(t, filepath.Join(settings.DataDir, "analytics", "events.duckdb"), marker)...)
	for place, text := range map[string]string{"metrics": metrics, "status": status, "imports": list, "log": r.log.String()} {
		leaks = append(leaks, s.in(place, []byte(text))...)
	}
	if !strings.Contains(r.log.String(), "level=DEBUG") {
		t.Error("the log is empty")
	}
	for _, leak := range append(leaks, s.several()...) {
		t.Error(leak)
	}
}

// files searches all files below a directory. Each of the folders must contain the marker from the
// events, which proves that the search covers the right files.
func (s *addressSearch) files(t *testing.T, dir, marker string, folders ...string) (leaks []string) {
	t.Helper()
	seen := map[string]bool{}
	files := 0
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // a temporary file of the running node
		} else if err != nil {
			return err
		}
		files++
		name, _ := filepath.Rel(dir, path)
		leaks = append(leaks, s.in(name, data)...)
		leaks = append(leaks, s.in("the name "+name, []byte(name))...)
		if bytes.Contains(data, []byte(marker)) {
			seen[strings.Split(name, string(filepath.Separator))[0]] = true
		}
		return nil
	})
	require.NoError(t, err)
	for _, f := range folders {
		if !seen[f] {
			t.Errorf("none of %d files below %s contains the marker; found it in %v", files, f, seen)
		}
	}
	return leaks
}

// stream searches the messages of the spool, which may be compressed.
func (s *addressSearch) stream(t *testing.T, dir, node, marker string) (leaks []string) {
	t.Helper()
	sp, err := spool.Open(spool.Options{Dir: dir, Node: node})
	require.NoError(t, err)
	defer sp.Close(t.Context())
	conn, err := sp.Connect("test")
	require.NoError(t, err)
	defer conn.Close()
	js, err := jetstream.New(conn)
	require.NoError(t, err)
	stream, err := js.Stream(t.Context(), spool.StreamName(node))
	require.NoError(t, err)
	found := false
	for state, i := stream.CachedInfo().State, uint64(0); i < state.Msgs; i++ {
		msg, err := stream.GetMsg(t.Context(), state.FirstSeq+i)
		require.NoError(t, err)
		batch, err := event.AppendUnpacked(nil, msg.Data)
		require.NoError(t, err)
		found = found || bytes.Contains(batch, []byte(marker))
		leaks = append(leaks, s.in("the stream", batch)...)
	}
	if !found {
		t.Error("no message of the stream contains the marker")
	}
	return leaks
}

// database searches all values of all tables.
func (s *addressSearch) database(t *testing.T, path, marker string) (leaks []string) {
	t.Helper()
	db, err := sql.Open("duckdb", path+"?access_mode=read_only")
	require.NoError(t, err)
	defer db.Close()
	var tables []string
	rows, err := db.Query(`SELECT '"' || schema_name || '"."' || table_name || '"' FROM duckdb_tables()`)
	require.NoError(t, err)
	for rows.Next() {
		var name string
		require.NoError(t, rows.Scan(&name))
		tables = append(tables, name)
	}
	require.NoError(t, rows.Err())
	require.GreaterOrEqual(t, len(tables), 5, "number of the tables %q", tables)

	found := false
	for _, table := range tables {
		data := dump(t, db, table)
		found = found || bytes.Contains(data, []byte(marker))
		leaks = append(leaks, s.in("table "+table, data)...)
	}
	if !found {
		t.Error("no table contains the marker")
	}
	return leaks
}

// dump returns all values of a table as text, and binary ones also unchanged.
func dump(t *testing.T, db *sql.DB, table string) []byte {
	t.Helper()
	rows, err := db.Query("SELECT * FROM " + table)
	require.NoError(t, err)
	defer rows.Close()
	columns, err := rows.Columns()
	require.NoError(t, err)
	values, pointers := make([]any, len(columns)), make([]any, len(columns))
	for i := range values {
		pointers[i] = &values[i]
	}
	var out bytes.Buffer
	for rows.Next() {
		require.NoError(t, rows.Scan(pointers...))
		for _, v := range values {
			if b, ok := v.([]byte); ok {
				out.Write(b)
				out.WriteString("\x00" + hex.EncodeToString(b))
			}
			fmt.Fprintf(&out, "\x00%v\x00", v)
		}
	}
	require.NoError(t, rows.Err())
	return out.Bytes()
}

// raw sends an invalid request, which no client library would.
func raw(t *testing.T, address, text string) {
	t.Helper()
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", address)
	require.NoError(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, text)
	require.NoError(t, err)
	_, err = bufio.NewReader(conn).ReadString('\n')
	require.NoError(t, err)
}

func TestAddressSearch(t *testing.T) {
	_, _, all := addressesFor(addressPlaces[:4])
	v4, v6 := all[0], all[1]
	b4, b16 := v4.As4(), v6.As16()
	exact := map[string][]byte{
		"text": []byte("x" + v4.String() + "y"), "integer": fmt.Appendf(nil, "%d", binary.BigEndian.Uint32(b4[:])), "network": []byte("203.0.113.0"),
		"6 text": []byte(v6.String()), "6 bytes": b16[:], "6 hex": []byte(hex.EncodeToString(b16[:])), "6 network": b16[:8], "6 long": []byte(v6.StringExpanded()),
	}
	for form, data := range exact {
		if len(newAddressSearch(all).in("here", slices.Concat([]byte("..."), data))) == 0 {
			t.Errorf("an address as %s is not found", form)
		}
	}
	s := newAddressSearch(all)
	for i, a := range []netip.Addr{all[0], all[2], all[4]} {
		if i == 2 && len(s.several()) != 0 {
			t.Errorf("two addresses as four bytes are reported: %v", s.several())
		}
		b := a.As4()
		s.in("here", b[:])
	}
	if len(s.several()) == 0 {
		t.Error("three addresses as four bytes are not found")
	}
	if leaks := newAddressSearch(all).in("here", []byte("nothing at all 203.0.11 2001:db8:7:")); len(leaks) > 0 {
		t.Errorf("found addresses in other text: %v", leaks)
	}
}
