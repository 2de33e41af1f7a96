package pagetest

import (
	"bufio"
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/ui"
)

// listen opens a stream of events and returns its lines.
func (s *site) listen(path string) *bufio.Scanner {
	s.t.Helper()
	answer := s.get(path)
	if answer.StatusCode != http.StatusOK || answer.Header.Get("Content-Type") != "text/event-stream" {
		s.t.Fatalf("%s: %s %s", path, answer.Status, answer.Header.Get("Content-Type"))
	}
	lines := bufio.NewScanner(answer.Body)
	// The first comment is sent after the subscription.
	if !lines.Scan() || !strings.HasPrefix(lines.Text(), ":") {
		s.t.Fatalf("the stream begins with %q", lines.Text())
	}
	return lines
}

// next returns the next event.
func next(t *testing.T, lines *bufio.Scanner) (name, data string) {
	t.Helper()
	for lines.Scan() {
		line := lines.Text()
		switch {
		case strings.HasPrefix(line, "event: "):
			name = line[len("event: "):]
		case strings.HasPrefix(line, "data: "):
			data += line[len("data: "):]
		case line == "" && name != "":
			return name, data
		}
	}
	return "", ""
}

func TestLiveEventsAreTableRows(t *testing.T) {
	live := &fake.Live{}
	s := open(t, func(o *fake.World) { o.Figures.Live = live }).as(fake.Operator)
	lines := s.listen("/live")
	event := fake.SampleEvent(0)
	event.Path = "/<script>\r\ndata: x\n\n"
	live.Send(event)
	name, row := next(t, lines)
	if name != "latest" || !strings.HasPrefix(row, `<tr id="event-0199-0000"`) || strings.Count(row, "<tr") != 1 || strings.Contains(row, "<script") {
		t.Errorf("%s: %s", name, row)
	}
	if !strings.Contains(row, `href="/packages/acme/docker/server"`) {
		t.Errorf("no link to the package: %s", row)
	}
	event.Status = 0 // an imported event, without a response of this gateway
	live.Send(event)
	if _, row := next(t, lines); !strings.HasSuffix(row, `<td class="n"><span class="quiet">–</span></td></tr>`) {
		t.Errorf("status of an imported event: %s", row)
	}
	live.Close()
	if name, _ := next(t, lines); name != "" {
		t.Errorf("event %s after closing", name)
	}
}

func TestStreamRepeatsEventsThatTotalsMayLack(t *testing.T) {
	s := open(t, func(o *fake.World) {
		o.Reports.OnLatest = func(context.Context, report.Query, int) ([]report.Latest, error) {
			late, counted := fake.SampleEvent(0), fake.SampleEvent(0)
			late.ID, late.Time = "late", fake.Now.Add(-10*time.Second)
			counted.ID, counted.Time = "counted", fake.Now.Add(-time.Minute)
			return []report.Latest{late, counted}, nil
		}
	}).as(fake.Operator)
	stream := attr(s.page("/?view=chart", http.StatusOK).within("#latest").within("tbody").root, "data-live")
	if !strings.Contains(stream, "seen=counted") {
		t.Errorf("the stream is %s", stream)
	}
}

func TestLatestEventsShowDayAndPixel(t *testing.T) {
	d := open(t, func(o *fake.World) {
		o.Reports.OnLatest = func(context.Context, report.Query, int) ([]report.Latest, error) {
			today := report.Latest{ID: "a", Type: "pixel-fetch", Owner: "acme", Pixel: "readme", Time: fake.Now.Truncate(24 * time.Hour)}
			earlier := today
			earlier.ID, earlier.Time = "b", today.Time.Add(-time.Second)
			return []report.Latest{today, earlier}, nil
		}
	}).as(fake.Operator).page("/?view=chart", http.StatusOK).within("#latest").within("tbody")
	if got, want := d.texts("time"), []string{"00:00:00", "23 Nov 23:59:59"}; !slices.Equal(got, want) {
		t.Errorf("times %q, want %q", got, want)
	}
	if got := d.within(".cut"); textOf(got.root) != "acme/readme" || attr(got.root, "title") != "acme/readme" {
		t.Errorf("package or pixel of the view: %q", textOf(got.root))
	}
}

// Events can arrive before the page opens its stream, or while the connection is lost.
func TestStreamBeginsWithMissedEvents(t *testing.T) {
	s := open(t, func(o *fake.World) {
		o.Reports.OnLatest = func(context.Context, report.Query, int) ([]report.Latest, error) {
			events := []report.Latest{fake.SampleEvent(0), fake.SampleEvent(1), fake.SampleEvent(2)}
			for i := range events {
				events[i].ID = string(rune('c' - i)) // newest first
			}
			return events, nil
		}
	}).as(fake.Operator)
	for _, c := range []struct{ path, lastEventID, want string }{
		{"/live?seen=a", "", "bc"},
		{"/live?seen=none", "", "abc"},
		{"/live?seen=a", "b", "c"}, // after a reconnect
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.server.URL+c.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Last-Event-ID", c.lastEventID)
		answer, err := s.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(answer.Body)
		for _, id := range c.want {
			if _, row := next(t, lines); !strings.HasPrefix(row, `<tr id="event-`+string(id)+`"`) {
				t.Errorf("%s after %q: got %s, want event %c", c.path, c.lastEventID, row, id)
			}
		}
		answer.Body.Close()
	}
}

