package collect

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestReadBody(t *testing.T) {
	tests := map[string]struct {
		body     io.Reader
		encoding string
		want     string
		status   int // of Body.Partial; 0: the body is complete
	}{
		"no body":                 {body: http.NoBody},
		"small body":              {body: strings.NewReader("abc"), want: "abc"},
		"exactly the limit":       {body: strings.NewReader("0123456789"), want: "0123456789"},
		"one byte over the limit": {body: strings.NewReader("0123456789a"), want: "0123456789", status: 413},
		"byte by byte":            {body: iotest.OneByteReader(strings.NewReader("0123456789abc")), want: "0123456789", status: 413},
		"gzip":                    {body: zipped("abc"), encoding: "gzip", want: "abc"},
		"gzip in upper case":      {body: zipped("abc"), encoding: " GZIP ", want: "abc"},
		"x-gzip":                  {body: zipped("abc"), encoding: "x-gzip", want: "abc"},
		"identity":                {body: strings.NewReader("abc"), encoding: "identity", want: "abc"},
		"gzip, larger than the limit when decompressed": {body: zipped(strings.Repeat("a", 1<<20)), encoding: "gzip", want: "aaaaaaaaaa", status: 413},
		"not gzip as declared":                          {body: strings.NewReader("abcdefghijklm"), encoding: "gzip", status: 400},
		"truncated gzip":                                {body: io.LimitReader(zipped("abc"), 20), encoding: "gzip", status: 400, want: "abc"},
		"empty body declared as gzip":                   {body: strings.NewReader(""), encoding: "gzip"},
		"unsupported encoding":                          {body: strings.NewReader("abc"), encoding: "br", status: 415},
		"connection reset":                              {body: io.MultiReader(strings.NewReader("abc"), iotest.ErrReader(errors.New("reset"))), want: "abc", status: 400},
		"connection reset after the limit":              {body: io.MultiReader(strings.NewReader("0123456789a"), iotest.ErrReader(errors.New("reset"))), want: "0123456789", status: 413},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			r := httptest.NewRequest(http.MethodPost, "/", tt.body)
			if tt.encoding != "" {
				r.Header.Set("Content-Encoding", tt.encoding)
			}
			body := ReadBody(r, 10)
			defer body.Release()
			status := 0
			if body.Partial != nil {
				status = body.Partial.Status
			}
			assert.Equal(t, tt.status, status, "status")
			assert.Equal(t, tt.want, string(body.Bytes), "body")
		})
	}
}

func zipped(s string) io.Reader {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte(s))
	_ = z.Close()
	return &b
}

func TestBodyCharsets(t *testing.T) {
	for name, tt := range map[string]struct{ body, media, want string }{
		"UTF-8":                        {`{"a":"Köln"}`, "application/json", `{"a":"Köln"}`},
		"UTF-8 declared as ISO 8859-1": {`{"a":"Köln"}`, "application/json; charset=iso-8859-1", `{"a":"Köln"}`},
		"decomposed characters":        {"{\"a\":\"Ko\u0308ln\"}", "", `{"a":"Köln"}`},
		"UTF-16":                       {"\xff\xfe{\x00}\x00", "", "{}"},
		"UTF-16 without a mark":        {"{\x00\"\x00a\x00\"\x00:\x001\x00}\x00", "", "{\uFFFD\"\uFFFDa\uFFFD\"\uFFFD:\uFFFD1\uFFFD}\uFFFD"},
		"declared UTF-16":              {"{\x00}\x00", "application/json; charset=utf-16", "{}"},
		"declared code page":           {"{\"a\":\"K\xf6ln\"}", "text/plain; charset=windows-1252", `{"a":"Köln"}`},
		"undeclared code page":         {"{\"a\":\"K\xf6ln\"}", "", `{"a":"K�ln"}`},
		"unknown charset":              {"{\"a\":\"K\xf6ln\"}", "text/plain; charset=unheard-of", `{"a":"K�ln"}`},
	} {
		r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(tt.body))
		r.Header.Set("Content-Type", tt.media)
		b := ReadBody(r, 100)
		assert.Equal(t, tt.want, string(b.Bytes), "%s: decoded body", name)
		assert.Nil(t, b.Partial, "%s: fault", name)
	}
}

