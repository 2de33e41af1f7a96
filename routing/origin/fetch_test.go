package origin

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

func TestHangingHostDelaysOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hanging atomic.Int32
		limited := NewFetcher(roundTripFunc(func(req *http.Request) (*http.Response, error) {
			if req.URL.Host == "slow.example" {
				hanging.Add(1)
				<-req.Context().Done()
				return nil, req.Context().Err()
			}
			return &http.Response{Body: io.NopCloser(strings.NewReader("x"))}, nil
		}), 2)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		get := func(url string) (*http.Response, error) {
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
			require.NoError(t, err)
			return limited.RoundTrip(req)
		}
		for range 5 {
			go func() { _, _ = get("https://slow.example/") }()
		}
		synctest.Wait()
		if hanging.Load() != 2 {
			t.Errorf("%d requests were sent to the hanging host at once, want 2", hanging.Load())
		}
		for range 3 { // more than the limit, one after the other
			resp, err := get("https://fast.example/")
			require.NoError(t, err)
			resp.Body.Close()
		}
		cancel()
		synctest.Wait()
		assert.True(t, limited.slots.IsIdle(), "no host is remembered")
	})
}

// Hosts that send a part of a body and then hang must not use up the memory for reading.
func TestHangingBodiesBlockNoOtherHost(t *testing.T) {
	content := strings.Repeat("x", MaxBody+1)
	f := NewFetcher(roundTripFunc(func(req *http.Request) (*http.Response, error) {
		size := MaxBody
		if req.URL.Path == "/small" {
			size = smallBody - 1
		}
		if req.URL.Path == "/huge" {
			size++
		}
		return &http.Response{StatusCode: http.StatusOK, Request: req, Body: io.NopCloser(strings.NewReader(content[:size]))}, nil
	}), 16)
	var open []io.Closer
	read := func(at string) error { // leaves the body open
		resp, err := f.Do(t.Context(), http.MethodGet, at, Via(nil), http.Header{})
		require.NoError(t, err)
		if _, err = f.Read(resp); err != nil {
			resp.Body.Close()
		}
		open = append(open, resp.Body)
		return err
	}
	for _, step := range []struct {
		at   string
		want error
	}{
		{"https://a.example/huge", ErrTooLarge},
		{"https://a.example/large", nil},
		{"https://a.example/large", ErrBusy}, // the host's share
		{"https://b.example/large", nil},
		{"https://c.example/large", nil},
		{"https://d.example/large", ErrBusy}, // the total
		{"https://d.example/small", nil},
	} {
		if err := read(step.at); !errors.Is(err, step.want) {
			t.Errorf("%s: got error %v, want %v", step.at, err, step.want)
		}
	}
	for _, body := range open {
		body.Close()
	}

	assert.Zero(t, f.reading, "bytes in use after all bodies were closed")
	assert.Empty(t, f.hostReading, "hosts with memory after all bodies were closed")
	assert.True(t, f.slots.IsIdle(), "all slots are free")
}

func TestFetcherFollowsOnlySafeRedirects(t *testing.T) {
	f := NewFetcher(roundTripFunc(func(req *http.Request) (*http.Response, error) {
		resp := &http.Response{StatusCode: http.StatusOK, Request: req, Body: http.NoBody}
		if to := req.URL.Query().Get("to"); to != "" {
			resp.StatusCode, resp.Header = http.StatusFound, http.Header{"Location": {strings.Replace(to, "itself", req.URL.String(), 1)}}
		}
		return resp, nil
	}), 1)
	for at, want := range map[string]error{
		"http://a.example/secret?to=https://b.example/": nil,
		"http://a.example/secret?to=http://a.example/":  nil,
		"https://a.example/secret?to=http://b.example/": ErrBadRedirect,
		"http://a.example/secret?to=ftp://b.example/":   ErrBadRedirect,
		"https://a.example/secret?to=itself":            ErrBadRedirect,
	} {
		resp, err := f.Do(t.Context(), http.MethodGet, at, Via(nil), http.Header{})
		if err == nil {
			resp.Body.Close()
		}

		assert.ErrorIs(t, err, want, at)
		assert.NotContains(t, fmt.Sprint(err), "secret", "%s: the error must omit the URL", at)
	}
}

func TestBodiesAreDecompressedAndNeverCut(t *testing.T) {
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	z.Write([]byte("index"))
	z.Close()
	for _, tt := range []struct{ encoding, body, want string }{
		{"identity", "index", "index"}, {"GZIP", zipped.String(), "index"}, {"gzip", zipped.String()[:zipped.Len()-1], ""}, {"gzip", "index", ""}, {"br", "index", ""},
	} {
		f := NewFetcher(roundTripFunc(func(*http.Request) (*http.Response, error) {
			return &http.Response{Header: http.Header{"Content-Encoding": {tt.encoding}}, Body: io.NopCloser(strings.NewReader(tt.body))}, nil
		}), 1)
		resp, _ := f.Do(t.Context(), http.MethodGet, "https://a.example/", Via(nil), http.Header{})
		got, err := f.Read(resp)
		assert.Equal(t, tt.want, string(got), "%s %q: decoded body", tt.encoding, tt.body)
		assert.Equal(t, tt.want == "", err != nil, "%s %q: whether reading fails: %v", tt.encoding, tt.body, err)
	}
}

func TestValidatorsMakeRequestsConditional(t *testing.T) {
	for etag, want := range map[string]http.Header{
		"a":                       {"Accept-Encoding": {"gzip"}, "If-None-Match": {"a"}, "If-Modified-Since": {"b"}},
		strings.Repeat("a", 1024): {"Accept-Encoding": {"gzip"}},
	} {
		if got := ValidatorsOf(&http.Response{Header: http.Header{"Etag": {etag}, "Last-Modified": {"b"}}}).Header(); !reflect.DeepEqual(got, want) {
			t.Errorf("request headers made from the response's validators: got %v, want %v", got, want)
		}
	}
}

func TestADateFromTheSecondOfTheResponseValidatesNothing(t *testing.T) {
	const modified = "Mon, 04 Jan 2027 10:00:00 GMT"
	for sent, want := range map[string]string{modified: "", "Mon, 04 Jan 2027 10:00:01 GMT": modified} {
		resp := &http.Response{Header: http.Header{"Last-Modified": {modified}, "Date": {sent}}}
		assert.Equal(t, want, ValidatorsOf(resp).Header().Get("If-Modified-Since"), "condition after a response of %s", sent)
	}
}
