package heartbeat

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/routing/origin"
)

func TestOnlyAConfirmedHeartbeatIsDelivered(t *testing.T) {
	const inactive = `{"ok":false,"msg":"Monitor not found or not active."}`
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{200, "OK", "<nil>"},
		{201, "Created", "<nil>"},
		{200, `{"ok":true}`, "<nil>"},
		{204, "", "<nil>"},
		{200, "OK (not found)", "doesn't know"},
		{404, "Cannot GET /s3cret", "doesn't know"},
		{200, "OK (rate limited)", "too many"},
		{200, inactive, "paused"},
		{404, inactive, "paused"},
		{200, "<!DOCTYPE html>", "web page"},
		{200, `<svg width="90">`, "web page"},
		{200, `{"status":"error"}`, "refused"},
		{405, "", "accepts a GET"},
		{302, "", "redirects"},
		{502, "", "status 502"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "/sign-in")
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}))
		wantResult(t, server, true, c.want)
		server.Close()
	}
}

func TestErrorsOfConnectionsHideTheURL(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	wantResult(t, server, false, "--allow-private-origins")

	server.Close()
	wantResult(t, server, true, "cannot reach")
}

func wantResult(t *testing.T, server *httptest.Server, allowPrivate bool, want string) {
	t.Helper()
	s := New(Options{Transport: origin.New(origin.Options{AllowPrivate: allowPrivate}).Transport()})

	got := fmt.Sprint(s.Send(t.Context(), safeguard.Heartbeat{URL: server.URL + "/s3cret"}))
	assert.Contains(t, got, want, "result of sending")
	assert.NotContains(t, got, "s3cret", "the result must hide the URL")
}

func TestOnlyWebURLsAreAccepted(t *testing.T) {
	for typed, valid := range map[string]bool{
		" https://kuma.test/api/push/x?status=up&msg=OK&ping=\n": true,

		"": false, "monitor.test/x": false, "ftp://monitor.test": false, "https://monitor.test/x > /dev/null": false,
	} {
		if _, err := Check(safeguard.Heartbeat{URL: typed}); (err == nil) != valid {
			t.Errorf("%q: got %v, want valid: %t", typed, err, valid)
		}
	}
}

func TestAURLThatSignalsNoSuccessIsRefused(t *testing.T) {
	const check = "https://monitor.test/0b1e4c52-7d3a-4f60-9a11-5c2e8d7f3b90"
	for ending, valid := range map[string]bool{"": true, "/0": true, "/start": false, "/fail": false} {
		if _, err := Check(safeguard.Heartbeat{URL: check + ending}); (err == nil) != valid {
			t.Errorf("ending %q: got %v, want valid: %t", ending, err, valid)
		}
	}
}

// world is a cluster and its monitor.
type world struct {
	mu       sync.Mutex // guards all fields
	setting  safeguard.Setting[safeguard.Heartbeat]
	alarm    string
	status   int
	requests int
}

func (w *world) RoundTrip(*http.Request) (*http.Response, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.requests++
	return &http.Response{StatusCode: w.status, Body: http.NoBody}, nil
}

func (w *world) load() (*safeguard.Setting[safeguard.Heartbeat], error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	setting := w.setting
	return &setting, nil
}

func (w *world) findAlarm(context.Context) (string, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.alarm, nil
}

func TestHeartbeatsFollowTheSettingAndTheClustersState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{status: http.StatusOK}
		w.setting.Value.URL, w.setting.Paused = "https://monitor.test/a", true
		s := New(Options{Setting: w.load, Alarm: w.findAlarm, Transport: w, Logger: slog.New(slog.DiscardHandler)})
		go s.Run(t.Context(), 1)

		for _, step := range []struct {
			name     string
			change   func()
			wait     time.Duration
			requests int
			problem  string
		}{
			{name: "paused", change: func() {}, wait: time.Hour, requests: 0},
			{name: "resumed", change: func() { w.setting.Paused = false }, wait: time.Second, requests: 1},
			{name: "a healthy hour", change: func() {}, wait: time.Hour, requests: 12},
			{name: "an alarm", change: func() { w.alarm = "Recording stopped" }, wait: time.Hour, requests: 0, problem: "Recording stopped"},
			{name: "fixed", change: func() { w.alarm = "" }, wait: retryPause, requests: 1},
			{
				name:     "another monitor, which fails",
				change:   func() { w.setting.Value.URL, w.status = "https://monitor.test/b", 503 },
				wait:     time.Minute,
				requests: 2,
				problem:  "503",
			},
		} {
			w.mu.Lock()
			w.requests = 0
			step.change()
			w.mu.Unlock()

			time.Sleep(step.wait)
			synctest.Wait()

			problem := s.Status().Problem
			assert.Equal(t, step.requests, w.requests, "%s: requests", step.name)
			if step.problem == "" {
				assert.Empty(t, problem, "%s: problem", step.name)
			} else {
				assert.Contains(t, problem, step.problem, "%s: problem", step.name)
			}
		}

		if !s.Status().LastSuccess.IsZero() {
			t.Error("the first monitor's success is shown for the second")
		}
	})
}

func TestOnlyFailedRequestsCountAsFailing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{status: http.StatusNotFound}
		w.setting.Value.URL = "https://monitor.test/a"
		s := New(Options{Setting: w.load, Alarm: w.findAlarm, Transport: w, Logger: slog.New(slog.DiscardHandler)})
		term, endTerm := context.WithCancel(t.Context())
		defer endTerm()
		go s.Run(term, 1)

		for _, step := range []struct {
			name   string
			change func()
			want   time.Duration // an hour later
		}{
			{"refused", func() {}, time.Hour},
			{"withheld", func() { w.alarm = "Recording stopped" }, time.Hour},
			{"refused again", func() { w.alarm = "" }, 2 * time.Hour},
			{"another monitor", func() { w.setting.Value.URL += "b" }, time.Hour},
			{"accepted", func() { w.status = http.StatusOK }, 0},
			{"down", func() { w.status = http.StatusBadGateway }, time.Hour},
			{"paused", func() { w.setting.Paused = true }, 0},
			{"resumed", func() { w.setting.Paused = false }, time.Hour},
			{"another node leads", endTerm, 0},
		} {
			w.mu.Lock()
			step.change()
			w.mu.Unlock()

			time.Sleep(time.Hour)
			synctest.Wait()

			if got, _ := s.Failing(); (got - step.want).Abs() > interval {
				t.Errorf("%s: got %v, want about %v", step.name, got, step.want)
			}
		}
	})
}