func TestBodyInUTF16NeedsItsMark(t *testing.T) {
	for _, body := range []string{"{\x00}\x00", "\x00{\x00}"} {
		b := ReadBody(httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)), 100)
		objects, fault := Parse(b.Bytes, b.Partial, ImportLimits(100), time.Now())

		assert.Empty(t, objects, "objects of %q", body)
		if assert.NotNil(t, fault, "fault of %q", body) {
			assert.Contains(t, fault.Reason, "send UTF-8", "reason for %q", body)
		}
	}
}

func TestAllowed(t *testing.T) {
	hash := func(s string) string { sum := sha256.Sum256([]byte(s)); return hex.EncodeToString(sum[:]) }
	two := []string{hash("one"), strings.ToUpper(hash("two"))}
	tests := map[string]struct {
		access  *catalog.EventAccess
		header  string
		allowed bool
		byToken bool
	}{
		"no access rules":                       {allowed: true},
		"open access without a token":           {access: &catalog.EventAccess{}, allowed: true},
		"open access with a valid token":        {access: &catalog.EventAccess{TokenHashes: two}, header: "Bearer one", allowed: true, byToken: true},
		"open access with tokens, no header":    {access: &catalog.EventAccess{TokenHashes: two}, allowed: true},
		"open access with an unknown token":     {access: &catalog.EventAccess{TokenHashes: two}, header: "Bearer no", allowed: true},
		"restricted, no tokens configured":      {access: &catalog.EventAccess{Restricted: true}, header: "Bearer one", allowed: false},
		"restricted, no header":                 {access: &catalog.EventAccess{Restricted: true, TokenHashes: two}, allowed: false},
		"restricted with a wrong token":         {access: &catalog.EventAccess{Restricted: true, TokenHashes: two}, header: "Bearer three", allowed: false},
		"restricted with the first token":       {access: &catalog.EventAccess{Restricted: true, TokenHashes: two}, header: "Bearer one", allowed: true, byToken: true},
		"restricted with the second token":      {access: &catalog.EventAccess{Restricted: true, TokenHashes: two}, header: "bearer   two ", allowed: true, byToken: true},
		"restricted with the hash as the token": {access: &catalog.EventAccess{Restricted: true, TokenHashes: two}, header: "Bearer " + hash("one"), allowed: false},
		"restricted with another scheme":        {access: &catalog.EventAccess{Restricted: true, TokenHashes: two}, header: "Basic one", allowed: false},
		"restricted with an empty token":        {access: &catalog.EventAccess{Restricted: true, TokenHashes: []string{""}}, header: "Bearer ", allowed: false},
		"restricted, malformed hash configured": {access: &catalog.EventAccess{Restricted: true, TokenHashes: []string{"zz", hash("one")}}, header: "Bearer one", allowed: true, byToken: true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			h := http.Header{}
			if tt.header != "" {
				h.Set("Authorization", tt.header)
			}
			allowed, byToken := Allowed(tt.access, h)
			assert.Equal(t, tt.allowed, allowed, "whether the request is allowed")
			assert.Equal(t, tt.byToken, byToken, "whether a token allowed it")
		})
	}
}

func TestRespond(t *testing.T) {
	w := httptest.NewRecorder()
	Respond(w, 400, []*event.Event{{ID: [16]byte{1, 2, 3, 15: 255}}}, &Fault{Status: 400, Reason: "expected a value", At: 0, Object: 1})
	want := `{"stored":1,"ids":["01020300-0000-0000-0000-0000000000ff"],"error":"expected a value","at":0,"object":1}` + "\n"
	assert.Equal(t, want, w.Body.String(), "response with an event and a fault")
	assert.Equal(t, 400, w.Code, "status")
	assert.Equal(t, "application/json", w.Header().Get("Content-Type"), "Content-Type")

	w = httptest.NewRecorder()
	Respond(w, 400, nil, &Fault{Reason: "no value \a"}) // JSON has fewer escape sequences than Go
	assert.Equal(t, `{"stored":0,"ids":[],"error":"no value \u0007","at":0,"object":0}`+"\n", w.Body.String(), "response with a control character")

	w = httptest.NewRecorder()
	Respond(w, 200, nil, nil)
	assert.Equal(t, `{"stored":0,"ids":[]}`+"\n", w.Body.String(), "response without events")
}
