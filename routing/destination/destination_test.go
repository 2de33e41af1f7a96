package destination_test

import (
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/destination"
	"github.com/tallygate/tallygate/routing/routingtest"
)

// host answers with the status that a path begins with, and with its query as headers. It counts its requests.
type host struct{ heads, gets atomic.Int64 }

func (h *host) serve(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodHead {
		h.heads.Add(1)
	} else {
		h.gets.Add(1)
	}

	w.Header().Set("Content-Type", "application/gzip")
	for name, values := range r.URL.Query() {
		w.Header()[name] = values
	}

	status, err := strconv.Atoi(strings.Split(r.URL.Path, "/")[1])
	switch {
	case err != nil:
		<-r.Context().Done()
		status = http.StatusGatewayTimeout
	case r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/only-for-head"):
		status = http.StatusPartialContent
	}
	w.WriteHeader(status)
}

const site = "https://files.test"

func ask(verdicts *destination.Verdicts, q destination.Question) <-chan destination.Verdict {
	answer := make(chan destination.Verdict, 1)
	verdicts.Ask(q, func(v destination.Verdict) { answer <- v })
	return answer
}

func verdictOn(verdicts *destination.Verdicts, path string) destination.Verdict {
	return <-ask(verdicts, destination.Question{URL: site + path})
}

func TestVerdictsOnAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h host
		verdicts := destination.New(routingtest.Transport(h.serve))

		for path, want := range map[string]destination.Verdict{
			"/404": destination.Missing, "/410": destination.Missing, "/302?Location=/404": destination.Missing,

			"/200": destination.File, "/302?Location=/200": destination.File, "/404/only-for-head": destination.File,
			"/200?Content-Type=text/html&Content-Disposition=Attachment": destination.File,

			"/200?Content-Type=Text/HTML": destination.Page, "/200?Content-Type=application/xhtml%2Bxml": destination.Page,
			"/200?Content-Type=": destination.Page,

			"/405": destination.OnlyGet, "/302?Location=/403%3FSignature=1": destination.OnlyGet,

			"/403?Signature=1": destination.Unknown, "/302?Location=/403%3FContent-Type=text/html": destination.Unknown,
			"/403": destination.Unknown, "/500": destination.Unknown, "/hangs": destination.Unknown,
			"/404?Cf-Mitigated=challenge": destination.Unknown,
		} {
			began, gets := time.Now(), h.gets.Load()
			assert.Equal(t, want, verdictOn(verdicts, path), path)
			assert.LessOrEqual(t, time.Since(began), destination.Wait, path)

			isConfirmed := want == destination.Missing || path == "/404/only-for-head"
			assert.Equal(t, isConfirmed, h.gets.Load() > gets, "%s gets a GET", path)
		}
	})
}

// uploading returns verdicts of a host that has no file until upload is called, and all files afterwards.
func uploading() (_ *destination.Verdicts, upload func()) {
	var isUploaded atomic.Bool
	return destination.New(routingtest.Transport(func(w http.ResponseWriter, r *http.Request) {
		if !isUploaded.Load() {
			http.NotFound(w, r)
		}
	})), func() { isUploaded.Store(true) }
}

func TestAFileCountsAsSoonAsItIsUploaded(t *testing.T) {
	verdicts, upload := uploading()

	assert.Equal(t, destination.Missing, verdictOn(verdicts, "/rocket.tgz"))
	upload()
	assert.True(t, verdictOn(verdicts, "/rocket.tgz").Exists())
}

func TestAnOldAnswerDiscardsNoDownloadsWhileTheLimitIsUsedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		verdicts, upload := uploading()
		for i := range 100 {
			verdictOn(verdicts, "/"+strconv.Itoa(i))
		}

		upload()
		time.Sleep(2 * time.Second)
		for i := range 100 {
			assert.NotEqual(t, destination.Missing, verdictOn(verdicts, "/"+strconv.Itoa(i)), i)
		}
	})
}

func TestAPopularMissingFileLeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		verdicts := destination.New(routingtest.Transport(new(host).serve))
		for range 1000 {
			require.Equal(t, destination.Missing, verdictOn(verdicts, "/404/popular"))
			require.Equal(t, destination.File, verdictOn(verdicts, "/200/new"))
			require.Equal(t, destination.Unknown, verdictOn(verdicts, "/403/private"))
		}
		assert.Equal(t, destination.Missing, verdictOn(verdicts, "/404/typo"))
	})
}

