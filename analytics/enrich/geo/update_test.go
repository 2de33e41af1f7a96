package geo

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func gzipped(data []byte) []byte {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	z.Write(data)
	z.Close()
	return b.Bytes()
}

func tarred(name string, data []byte) []byte {
	var b bytes.Buffer
	a := tar.NewWriter(&b)
	a.AddFS(fstest.MapFS{"GeoLite2/COPYRIGHT.txt": {Data: []byte("text")}, "GeoLite2/._attributes.mmdb": {Data: []byte("of macOS")}, name: {Data: data}})
	a.Close()
	return b.Bytes()
}

// internet serves content by path, on all hosts but down.test. It ignores If-Modified-Since.
type internet struct {
	content  map[string][]byte
	modified time.Time

	mu       sync.Mutex
	requests []string
	since    string // If-Modified-Since of the last one
}

const site = "https://geo.test"

func serve(t *testing.T, content map[string][]byte, modified time.Time) *internet {
	i := &internet{content: content, modified: modified}
	useTransport(t, i)
	return i
}

func useTransport(t *testing.T, transport http.RoundTripper) {
	before := client.Transport
	client.Transport = transport
	t.Cleanup(func() { client.Transport = before })
}

// handlerTransport answers all requests with a handler.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

func (i *internet) RoundTrip(r *http.Request) (*http.Response, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if r.URL.Host == "down.test" {
		return nil, errors.New("connection refused")
	}
	i.requests = append(i.requests, r.Method+" "+r.URL.Path)
	i.since = r.Header.Get("If-Modified-Since")
	w := httptest.NewRecorder()
	if data, ok := i.content[r.URL.Path]; ok {
		http.ServeContent(w, &http.Request{Method: r.Method}, "", i.modified, bytes.NewReader(data))
	} else {
		http.NotFound(w, r)
	}
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

func (i *internet) publish(path string, data []byte) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.content[path], i.modified = data, time.Now()
}

// expect lets time pass in a bubble of synctest, and compares the requests since the last call.
func (i *internet) expect(t *testing.T, after time.Duration, want ...string) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()

	i.mu.Lock()
	defer i.mu.Unlock()
	if !slices.Equal(i.requests, want) {
		t.Errorf("got the requests %q, want %q", i.requests, want)
	}
	i.requests = nil
}

func TestUpdateUnpacksArchives(t *testing.T) {
	built := time.Now().Add(-time.Hour).Truncate(time.Second)
	data := build(t, "GeoLite2-Country", built, object{"country": object{"iso_code": text("DE")}})
	web := serve(t, map[string][]byte{
		"/plain": data, "/gz": gzipped(data), "/tar.gz": gzipped(tarred("GeoLite2/GeoLite2-Country.mmdb", data)),
		"/of-2026-10": data,
	}, built)
	for _, path := range []string{"/plain", "/gz", "/tar.gz", "/of-" + Month} {
		t.Run(path, func(t *testing.T) {
			o := Origin{URL: site + path, File: filepath.Join(t.TempDir(), "geo", "country.mmdb")}
			now := time.Date(2026, 11, 30, 23, 0, 0, 0, time.UTC) // November's file is missing, so October's is used
			d, changed, err := o.Update(t.Context(), now)
			require.NoError(t, err)
			require.True(t, changed, "the first update must install the file")
			require.WithinDuration(t, built, d.Built, 0, "Built")
			require.Equal(t, "GeoLite2-Country", d.Type, "Type")
			require.NotNil(t, d.Credit, "Credit")

			got, err := os.ReadFile(o.File)
			require.NoError(t, err)
			assert.Equal(t, data, got, "installed file")

			info, err := os.Stat(o.File)
			require.NoError(t, err)
			assert.Equal(t, os.FileMode(0o644), info.Mode(), "file mode")
			assert.WithinDuration(t, built, info.ModTime(), 0, "ModTime")

			_, changed, err = o.Update(t.Context(), now)
			require.NoError(t, err, "second update")
			assert.False(t, changed, "the second update fetched the file again")
			assert.Equal(t, built.UTC().Format(http.TimeFormat), web.since, "If-Modified-Since")

			if left, _ := filepath.Glob(o.File + partSuffix + "*"); len(left) != 0 {
				t.Errorf("temporary files left: %v", left)
			}
		})
	}
}

