package filecheck

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
)

// testMirror is a mirror of the releases 1.1 to 1.40, of which the old ones have the most downloads.
type testMirror struct {
	*mirrors
	checker *testChecker
	url     string
	status  func(path string) int
	asked   int
}

func newTestMirror(t *testing.T, status func(path string) int) *testMirror {
	m := &testMirror{checker: newTestChecker(t), status: status}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead {
			m.asked++
		}
		w.WriteHeader(m.status(r.URL.Path))
	}))
	t.Cleanup(server.Close)
	m.url = server.URL

	tc := m.checker
	tc.apply(catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "rocket", Type: catalog.File, Routes: []catalog.Route{{
		ID: "r", Kind: catalog.CatchAllRoute, IncomingPath: "/dl/*", OutgoingURL: new(tc.origin.URL + "/*"), CreatedAt: tc.now,
		Mirrors: []catalog.Mirror{{For: []string{"DE"}, Origin: server.URL + "/*"}},
	}}}})
	for minor := 1; minor <= 40; minor++ {
		version := fmt.Sprint("1.", minor)
		tc.redirects = append(tc.redirects, report.Redirect{PackageID: "p", Path: "/dl/" + version + ".tgz", Version: version, Domain: domain})
	}
	require.NoError(t, tc.update(t.Context(), tc.now))

	m.becomeLeader()
	return m
}

func (m *testMirror) becomeLeader() {
	m.mirrors = newMirrors(m.checker.opts.Origins)
	m.update(m.checker.mirroredFiles(m.checker.t.Context()))
}

// after sets the clock forward and sends the requests that become due.
func (m *testMirror) after(d time.Duration) {
	tc := m.checker
	for end := tc.now.Add(d); tc.now.Before(end); tc.now = tc.now.Add(pace) {
		if f := m.due(tc.now); f != nil {
			m.check(tc.t.Context(), f, tc.now)
		}
	}
}

func (m *testMirror) lacks(path string) bool { return m.pool.Lacks("p", m.url+path) }

// lacking returns the statuses of a mirror that answers with a status for one path, and serves all others.
func lacking(path string, status int) func(string) int {
	return func(requested string) int {
		if requested == path {
			return status
		}
		return http.StatusOK
	}
}

func TestNewReleaseIsCheckedFirstAtAMirror(t *testing.T) {
	m := newTestMirror(t, lacking("/1.40.tgz", http.StatusNotFound))
	m.after(pace)
	assert.True(t, m.lacks("/1.40.tgz"))
}

func TestMirrorIsUsedSoonAfterTheNewReleaseArrives(t *testing.T) {
	m := newTestMirror(t, lacking("/1.40.tgz", http.StatusNotFound))
	m.after(time.Minute)

	m.status = lacking("", 0)
	m.after(originInterval)
	assert.False(t, m.lacks("/1.40.tgz"))
}

func TestMirrorIsPassedOverOnlyForTheFileThatItLacks(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusGone, http.StatusForbidden} {
		m := newTestMirror(t, lacking("/1.7.tgz", status))
		m.after(time.Minute)

		assert.Equal(t, []origin.LackingFile{{PackageID: "p", URL: m.url + "/1.7.tgz"}}, m.pool.FileChecks().Lacking, "after status %d", status)
		assert.True(t, m.lacks("/1.7.tgz?utm_source=blog"), "with a client's query, after status %d", status)
	}
}

func TestBrokenFileHoldsUpNoOtherChecks(t *testing.T) {
	m := newTestMirror(t, func(path string) int {
		if path == "/1.40.tgz" {
			return http.StatusInternalServerError
		}
		return http.StatusNotFound
	})
	m.after(time.Minute)
	assert.True(t, m.lacks("/1.39.tgz"))
}

func TestMirrorThatRefusesOnlyTheGatewayLacksNothing(t *testing.T) {
	m := newTestMirror(t, func(string) int { return http.StatusForbidden })
	m.after(time.Minute)
	assert.Empty(t, m.pool.FileChecks().Lacking)
}

func TestLackingFilesSurviveAChangeOfTheLeader(t *testing.T) {
	m := newTestMirror(t, lacking("/1.7.tgz", http.StatusNotFound))
	m.after(time.Minute)

	m.becomeLeader()
	assert.True(t, m.lacks("/1.7.tgz"))
}

func TestMirrorGetsFewRequests(t *testing.T) {
	for name, status := range map[string]func(string) int{
		"it is busy": func(string) int { return http.StatusTooManyRequests },
		"it keeps only the last release": func(path string) int {
			if strings.HasPrefix(path, "/1.40") {
				return http.StatusOK
			}
			return http.StatusNotFound
		},
	} {
		m := newTestMirror(t, status)
		m.after(checkInterval)
		assert.LessOrEqual(t, m.asked, 40, "requests in an hour if %s", name)
	}
}
