package report_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

func TestFailuresBeginAfterTheLastDownload(t *testing.T) {
	now := time.Now().UTC().Truncate(time.Second)
	pull := func(id, reference string, ago time.Duration, failed bool) *event.Event {
		return served(event.ManifestFetch, func(e *event.Event) {
			e.PackageID, e.Reference, e.Time, e.OriginHost = id, reference, now.Add(-ago), "registry.example"
			if failed {
				e.Countable, e.Uncounted, e.Status = false, event.Failed, 502
			}
		})
	}
	r := reader(
		t,
		pull("down", "1.0", 5*time.Hour, true), pull("down", "1.0", 4*time.Hour, false),
		pull("down", "1.0", 3*time.Hour, true), pull("down", "1.1", 2*time.Hour, true), pull("down", "1.0", time.Hour, true),
		pull("recovered", "1.0", 2*time.Hour, true), pull("recovered", "1.0", time.Hour, false),
		// The gateway has a copy of 1.0, so only requests for 1.1 fail.
		pull("copied", "1.1", 3*time.Minute, true), pull("copied", "1.0", 2*time.Minute, false),
		pull("copied once", "1.1", 3*time.Hour, true), pull("copied once", "1.0", 2*time.Minute, false),
		pull("fine", "1.0", time.Minute, false),
	)
	got, err := r.Failures(t.Context(), report.Query{Owner: "acme", From: now.Add(-24 * time.Hour)}, 10)
	want := []report.Failure{
		{PackageID: "down", Origin: "registry.example", Status: 502, Requests: 3, Pulls: 3, Since: now.Add(-3 * time.Hour), Last: now.Add(-time.Hour)},
		{PackageID: "copied", Origin: "registry.example", Status: 502, Requests: 1, Pulls: 1, Since: now.Add(-3 * time.Minute), Last: now.Add(-3 * time.Minute)},
	}
	require.NoError(t, err)
	assert.Equal(t, want, got)

	got, err = r.Failures(t.Context(), report.Query{Owner: "other", From: now.Add(-24 * time.Hour)}, 10)
	require.NoError(t, err, "another owner")
	assert.Empty(t, got, "another owner")
}

func TestFailedLayersAreListedUntilTheyAreServed(t *testing.T) {
	now := time.Now().UTC().Truncate(time.Second)
	layer := func(id, digest string, client byte, ago time.Duration, status int) *event.Event {
		return served(event.BlobFetch, func(e *event.Event) {
			e.PackageID, e.Reference, e.SourceID, e.Time, e.Status = id, digest, [16]byte{client}, now.Add(-ago), status
			e.Countable, e.Uncounted = false, event.Blob
			if status >= 400 {
				e.Uncounted = event.Failed
			}
		})
	}
	cachedManifest := served(event.ManifestFetch, func(e *event.Event) { e.PackageID, e.Reference, e.Time = "refused", "latest", now })

	r := reader(t,
		layer("refused", "a", 1, time.Hour, 429), layer("refused", "a", 1, time.Hour, 429), layer("refused", "b", 1, time.Hour, 429),
		layer("refused", "a", 2, time.Hour, 429), cachedManifest,
		layer("retried", "a", 1, time.Minute, 429), layer("retried", "a", 1, time.Second, 307))

	got, err := r.Failures(t.Context(), report.Query{Owner: "acme", From: now.Add(-24 * time.Hour)}, 10)
	want := []report.Failure{{PackageID: "refused", Status: 429, Requests: 4, Pulls: 2, Layer: true, Since: now.Add(-time.Hour), Last: now.Add(-time.Hour)}}
	compareResults(t, "failures", got, want, err)
}