func TestUpdateReplacesFilesFromElsewhere(t *testing.T) {
	made := time.Now().Add(-time.Hour)
	serve(t, map[string][]byte{"/country": build(t, "country", made, dutch), "/city": build(t, "city", made, dutch)}, made)
	file := filepath.Join(t.TempDir(), "country.mmdb")
	expectDownload := func(when, kind string) {
		t.Helper()
		d, changed, err := (Origin{site + "/" + kind, file}).Update(t.Context(), time.Now())
		if assert.NoError(t, err, when) {
			assert.True(t, changed, "%s: the file must be replaced", when)
			assert.Equal(t, kind, d.Type, "%s: Type", when)
		}
	}

	expectDownload("at first", "country")
	expectDownload("with another URL", "city")
	write(t, file, build(t, "old", made.AddDate(-1, 0, 0), dutch))
	expectDownload("after an old file was copied there", "city")
}

func TestUpdateDoesNotWriteThroughALink(t *testing.T) {
	serve(t, map[string][]byte{"/x": build(t, "x", time.Now(), dutch)}, time.Now())
	o := Origin{URL: site + "/x", File: filepath.Join(t.TempDir(), "country.mmdb")}
	other := filepath.Join(t.TempDir(), "other")
	require.NoError(t, os.Symlink(other, o.File+receiptSuffix))

	_, _, err := o.Update(t.Context(), time.Now())
	require.NoError(t, err)
	if _, err := os.Stat(other); err == nil {
		t.Error("the receipt was written to the link's target")
	}
}

func TestUpdateRemovesWhatKilledDownloadsLeft(t *testing.T) {
	serve(t, map[string][]byte{"/x": build(t, "x", time.Now(), dutch)}, time.Now())
	o := Origin{URL: site + "/x", File: filepath.Join(t.TempDir(), "country.mmdb")}
	abandoned, running := o.File+partSuffix+"1", o.File+partSuffix+"2"
	for file, written := range map[string]time.Time{abandoned: time.Now().AddDate(0, 0, -1), running: time.Now()} {
		require.NoError(t, errors.Join(os.WriteFile(file, nil, 0o600), os.Chtimes(file, written, written)))
	}

	_, _, err := o.Update(t.Context(), time.Now())
	require.NoError(t, err)

	left, _ := filepath.Glob(o.File + partSuffix + "*")
	assert.Equal(t, []string{running}, left, "temporary files left")
}

func TestUpdateThroughARedirectToAPrivateBucket(t *testing.T) {
	data := build(t, "x", time.Now(), dutch)
	useTransport(t, handlerTransport(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Host == "geo.test":
			http.Redirect(w, r, "https://bucket.test"+r.URL.Path, http.StatusFound)
		case r.Referer() != "":
			t.Errorf("the bucket learns of %s", r.Referer())
		case r.URL.Path == "/2026-10":
			w.Write(data)
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))

	o := Origin{URL: site + "/" + Month + "?license_key=hidden-word", File: filepath.Join(t.TempDir(), "country.mmdb")}
	_, changed, err := o.Update(t.Context(), time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC))
	require.NoError(t, err)
	assert.True(t, changed, "the file must be installed")
}

// trickle sends a response of one byte a minute, and then stalls.
type trickle struct {
	request *http.Request
	bytes   int
}

func (s *trickle) RoundTrip(r *http.Request) (*http.Response, error) {
	s.request = r
	return &http.Response{StatusCode: http.StatusOK, Request: r, Body: io.NopCloser(s)}, nil
}

func (s *trickle) Read(p []byte) (int, error) {
	if s.bytes == 0 {
		<-s.request.Context().Done()
		return 0, context.Cause(s.request.Context())
	}
	time.Sleep(time.Minute)
	s.bytes--
	return copy(p, "x"), nil
}

func TestUpdateEndsIfTheDownloadStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useTransport(t, &trickle{bytes: 10})
		began := time.Now()
		_, _, err := Origin{URL: site + "/x", File: filepath.Join(t.TempDir(), "country.mmdb")}.Update(t.Context(), began)
		assert.ErrorIs(t, err, errStalled)
		assert.Equal(t, 10*time.Minute+stallTimeout, time.Since(began), "time until the update gave up")
	})
}

func TestUpdaterWaitsLongerAfterEachFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web, path := serve(t, map[string][]byte{}, time.Now()), filepath.Join(t.TempDir(), "country.mmdb")
		go NewUpdater(nil, Open(Options{Country: path}), Origin{URL: site + "/x", File: path}, Origin{}).Serve(t.Context())

		web.expect(t, 0, "GET /x")
		for _, hours := range []time.Duration{1, 2, 4, 8, 16, 24, 24} {
			web.expect(t, hours*time.Hour-time.Second)
			web.expect(t, time.Second, "GET /x")
		}
	})
}

func TestUpdateReplacesDamagedFiles(t *testing.T) {
	made := time.Now().Add(-time.Hour)
	data := build(t, "x", made, dutch)
	serve(t, map[string][]byte{"/x": data}, made)
	o := Origin{URL: site + "/x", File: filepath.Join(t.TempDir(), "country.mmdb")}
	write(t, o.File, data[:len(data)/2])
	_, changed, err := o.Update(t.Context(), time.Now())
	require.NoError(t, err)
	assert.True(t, changed, "the file must be replaced")
}

func TestFailedUpdatesKeepTheFileAndHideSecrets(t *testing.T) {
	good := build(t, "x", time.Now(), dutch)
	flipped := bytes.Clone(good)
	copy(flipped, bytes.Repeat([]byte{0xff}, 24)) // invalidates the first nodes of the tree
	wrongSum := gzipped(tarred("x.mmdb", good))
	wrongSum[len(wrongSum)-8]++
	serve(t, map[string][]byte{
		"/page": []byte("<html>log in first</html>"), "/half": good[:len(good)/2], "/truncated.gz": gzipped(good)[:100],
		"/damaged": flipped, "/none.tar": tarred("README", nil), "/sum.tar.gz": wrongSum,
	}, time.Time{})
	for _, address := range []string{site + "/page", site + "/half", site + "/truncated.gz", site + "/damaged", site + "/none.tar", site + "/sum.tar.gz", site + "/missing", "https://down.test/x", "no address"} {
		t.Run(address, func(t *testing.T) {
			o := Origin{URL: strings.Replace(address, "https://", "https://user:hidden-word@", 1) + "?license_key=hidden-word", File: filepath.Join(t.TempDir(), "country.mmdb")}
			require.NoError(t, os.WriteFile(o.File, good, 0o600))
			_, changed, err := o.Update(t.Context(), time.Now())
			require.Error(t, err)
			assert.False(t, changed, "a failed update reports a change")
			assert.NotContains(t, err.Error(), "hidden-word", "the error must hide the secret")

			got, err := os.ReadFile(o.File)
			require.NoError(t, err)
			assert.Equal(t, good, got, "the file in use has changed")

			if left, _ := filepath.Glob(o.File + ".*"); len(left) != 0 {
				t.Errorf("temporary files left: %v", left)
			}
		})
	}
}

func TestCreditIsDerivedFromTheURL(t *testing.T) {
	data, file := build(t, "country", time.Now(), dutch), filepath.Join(t.TempDir(), "country.mmdb")
	serve(t, map[string][]byte{"/dbip-country.mmdb": data, "/own.mmdb": data}, time.Time{})
	d, _, err := (Origin{site + "/dbip-country.mmdb", file}).Update(t.Context(), time.Now())
	require.NoError(t, err)
	require.NotNil(t, d.Credit, "Credit")
	assert.Equal(t, "https://db-ip.com/", d.Credit.URL, "Credit.URL")

	d, _, err = (Origin{site + "/own.mmdb", file}).Update(t.Context(), time.Now())
	require.NoError(t, err, "from another provider")
	assert.Nil(t, d.Credit, "from another provider: Credit")
}

func TestUpdaterChecksDailyAndHourlyAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web, path := serve(t, map[string][]byte{}, time.Now()), filepath.Join(t.TempDir(), "country.mmdb")
		d := Open(Options{Country: path})
		u := NewUpdater(nil, d, Origin{File: path}, Origin{URL: site + "/x", File: path})
		ctx, stop := context.WithCancel(t.Context())
		go u.Serve(ctx)
		web.expect(t, 0, "GET /x")
		assert.ErrorIs(t, u.State().Err, ErrStatus, "after a failure")
		assert.Empty(t, u.State().File, "after a failure: file being downloaded")

		u.Fetch()
		web.expect(t, 0, "GET /x", "GET /x")
		web.publish("/x", build(t, "x", time.Now(), dutch))
		web.expect(t, time.Hour-time.Second)
		web.expect(t, time.Second, "GET /x")
		assert.Equal(t, "NL", d.Lookup(inside).Country, "after a success: Lookup.Country")
		assert.Zero(t, u.State(), "after a success: State")

		web.expect(t, 24*time.Hour-time.Second)
		web.expect(t, time.Second, "HEAD /x")

		stop()
		synctest.Wait()
		go u.Serve(t.Context()) // a node that restarts repeatedly sends no requests
		web.publish("/x", build(t, "x", time.Now(), object{"country_code": text("DE")}))
		web.expect(t, 10*time.Minute-time.Second)
		if web.expect(t, time.Second, "HEAD /x", "GET /x"); d.Lookup(inside).Country != "DE" {
			t.Errorf("after an update: %+v", d.Lookup(inside))
		}
	})
}

