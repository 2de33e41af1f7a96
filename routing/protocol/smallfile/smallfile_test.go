package smallfile

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/origin"
)

// transport responds with a function, and opens no connections.
type transport func(http.ResponseWriter, *http.Request)

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	t(w, r)

	resp := w.Result()
	resp.Request = r
	return resp, nil
}

func filesOf(t transport) *Files { return New(t, slog.New(slog.DiscardHandler)) }

func numbered(owner string, i int) Request {
	return Request{Owner: owner, URL: fmt.Sprintf("https://%s.test/%d", owner, i), Chosen: true}
}

func TestClientsCannotUseUpTheFetchesOfOtherFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := filesOf(func(http.ResponseWriter, *http.Request) {})
		get := func(q Request) error {
			_, err := files.Get(t.Context(), q)
			return err
		}
		require.NoError(t, get(numbered("acme", -1)))

		time.Sleep(TTL)
		const served = chosenAtOnce + chosenPerSecond*int(shortWait/time.Second)
		var refused atomic.Int32
		var clients sync.WaitGroup
		for i := range 2 * served {
			clients.Go(func() {
				if errors.Is(get(numbered("acme", i)), ErrBusy) {
					refused.Add(1)
				}
			})
		}
		defer clients.Wait()

		synctest.Wait()
		if got := int(refused.Load()); got != served {
			t.Errorf("%d requests were refused, want %d", got, served)
		}

		for _, q := range []Request{numbered("acme", -1), {Owner: "acme", URL: "https://acme.test/install.sh"}, numbered("bolt", 0)} {
			if err := get(q); err != nil {
				t.Errorf("%s: %v", q.URL, err)
			}
		}
	})
}

func TestAnOriginThatHangsOnlyDelaysTheChosenFilesOfItsOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hanging atomic.Int32
		files := filesOf(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Host == "acme.test" {
				hanging.Add(1)
				<-r.Context().Done()
			}
		})

		var clients sync.WaitGroup
		for i := range 3 * maxShareFetches {
			clients.Go(func() { _, _ = files.Get(t.Context(), numbered("acme", i)) })
		}
		synctest.Wait()

		for _, q := range []Request{numbered("bolt", 0), {Owner: "acme", URL: "https://other.test/install.sh"}} {
			_, err := files.Get(t.Context(), q)
			require.NoError(t, err, q.URL)
			assert.EqualValues(t, maxShareAtHost, hanging.Load(), "%s: fetches that hang", q.URL)
		}
		clients.Wait()
		time.Sleep(fetchTimeout)
	})
}

func TestMemoryIsLimitedForEachOwnerAndTheNode(t *testing.T) {
	body := make([]byte, MaxSize)
	files := filesOf(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) })

	for owner := range 2 + maxBytes/maxShareBytes {
		for i := range 1 + maxShareBytes/MaxSize {
			file, err := files.Get(t.Context(), numbered(fmt.Sprint("o", owner), i))
			require.NoError(t, err, "file %d of owner %d", i, owner)
			require.Equal(t, MaxSize, len(file.Body), "size of file %d of owner %d", i, owner)
		}
	}

	var total int64
	for _, o := range files.shares.Values() {
		size, _ := o.cache.Size()
		total += size
		if size > maxShareBytes {
			t.Errorf("an owner has %d bytes", size)
		}
	}
	if total > maxBytes {
		t.Errorf("all have %d bytes", total)
	}
}

func TestALoopOfRedirectsIsAFailure(t *testing.T) {
	files := filesOf(func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.String(), http.StatusFound) })
	file, err := files.Get(t.Context(), numbered("acme", 0))
	assert.Nil(t, file, "file")
	assert.ErrorIs(t, err, origin.ErrBadRedirect)
}

func TestOnlyTheEncodingOfAPlainFileIsRemoved(t *testing.T) {
	compress := func(text string) []byte {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		_, _ = io.WriteString(w, text)
		_ = w.Close()
		return b.Bytes()
	}
	small, large := compress("text"), compress(strings.Repeat("x", MaxSize+1))
	files := filesOf(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write(map[bool][]byte{false: small, true: large}[r.URL.Path == "/large"])
	})

	for name, want := range map[string][]byte{"Packages": []byte("text"), "Packages.gz": small, "large": nil} {
		file, err := files.Get(t.Context(), Request{URL: "https://o.test/" + name})
		require.NoError(t, err, name)
		assert.Equal(t, string(want), string(file.Body), "%s: body", name)
		assert.Equal(t, want == nil, file.TooLarge, "%s: TooLarge", name)
	}
}

