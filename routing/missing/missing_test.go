package missing_test

import (
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/missing"
	"github.com/tallygate/tallygate/routing/routingtest"
)

// host answers with the status that a path begins with, and counts the files that it is asked about.
type host struct{ asked atomic.Int64 }

func (h *host) serve(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodHead {
		h.asked.Add(1)
	}

	status, err := strconv.Atoi(strings.Split(r.URL.Path, "/")[1])
	if err != nil {
		<-r.Context().Done()
		status = http.StatusGatewayTimeout
	}
	w.WriteHeader(status)
}

func isMissing(files *missing.Files, path string) bool {
	answer := make(chan bool, 1)
	files.Check("https://git.test"+path, func(isMissing bool) { answer <- isMissing })
	return <-answer
}

func TestOnlyNotFoundAndGoneMeanMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := missing.New(routingtest.Transport(new(host).serve))
		for path, want := range map[string]bool{"/404": true, "/410": true, "/200": false, "/403": false, "/500": false, "/hangs": false} {
			began := time.Now()
			assert.Equal(t, want, isMissing(files, path), path)
			assert.LessOrEqual(t, time.Since(began), missing.Wait, path)
		}
	})
}

func TestAFileCountsAsSoonAsItIsUploaded(t *testing.T) {
	var isUploaded atomic.Bool
	files := missing.New(routingtest.Transport(func(w http.ResponseWriter, r *http.Request) {
		if !isUploaded.Load() {
			http.NotFound(w, r)
		}
	}))

	assert.True(t, isMissing(files, "/rocket.tgz"))
	isUploaded.Store(true)
	assert.False(t, isMissing(files, "/rocket.tgz"))
}

func TestAnOldAnswerDiscardsNoDownloadsWhileTheLimitIsUsedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isUploaded atomic.Bool
		files := missing.New(routingtest.Transport(func(w http.ResponseWriter, r *http.Request) {
			if !isUploaded.Load() {
				http.NotFound(w, r)
			}
		}))
		for i := range 100 {
			isMissing(files, "/"+strconv.Itoa(i))
		}

		isUploaded.Store(true)
		time.Sleep(2 * time.Second)
		for i := range 100 {
			assert.False(t, isMissing(files, "/"+strconv.Itoa(i)), i)
		}
	})
}

func TestRequestsToAHostAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h host
		files := missing.New(routingtest.Transport(h.serve))

		for range 1000 {
			require.True(t, isMissing(files, "/404/popular"))
			require.False(t, isMissing(files, "/200/new"))
		}
		assert.True(t, isMissing(files, "/404/typo"), "a popular missing file leaves room for others")

		for i := range 1000 {
			isMissing(files, "/404/"+strconv.Itoa(i))
		}
		assert.False(t, isMissing(files, "/404/unasked"))
		assert.EqualValues(t, 60, h.asked.Load())
	})
}

func TestCloseWaitsForAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := missing.New(routingtest.Transport(new(host).serve))
		var answers atomic.Int64
		for range 3 {
			files.Check("https://git.test/hangs", func(bool) { answers.Add(1) })
		}

		require.NoError(t, files.Close(t.Context()))
		assert.EqualValues(t, 3, answers.Load())
		assert.False(t, isMissing(files, "/404"), "after Close")
	})
}