func heapBytes() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

func TestManyURLsCauseFewRequestsAndTakeLittleMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const urls, seconds = 100_000, 4
		var h host
		verdicts := destination.New(routingtest.Transport(h.serve))
		before := heapBytes()

		var answered atomic.Int64
		for i := range urls {
			q := destination.Question{URL: site + "/404/" + strconv.Itoa(i), Client: destination.Client{1, byte(i), byte(i >> 8)}, IsUnlisted: unlisted}
			verdicts.Ask(q, func(destination.Verdict) { answered.Add(1) })
			if i%(urls/seconds) == 0 {
				time.Sleep(time.Second)
			}
		}
		assert.Less(t, heapBytes()-before, int64(128<<20), "bytes while requests wait")

		time.Sleep(destination.Wait)
		synctest.Wait()
		assert.EqualValues(t, urls, answered.Load())
		assert.LessOrEqual(t, h.heads.Load(), int64(60+seconds))
		assert.LessOrEqual(t, h.gets.Load(), h.heads.Load())
	})
}

func unlisted() bool { return true }

func TestOnlyAScannersUnlistedFilesAreMissingUnasked(t *testing.T) {
	scanner, other := destination.Client{1}, destination.Client{2}
	scan := func(verdicts *destination.Verdicts, client destination.Client, isUnlisted func() bool) (missing int) {
		var answers []<-chan destination.Verdict
		for i := range 600 {
			answers = append(answers, ask(verdicts, destination.Question{URL: site + "/404/" + strconv.Itoa(i), Client: client, IsUnlisted: isUnlisted}))
		}
		for _, answer := range answers {
			if <-answer == destination.Missing {
				missing++
			}
		}
		return missing
	}
	simulate := func(name string, test func(*testing.T, *destination.Verdicts)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, destination.New(routingtest.Transport(new(host).serve))) })
		})
	}

	simulate("a scanner", func(t *testing.T, verdicts *destination.Verdicts) {
		assert.Equal(t, 600, scan(verdicts, scanner, unlisted))

		q := destination.Question{URL: site + "/403/new", Client: other, IsUnlisted: unlisted}
		assert.Equal(t, destination.Unknown, <-ask(verdicts, q), "for another client")
		q.Client = scanner
		assert.Equal(t, destination.Missing, <-ask(verdicts, q), "for the scanner")
		time.Sleep(time.Minute)
		assert.Equal(t, destination.Unknown, <-ask(verdicts, q), "after a minute")
	})
	simulate("it has also got a file", func(t *testing.T, verdicts *destination.Verdicts) {
		verdicts.NoteFound(scanner)
		assert.Equal(t, 60, scan(verdicts, scanner, unlisted))
	})
	simulate("the list is stale", func(t *testing.T, verdicts *destination.Verdicts) {
		assert.LessOrEqual(t, scan(verdicts, scanner, func() bool { return false }), 60)
	})
	simulate("there is no list", func(t *testing.T, verdicts *destination.Verdicts) {
		assert.LessOrEqual(t, scan(verdicts, scanner, nil), 60)
	})
	simulate("its address is unknown", func(t *testing.T, verdicts *destination.Verdicts) {
		assert.Equal(t, 60, scan(verdicts, destination.Client{}, unlisted))
	})
}

func TestCloseWaitsForAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		verdicts := destination.New(routingtest.Transport(new(host).serve))
		var answers atomic.Int64
		for i := range 100 {
			verdicts.Ask(destination.Question{URL: site + "/hangs/" + strconv.Itoa(i), IsUnlisted: unlisted}, func(destination.Verdict) { answers.Add(1) })
		}

		assert.Equal(t, 100, verdicts.Waiting())
		require.NoError(t, verdicts.Close(t.Context()))
		assert.Zero(t, verdicts.Waiting())
		assert.EqualValues(t, 100, answers.Load())
		assert.Equal(t, destination.Unknown, verdictOn(verdicts, "/404"), "after Close")
	})
}