func TestSlowClientsHoldLimitedMemory(t *testing.T) {
	files, body := filesOf(http.NotFound), make([]byte, MaxSize)
	holds := func(file *File) bool {
		_, ok := files.Hold(numbered("acme", 0), file)
		return ok
	}

	first := &File{Body: body}
	release, _ := files.Hold(numbered("acme", 0), first)
	var last *File
	for range maxShareBytes/MaxSize - 1 {
		last = &File{Body: body}
		holds(last)
	}

	assert.False(t, holds(&File{Body: body}), "at the limit, another large file must be refused")
	assert.True(t, holds(last), "at the limit, a file that is already held must be accepted")
	assert.True(t, holds(&File{Body: body[:unheldSize]}), "at the limit, a small file must be accepted")

	if _, ok := files.Hold(Request{Owner: "acme"}, &File{Body: body}); !ok {
		t.Error("files that clients choose keep a fixed one from being sent")
	}

	release()
	if !holds(&File{Body: body}) {
		t.Error("a file is refused after another one was sent")
	}
}

func TestAnOlderFileReplacesANewerOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		modified, content := time.Now(), "broken"
		files := filesOf(func(w http.ResponseWriter, r *http.Request) {
			http.ServeContent(w, r, "", modified, strings.NewReader(content))
		})
		_, _ = files.Get(t.Context(), numbered("acme", 0))

		modified, content = modified.Add(-time.Hour), "good"
		time.Sleep(TTL)
		file, err := files.Get(t.Context(), numbered("acme", 0))
		require.NoError(t, err)
		assert.Equal(t, content, string(file.Body), "body")
	})
}

func TestAFileAndItsSignatureChangeTogether(t *testing.T) {
	for route, chosen := range map[string]bool{"a fixed path": false, "a wildcard": true} {
		synctest.Test(t, func(t *testing.T) {
			content := "old"
			files := filesOf(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, content) })
			get := func(name string, chosen bool) string {
				file, _ := files.Get(t.Context(), Request{URL: "https://o.test/" + name, Chosen: chosen})
				return string(file.Body)
			}

			get("install.sh", false)
			time.Sleep(TTL / 2)
			content = "new"
			if signature, script := get("install.sh.sig", chosen), get("install.sh", false); signature != script {
				t.Errorf("got the %s signature through %s, and the %s script", signature, route, script)
			}
		})
	}
}

func TestAScriptIsTextWhateverItsOriginSays(t *testing.T) {
	const script = "# \xa9 Acme\r\n"
	files := filesOf(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "aws-chunked")
		fmt.Fprint(w, script)
	})

	file, err := files.Get(t.Context(), Request{URL: "https://o.test/install.ps1"})
	require.NoError(t, err)
	assert.Equal(t, script, string(file.Body), "body")
	assert.Equal(t, "text/plain", file.ContentType, "ContentType")
}

func TestAnOriginGetsNoRequestBeforeItsRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		files := filesOf(func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			w.Header().Set("Retry-After", "90")
			w.WriteHeader(http.StatusTooManyRequests)
		})

		for minute, want := range []int32{1, 1, 2} {
			_, err := files.Get(t.Context(), numbered("acme", 0))
			assert.Error(t, err, "minute %d", minute)
			assert.Equal(t, want, requests.Load(), "minute %d: requests to the origin so far", minute)

			time.Sleep(time.Minute)
		}

		if _, err := files.Get(t.Context(), numbered("orbit", 1)); requests.Load() != 3 {
			t.Errorf("the pause has stopped another owner: %v", err)
		}
	})
}

func TestAHostThatHangsLeavesSlotsForOthersAndIsTheOnlyOneBlamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := filesOf(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Host != "healthy.test" {
				<-r.Context().Done()
			}
		})
		get := func(host string, i int) error {
			_, err := files.Get(t.Context(), Request{Owner: "acme", URL: fmt.Sprintf("https://%s/%d", host, i), Chosen: true})
			return err
		}
		var clients sync.WaitGroup
		flood := func(host string) {
			for i := range 20 {
				clients.Go(func() { assert.ErrorIs(t, get(host, i), origin.ErrSlow, host) })
			}
			synctest.Wait()
		}

		flood("hangs.test")
		require.NoError(t, get("healthy.test", 1))

		flood("hangs-too.test")
		require.NoError(t, get("healthy.test", 2))

		flood("third.test")
		require.ErrorIs(t, get("healthy.test", 3), ErrBusy)

		clients.Wait()
		time.Sleep(fetchTimeout) // the fetches outlast their clients
	})
}