func TestStreamIsFiltered(t *testing.T) {
	for _, c := range []struct {
		name, path, token string
		want              string // id of the first event
	}{
		{"operator", "/live", fake.Operator, "0"},
		{"member", "/live", fake.Member, "1"},
		{"operator, one owner", "/live?owner=acme", fake.Operator, "1"},
		{"one package", "/live?in=p-server", fake.Operator, "2"},
		{"filter", "/live?country=US", fake.Operator, "3"},
		{"with bots", "/live?bots=1", fake.Operator, "bot"},
	} {
		t.Run(c.name, func(t *testing.T) {
			live := &fake.Live{}
			s := open(t, func(o *fake.World) { o.Figures.Live = live }).as(c.token)
			lines := s.listen(c.path)
			bot := fake.SampleEvent(0)
			bot.ID, bot.Bot = "bot", true
			live.Send(bot)
			for i, kind := range []int{8, 4, 0, 2} { // of orbit; of acme in Singapore; of the package server; in the US
				event := fake.SampleEvent(kind)
				event.ID = string(rune('0' + i))
				live.Send(event)
			}
			if _, row := next(t, lines); !strings.HasPrefix(row, `<tr id="event-`+c.want+`"`) {
				t.Errorf("first event: %s", row)
			}
		})
	}
}

// stream is an [http.ResponseWriter] that can be read while the handler runs.
type stream struct {
	header http.Header
	mu     sync.Mutex // guards text
	text   strings.Builder
}

func (s *stream) Header() http.Header { return s.header }
func (s *stream) WriteHeader(int)     {}
func (s *stream) Flush()              {}
func (s *stream) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *stream) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

func TestStreamEndsAfterSignOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := fake.Sample()
		secret := opts.SignIn(fake.Operator)
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/live", nil)
		r.AddCookie(&http.Cookie{Name: "tallygate", Value: secret})
		out := &stream{header: http.Header{}}
		ended := make(chan bool)
		go func() {
			ui.New(opts.Options).ServeHTTP(out, r)
			close(ended)
		}()
		time.Sleep(31 * time.Second)
		synctest.Wait()
		if got := strings.Count(out.String(), "still here"); got != 2 {
			t.Errorf("%d heartbeats in half a minute: %q", got, out)
		}
		if n := opts.Live.Subscribers(); n != 1 {
			t.Errorf("%d subscribers, want 1", n)
		}
		if err := opts.Access.SignOut(t.Context(), secret); err != nil {
			t.Fatal(err)
		}
		<-ended
		if !strings.Contains(out.String(), "event: end") {
			t.Errorf("missing event at the end: %q", out)
		}
		if n := opts.Live.Subscribers(); n != 0 {
			t.Errorf("%d subscribers left, want 0", n)
		}
	})
}

func TestStreamEndsWhenAccessIsRevoked(t *testing.T) {
	for _, path := range []string{"/live?owner=orbit", "/live?in=p-worker"} {
		synctest.Test(t, func(t *testing.T) {
			opts := fake.Sample()
			inOrbit(opts)
			secret := opts.SignIn(fake.Member)
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			r := httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil)
			r.AddCookie(&http.Cookie{Name: "tallygate", Value: secret})
			out := &stream{header: http.Header{}}
			ended := make(chan bool)
			go func() {
				ui.New(opts.Options).ServeHTTP(out, r)
				close(ended)
			}()
			time.Sleep(16 * time.Second)
			synctest.Wait()
			if !strings.Contains(out.String(), "still here") || strings.Contains(out.String(), "event: end") {
				t.Fatalf("%s: stream of a member: %q", path, out)
			}
			opts.Store.Must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindMembership, ID: "m-orbit"}})
			time.Sleep(2 * time.Second)
			synctest.Wait()
			if !strings.Contains(out.String(), "event: end") {
				t.Errorf("%s continues after the membership was deleted: %q", path, out)
				leave()
			}
			<-ended
		})
	}
}

func TestStreamEndsWhenTheClientDisconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := fake.Sample()
		secret := opts.SignIn(fake.Operator)
		ctx, leave := context.WithCancel(t.Context())
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/live", nil)
		r.AddCookie(&http.Cookie{Name: "tallygate", Value: secret})
		ended := make(chan bool)
		go func() {
			ui.New(opts.Options).ServeHTTP(&stream{header: http.Header{}}, r)
			close(ended)
		}()
		synctest.Wait()
		leave()
		<-ended
		if n := opts.Live.Subscribers(); n != 0 {
			t.Errorf("%d subscribers left, want 0", n)
		}
	})
}

func TestSlowPanelsTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := fake.Sample()
		opts.Logger = quiet
		slow(opts)
		secret := opts.SignIn(fake.Operator)
		handler := ui.New(opts.Options)
		for _, path := range []string{"/panel/cards", "/panel/series", "/panel/top/client", "/panel/latest"} {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)
			r.AddCookie(&http.Cookie{Name: "tallygate", Value: secret})
			w := httptest.NewRecorder()
			start := time.Now()
			handler.ServeHTTP(w, r)
			if took := time.Since(start); took.Round(time.Second) != 30*time.Second {
				t.Errorf("%s took %s", path, took)
			}
			d := parsed(t, w.Result())
			if section := d.all("section")[0]; strings.Contains(attr(section, "hx-trigger"), "load") || !d.says("Try again") {
				t.Errorf("%s is loaded again automatically: %s", path, textOf(section))
			}
		}
	})
}
