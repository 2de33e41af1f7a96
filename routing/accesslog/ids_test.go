package accesslog

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func requestAt(second int, target string) *Request {
	at := time.Date(2026, 11, 2, 0, 0, second, 0, time.UTC).Format(commonTime)
	r, err := NewParser(Format{}).Parse(`get.acme.test 192.0.2.1 - - [`+at+`] "GET `+target+` HTTP/1.1" 200 4000 "-" "curl/8"`, false)
	if err != nil {
		panic(err)
	}
	return r
}

// importFiles adds the IDs of one command's files to stored.
func importFiles(stored map[string]bool, files ...[]*Request) {
	ids := NewIDs("")
	for _, file := range files {
		ids.BeginFile()
		for _, r := range file {
			stored[ids.Next(r)] = true
		}
	}
}

// Stored events have these IDs.
func TestIDsNeverChange(t *testing.T) {
	ids, r := NewIDs(""), requestAt(0, "/a")
	first := ids.Next(r)

	r = requestAt(0, "/a?from=198.51.100.4")
	second := ids.Next(r)
	assert.Equal(t, "log:NomeYoIPrGsFqYtI", first, "ID of the first request")
	assert.Equal(t, first+":1", second, "ID of the same request with a query")

	if other := NewIDs("web2").Next(r); other == first {
		t.Error("the name of the server doesn't enter the ID")
	}
}

// These IDs are from a release that found another client, host or User-Agent in each line.
func TestCorrectionsKeepTheID(t *testing.T) {
	const (
		request = when + ` "GET /a HTTP/1.1" 200 4000`
		header  = "<190>1 2026-11-02T09:30:00Z web nginx - - - "
		common  = ` [$time_local] "$request" $status $bytes_sent`
	)

	for _, tt := range []struct{ want, logFormat, line string }{
		{"log:QGeRFykurvLi3JJR", "", "172.70.3.4 - - " + request + ` "-" "bot (198.51.100.4 via 172.70.3.4)" "198.51.100.4"`},
		{"log:erjHq7wZPspPGCAy", "", "10.0.0.1 - - " + request + ` "-" "bot (198.51.100.4 172.70.3.4 10.0.0.1)" "198.51.100.4, 172.70.3.4"`},
		{"log:iyGmjhgDIiPquV5-", "", "198.51.100.4 172.70.3.4 - - " + request},
		{"log:M7oXL1RLcrXbC6x3", "", header + "198.51.100.4 - - " + request + ` "-" "bot (198.51.100.4)"`},
		{"log:jwP2PPiS5AkZvOtU", "", "198.51.100.4 - - " + request + ` "-" "\x22-\x22"`},
		{"log:s_O2Wc6CdJmfdBwx", "$host $remote_addr" + common, "Nov  2 10:30:00 web nginx: get.acme.test 198.51.100.4 " + request},
		{"log:R3MUW1VzNvEx7IDg", "$remote_addr:$remote_port" + common + " {$http_user_agent}", "2001:db8::4:40100 " + request + " {#22bot#22 2001:db8::4}"},
	} {
		f, _ := NewFormat(tt.logFormat, "")
		r, err := NewParser(f).Parse(tt.line, false)
		if err != nil {
			t.Fatal(tt.line, err)
		}

		if got := NewIDs("").Next(r); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.line, got, tt.want)
		}
	}
}

// These IDs are from a release that took 100.64.0.0/10 for public, and didn't know how Akamai writes paths and User-Agents.
func TestSharedAddressesAndAkamaiKeepTheID(t *testing.T) {
	request := func(version string) string {
		return " - - " + when + ` "GET /dl/` + version + `/linux.tgz HTTP/1.1" 200 4000 "-" "bot (198.51.100.4 100.64.0.5)"`
	}

	for _, tt := range []struct{ want, fields, line string }{
		{"log:auVavHYtH2mde1BY", "", "100.64.0.5" + request("2.0") + ` "198.51.100.4"`},
		{"log:3ANMf17Rc7SVTjFz", "", "10.0.0.1" + request("2.1") + ` "198.51.100.4, 100.64.0.5"`},
		{"log:7Ldjo3Mq42YVj_jR", "", "100.64.0.5 10.0.0.1" + request("2.2")},
		{"log:3H41-LHJ-RaUU_n6", akamaiFields, akamaiLine("GET", "/dl/1.2/linux.tgz", "-", "bot%20(198.51.100.4)")},
		{"log:wJXrr04K1wBlQx8Y", akamaiFields, akamaiLine("GET", "dl/1.4/linux.tgz", "from=https://get.acme.test/dl/1.5/linux.tgz", "curl/8")},
	} {
		r, err := parseWithFields(t, tt.fields, tt.line)
		require.NoError(t, err, tt.line)
		assert.Equal(t, tt.want, NewIDs("").Next(r), tt.line)
	}
}

func TestEqualLinesOfOneCommand(t *testing.T) {
	a, b, c := requestAt(0, "/a"), requestAt(1, "/a"), requestAt(2, "/a")
	late := requestAt(2*3600, "/a")

	for name, tt := range map[string]struct {
		files [][]*Request
		want  int
	}{
		"out of order":         {[][]*Request{{b, c, b, a, b}}, 5},
		"across a rotation":    {[][]*Request{{a, b}, {b, c}}, 4},
		"a copy":               {[][]*Request{{a, b, b}, {a, b, b}}, 3},
		"a copy of one second": {[][]*Request{{a, a}, {a, a}}, 2},
		"overlapping files":    {[][]*Request{{a, b, c}, {b, c, late}}, 4},
		"a pipe that repeats":  {[][]*Request{{a, a, late, a, a, late}}, 3},
	} {
		stored := map[string]bool{}
		if importFiles(stored, tt.files...); len(stored) != tt.want {
			t.Errorf("%s: got %d IDs, want %d", name, len(stored), tt.want)
		}
	}
}

func TestPartsOfALogAddNothingToTheWhole(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var log []*Request
		second := 0
		for range rapid.IntRange(1, 60).Draw(t, "lines") {
			second += rapid.SampledFrom([]int{0, 0, 0, 1, 1800, 3601}).Draw(t, "step")
			delay := rapid.SampledFrom([]int{0, 0, 1, 1800}).Draw(t, "delay")
			log = append(log, requestAt(second-delay, rapid.SampledFrom([]string{"/a", "/b"}).Draw(t, "path")))
		}

		stored := map[string]bool{}
		if importFiles(stored, log); len(stored) != len(log) {
			t.Fatalf("%d lines have %d IDs", len(log), len(stored))
		}

		for range 5 {
			at := rapid.SliceOfN(rapid.IntRange(0, len(log)), 3, 3).Draw(t, "cuts")
			slices.Sort(at)
			importFiles(stored, log[at[0]:at[1]], log[at[1]:at[2]])
		}
		if len(stored) != len(log) {
			t.Fatalf("%d lines have %d IDs after parts were imported again", len(log), len(stored))
		}
	})
}