func TestMissingFilesAreListedUntilFoundAgain(t *testing.T) {
	now := time.Now().UTC().Truncate(time.Second)
	check := func(path string, status int, since, ago time.Duration) *event.Event {
		return served(event.FileCheck, func(e *event.Event) {
			e.Domain, e.Path, e.OriginHost, e.Status, e.Time = "get.acme.org", path, "files.example", status, now.Add(-ago)
			e.Countable, e.Uncounted, e.SourceID = false, event.Check, [16]byte{}
			e.Variables = []event.Variable{{Name: report.Since, Value: now.Add(-since).Format(time.DateTime)}}
		})
	}
	download := func(path string, ago time.Duration) *event.Event {
		return served(event.BinaryDownload, func(e *event.Event) {
			e.Domain, e.Path, e.OriginHost, e.Status, e.Time = "get.acme.org", path, "files.example", 302, now.Add(-ago)
		})
	}
	r := reader(
		t,
		check("/gone", 404, 50*time.Hour, 5*time.Hour), download("/gone", 6*time.Hour), download("/gone", time.Hour),
		check("/back", 404, 5*time.Hour, 5*time.Hour), check("/back", 200, 0, 3*time.Hour), download("/back", time.Hour),
		check("/moved", 404, 5*time.Hour, 5*time.Hour), check("/moved", 0, 0, 3*time.Hour), download("/moved", time.Hour),
		check("/new", 404, 2*time.Hour, 2*time.Hour), download("/new", 3*time.Hour),
		check("/unused", 404, 2*time.Hour, 2*time.Hour), download("/unused", 30*time.Hour),
	)
	q := report.Query{Owner: "acme", From: now.Add(-24 * time.Hour)}
	got, err := r.Failures(t.Context(), q, 10)
	want := []report.Failure{
		{
			PackageID: "p1", Origin: "files.example", Domain: "get.acme.org", Path: "/gone", Status: 404, Requests: 2,
			Since: now.Add(-50 * time.Hour), Last: now.Add(-5 * time.Hour),
		},
		{
			PackageID: "p1", Origin: "files.example", Domain: "get.acme.org", Path: "/new", Status: 404,
			Since: now.Add(-2 * time.Hour), Last: now.Add(-2 * time.Hour),
		},
	}
	require.NoError(t, err)
	assert.Equal(t, want, got)

	got, err = r.Failures(t.Context(), q, 1)
	compareResults(t, "the first", got, want[:1], err)
	totals, err := r.Totals(t.Context(), q)
	require.NoError(t, err)
	assert.EqualValues(t, 5, totals.Downloads, "Downloads")
}

func TestRedirectsExcludeFilesOfASingleClient(t *testing.T) {
	download := func(path, agent string, variables ...string) *event.Event {
		return served(event.BinaryDownload, func(e *event.Event) {
			e.Domain, e.Path, e.UserAgent, e.Status = "get.acme.org", path, agent, 302
			for _, name := range variables {
				e.Variables = append(e.Variables, event.Variable{Name: name, Value: "x"})
			}
		})
	}
	again := download("/personal", "curl/8.9.1")
	r := reader(
		t,
		download("/1.2", "Wget/1.24", "token", "version"), download("/1.2", "curl/8.9.1", "version"), download("/1.2", "Wget/1.24", "token", "version"),
		download("/install.sh", "curl/8.9.1"), download("/install.sh", "curl/8.9.1"),
		again, served(event.BinaryDownload, func(e *event.Event) { id := e.ID; *e = *again; e.ID = id }),
		served(event.BinaryDownload, func(e *event.Event) { e.Domain, e.Path = "get.acme.org", "/answered" }),
		served(event.BinaryDownload, func(e *event.Event) { e.Domain, e.Path = "get.acme.org", "/answered" }),
	)
	got, err := r.Redirects(t.Context(), report.Query{From: noon}, 10)
	want := []report.Redirect{
		{PackageID: "p1", Domain: "get.acme.org", Path: "/1.2", Variables: []string{"version"}, UserAgent: "curl/8.9.1"},
		{PackageID: "p1", Domain: "get.acme.org", Path: "/install.sh", UserAgent: "curl/8.9.1"},
	}
	require.NoError(t, err)
	assert.Equal(t, want, got)

	got, err = r.Redirects(t.Context(), report.Query{From: noon}, 1)
	compareResults(t, "the first", got, want[:1], err)

	got, err = r.Redirects(t.Context(), report.Query{From: noon, WithValuesOf: []string{"version", "os"}}, 1)
	want[0].Values = []string{"x", ""}
	compareResults(t, "with values", got, want[:1], err)
}