func TestFreeDatabasesAreOnlyFetchedOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const country, asn = "/free/dbip-country-lite-2000-01.mmdb.gz", "/free/dbip-asn-lite-2000-01.mmdb.gz"
		web := serve(t, map[string][]byte{asn: build(t, "x", time.Now(), object{"asn": text("64500")})}, time.Now())
		from := [2]Origin{{File: filepath.Join(t.TempDir(), "country.mmdb")}, {File: filepath.Join(t.TempDir(), "asn.mmdb")}}
		d := Open(Options{Country: from[0].File, ASN: from[1].File})
		u := NewUpdater(nil, d, from[0], from[1])
		go u.Serve(t.Context())
		web.expect(t, 48*time.Hour)
		u.Fetch()
		web.expect(t, 0, "GET "+country, "GET /free/dbip-country-lite-1999-12.mmdb.gz", "GET "+asn)
		web.expect(t, 48*time.Hour)
		got := u.State()
		assert.Empty(t, got.File, "after one of two failed: file being downloaded")
		assert.Contains(t, fmt.Sprint(got.Err), "country.mmdb", "after one of two failed: Err")
		assert.Equal(t, []string{from[0].File}, d.Missing(), "after one of two failed: Missing")

		web.publish(country, build(t, "x", time.Now(), dutch))
		u.Fetch()
		web.expect(t, 0, "GET "+country)
		assert.Equal(t, Result{Country: "NL", ASN: 64500}, d.Lookup(inside), "after the second request: Lookup")
		assert.Zero(t, u.State(), "after the second request: State")
	})
}

func TestFreeDatabasesAreKeptFreshButReplaceNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const country = "/free/dbip-country-lite-2000-01.mmdb.gz"
		web := serve(t, map[string][]byte{country: build(t, "DBIP-Country-Lite", time.Now(), dutch)}, time.Now())
		from := [2]Origin{{File: filepath.Join(t.TempDir(), "country.mmdb")}, {File: filepath.Join(t.TempDir(), "asn.mmdb")}}
		write(t, from[1].File, build(t, "GeoIP2-ISP", time.Now(), object{"asn": text("64500")}))

		d := Open(Options{Country: from[0].File, ASN: from[1].File})
		u := NewUpdater(nil, d, from[0], from[1])
		u.Free = func() bool { return true }
		go u.Serve(t.Context())
		web.expect(t, 0, "GET "+country)

		web.expect(t, time.Hour)
		web.publish(country, build(t, "DBIP-Country-Lite", time.Now(), object{"country_code": text("DE")}))
		web.expect(t, 23*time.Hour, "HEAD "+country, "GET "+country)
		if got, want := d.Lookup(inside), (Result{Country: "DE", ASN: 64500}); got != want {
			t.Errorf("after a day: got %+v, want %+v", got, want)
		}
	})
}

func TestProgressOfDownloads(t *testing.T) {
	data := build(t, "x", time.Now(), dutch)
	var got []int64
	r := progressReader{ReadCloser: io.NopCloser(bytes.NewReader(data)), total: 9, progress: func(received, total int64) { got = append(got, received, total) }}
	r.Read(make([]byte, 2))
	r.Read(make([]byte, 3))
	u, running := NewUpdater(nil, nil, Origin{}, Origin{}), Download{File: "x", Received: 5, Total: 9}
	u.set(running)
	u.Fetch()
	assert.Equal(t, []int64{2, 9, 5, 9}, got, "progress, as pairs of received and total bytes")
	assert.Equal(t, running, u.State(), "state after a request during a download")
	assert.Empty(t, u.asked, "queued requests")
}
