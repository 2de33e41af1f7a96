package archive

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive/s3test"
)

func TestAProbeJudgesAPrefixAndLeavesItAsItWas(t *testing.T) {
	address, _, dir := startS3(t, "logs")
	for name, c := range map[string]struct {
		writer, restoredFrom, file string
		kept                       *time.Duration
		want                       error
	}{
		"empty":       {},
		"own":         {writer: "n1"},
		"foreign":     {writer: "n2", restoredFrom: "n3", want: ErrOther},
		"predecessor": {writer: "n2", restoredFrom: "n2"},
		"export":      {file: "owner=acme/date=2026-11-23/events.parquet", want: ErrExportPlace},
		"both":        {writer: "n2", kept: new(time.Duration), want: errKeepsLonger},
		"forever":     {writer: "n1", kept: new(time.Duration), want: errKeepsLonger},
	} {
		t.Run(name, func(t *testing.T) {
			to, err := Bucket{"http://" + address + "/logs/" + name + "?region=us-east-1", "key", "secret-secret"}.Open(nil)
			require.NoError(t, err)
			a := newArchive(t, to, "n1", &fakeStore{dir: t.TempDir()}, nodeRetention)
			require.NoError(t, Succession{Nodes: strings.Fields(c.restoredFrom)}.Save(a.opts.Dir))
			if c.writer != "" {
				require.NoError(t, claim{Node: c.writer}.write(t.Context(), to))
				require.NoError(t, writePacked(t.Context(), to, sealsFile, seals{Retention: c.kept}))
			}
			if c.file != "" {
				require.NoError(t, replaceBytes(t.Context(), to, c.file, []byte("rows")))
			}
			before := listFiles(t, dir)

			if err := Probe(t.Context(), a.opts); !errors.Is(err, c.want) {
				t.Errorf("error of the probe: got %v, want %v", err, c.want)
			}
			claimed, _ := readClaim(t.Context(), to)
			assert.Equal(t, before, listFiles(t, dir), "files after the probe")
			assert.Equal(t, c.writer, claimed.Node, "the archive's writer after the probe")
		})
	}
}

func TestAProbeNamesTheRightThatTheKeysLack(t *testing.T) {
	_, dir := newBucket(t)
	objects := s3test.New(filepath.Dir(dir))

	for denied, want := range map[string]string{
		"GET /exports/":       "list the bucket",
		"PUT":                 "write a test file",
		"GET /exports/_test/": "read the test file",
		"DELETE":              "delete the test file",
	} {
		service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.Method+" "+r.URL.Path, denied) {
				s3test.WriteError(w, http.StatusForbidden, "AccessDenied")
				return
			}
			objects.ServeHTTP(w, r)
		}))
		t.Cleanup(service.Close)
		to, err := Bucket{service.URL + "/exports?region=r", "key", "secret"}.Open(nil)
		require.NoError(t, err)

		err = Probe(t.Context(), newArchive(t, to, "n1", &fakeStore{}, 0).opts)
		require.Error(t, err, "probe without %s", denied)
		assert.Regexp(t, "^"+regexp.QuoteMeta(want), err.Error(), "error of a probe without %s", denied)
	}
}