func TestAFileFailsUntilItsOwnPathWorks(t *testing.T) {
	now := time.Now()
	request := func(id, path, uncounted string, ago time.Duration) *event.Event {
		return served(event.BinaryDownload, func(e *event.Event) {
			e.PackageID, e.PackageType, e.Path, e.Time = id, "file", path, now.Add(-ago)
			e.Countable, e.Uncounted, e.Status = uncounted == "", uncounted, 503
		})
	}
	r := reader(t,
		request("down", "/get.sh", event.Failed, 2*time.Minute), request("down", "/a.tgz", "", time.Minute),
		request("recovered", "/get.sh", event.Failed, 2*time.Minute), request("recovered", "/get.sh", "", time.Minute))

	got, err := r.Failures(t.Context(), report.Query{Owner: "acme", From: now.Add(-time.Hour)}, 10)
	require.NoError(t, err)
	require.Len(t, got, 1, "failures")
	assert.Equal(t, "down", got[0].PackageID, "failing package")
}

func TestMissingDownloadsAreUnconfirmedFailuresOfSeveralClients(t *testing.T) {
	now := time.Now().UTC().Truncate(time.Second)
	download := func(id, version string, client byte, ago time.Duration, uncounted string) *event.Event {
		return served(event.BinaryDownload, func(e *event.Event) {
			e.PackageID, e.Domain, e.Path, e.Version, e.OriginHost = id, "get.test", "/"+version, version, "files.test"
			e.SourceID, e.Time, e.Status = [16]byte{client}, now.Add(-ago), 302
			e.Countable, e.Uncounted = uncounted == "", uncounted
		})
	}
	const missing = event.Missing
	unversioned := func(client byte) *event.Event {
		e := download("unversioned", "", client, time.Minute, missing)
		e.Package, e.Path = "rocket", "/Rocket.dmg"
		return e
	}
	r := reader(t,
		download("private", "1.0", 1, 2*time.Minute, missing), download("private", "1.1", 2, time.Minute, missing),
		download("private", "1.2", 3, 90*time.Second, missing),
		download("quiet", "9.0", 1, time.Minute, missing), download("quiet", "9.1", 2, time.Minute, missing),
		download("deleted", "1.0", 1, time.Hour, ""), download("deleted", "1.0", 2, time.Minute, missing), download("deleted", "1.0", 3, time.Minute, missing),
		download("typos", "1.0", 1, time.Hour, ""), download("typos", "9.0", 2, time.Minute, missing), download("typos", "9.1", 3, time.Minute, missing),
		download("typos", "9.2", 4, time.Minute, missing),
		download("one client", "1.0", 1, time.Minute, missing), download("one client", "1.1", 1, time.Minute, missing),
		download("scanned", "", 1, time.Minute, missing), download("scanned", "", 2, time.Minute, missing),
		unversioned(1), unversioned(2),
		download("uploaded", "1.0", 1, time.Hour, missing), download("uploaded", "1.0", 2, time.Hour, missing), download("uploaded", "1.0", 3, time.Minute, ""),
	)

	got, err := r.Failures(t.Context(), report.Query{Owner: "acme", From: now.Add(-24 * time.Hour), WithUnconfirmed: true}, 10)
	require.NoError(t, err)

	deleted := report.Failure{
		PackageID: "deleted", Origin: "files.test", Domain: "get.test", Path: "/1.0", Status: 404, Requests: 2,
		Since: now.Add(-time.Minute), Last: now.Add(-time.Minute), Unconfirmed: true,
	}
	private := deleted
	private.PackageID, private.Path, private.Since, private.Requests = "private", "/1.1", now.Add(-2*time.Minute), 3
	named := deleted
	named.PackageID, named.Path = "unversioned", "/Rocket.dmg"
	assert.Equal(t, []report.Failure{private, deleted, named}, got)
}
