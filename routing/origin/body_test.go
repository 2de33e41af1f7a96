package origin

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Hosts that send a part of a body and then hang must not use up the memory for reading.
func TestHangingBodiesBlockNoOtherHost(t *testing.T) {
	content := strings.Repeat("x", MaxBody+1)
	c := NewClient(roundTripFunc(func(req *http.Request) (*http.Response, error) {
		size := MaxBody
		if req.URL.Path == "/small" {
			size = smallBody - 1
		}
		if req.URL.Path == "/huge" {
			size++
		}
		return &http.Response{StatusCode: http.StatusOK, Request: req, Body: io.NopCloser(strings.NewReader(content[:size]))}, nil
	}), Policy{PerHost: 16})
	var open []io.Closer
	read := func(at string) error { // leaves the body open
		resp, err := c.Get(t.Context(), at, nil)
		require.NoError(t, err)
		if _, err = ReadBody(resp, MaxBody); err != nil {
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

	assert.Zero(t, c.memory.total, "bytes in use after all bodies were closed")
	assert.Empty(t, c.memory.byHost, "hosts with memory after all bodies were closed")
	assert.True(t, c.slots.IsIdle(), "all slots are free")
}

func TestBodiesAreDecompressedAndNeverCut(t *testing.T) {
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	z.Write([]byte("index"))
	z.Close()
	for _, tt := range []struct{ encoding, body, want string }{
		{"identity", "index", "index"}, {"GZIP", zipped.String(), "index"}, {"gzip", zipped.String()[:zipped.Len()-1], ""}, {"gzip", "index", ""}, {"br", "index", ""},
	} {
		c := NewClient(roundTripFunc(func(*http.Request) (*http.Response, error) {
			return &http.Response{Header: http.Header{"Content-Encoding": {tt.encoding}}, Body: io.NopCloser(strings.NewReader(tt.body))}, nil
		}), Policy{PerHost: 1})
		resp, _ := c.Get(t.Context(), "https://a.example/", nil)
		got, err := ReadBody(resp, MaxBody)
		assert.Equal(t, tt.want, string(got), "%s %q: decoded body", tt.encoding, tt.body)
		assert.Equal(t, tt.want == "", err != nil, "%s %q: whether reading fails: %v", tt.encoding, tt.body, err)
	}
}
