package figures

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"sync"
	"time"
)

const (
	// maxKeptPages limits the number of pages whose reports keep running after the page was sent. Beyond this limit, late panels
	// start their reports from scratch.
	maxKeptPages = 8

	// maxIdle is how long reports continue while no panel waits for them.
	maxIdle = 3 * time.Second

	// ticketParameter is in the URL of a late panel, and leads to the reports of its page. A ticket works once, so
	// polls and reloads get fresh figures.
	ticketParameter = "ticket"
)

// viewer is the user or the shared link that a page is for.
type viewer struct{ user, link string }

func (st state) viewer() viewer {
	if st.link != nil {
		return viewer{link: st.link.path}
	}
	return viewer{user: st.user.Name}
}

// keptPages tracks the pages that were sent before all their panels were ready. Their reports keep running, so that the browser's
// requests for these late panels can use the results.
type keptPages struct {
	live Live // used only to detect shutdown, which closes its subscriptions

	mu    sync.Mutex // guards pages, and the fields tickets, waiting and idle of each page
	pages map[*keptPage]bool
}

// keptPageKey is the context key under which panels find their [keptPage] during the initial page load.
type keptPageKey struct{}

type keptPage struct {
	answers *answers
	viewer  viewer
	now     time.Time // the current time according to the page's state

	tickets map[string]bool // not yet used
	waiting int             // late panels that are being served
	idle    *time.Timer     // cancels the reports
}

func newKeptPages(live Live) *keptPages {
	return &keptPages{live: live, pages: map[*keptPage]bool{}}
}

// load runs the panels of a page at the same time, within a budget. If some are late, it keeps the reports for them.
func (k *keptPages) load(ctx context.Context, v viewer, now time.Time, budget time.Duration, panels ...func(context.Context)) {
	p := &keptPage{answers: newAnswers(ctx, budget+wait), viewer: v, now: now, tickets: map[string]bool{}}
	runPanels(context.WithValue(ctx, keptPageKey{}, p), p.answers, budget, panels)

	k.mu.Lock()
	defer k.mu.Unlock()
	hasLeft := errors.Is(ctx.Err(), context.Canceled)
	if hasLeft || len(p.tickets) == 0 || len(k.pages) >= maxKeptPages {
		p.answers.cancel()
		return
	}

	k.pages[p] = true
	p.idle = time.AfterFunc(maxIdle, p.answers.cancel)
	go k.removeWhenDone(p)
}

// removeWhenDone removes a page when its reports are canceled or the node stops.
func (k *keptPages) removeWhenDone(p *keptPage) {
	events, unsubscribe := k.live.Subscribe()
	defer unsubscribe()
	for running := true; running; {
		select {
		case _, running = <-events:
		case <-p.answers.ctx.Done():
			running = false
		}
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	p.answers.cancel()
	p.idle.Stop()
	delete(k.pages, p)
}

// withTicket adds a ticket to the URL of a late panel, if its page is loading and has started reports.
func (k *keptPages) withTicket(ctx context.Context, url string) string {
	p, ok := ctx.Value(keptPageKey{}).(*keptPage)
	if !ok || p.answers.isEmpty() {
		return url
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	ticket := rand.Text()
	p.tickets[ticket] = true

	if strings.Contains(url, "?") {
		return url + "&" + ticketParameter + "=" + ticket
	}
	return url + "?" + ticketParameter + "=" + ticket
}

// timeOf returns the time at which a ticket's page was loaded, or now if the ticket is unknown. Queries for an unfinished period
// depend on the current time, so a late panel must use its page's time to find the page's reports.
func (k *keptPages) timeOf(ticket string, now time.Time) time.Time {
	k.mu.Lock()
	defer k.mu.Unlock()
	for p := range k.pages {
		if p.tickets[ticket] {
			return p.now
		}
	}
	return now
}

// join returns a context with the reports of a ticket's page, or ctx if the viewer has no such ticket on this node.
// A ticket grants no rights: the panel gets only answers to the queries that it would otherwise run itself.
// The caller must call leave when the panel is loaded.
func (k *keptPages) join(ctx context.Context, v viewer, ticket string) (joined context.Context, leave func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for p := range k.pages {
		if p.viewer != v || !p.tickets[ticket] {
			continue
		}

		delete(p.tickets, ticket)
		p.waiting++
		p.idle.Stop()
		p.answers.forgetFailures()

		joined = context.WithValue(ctx, answersKey{}, p.answers)
		joined = context.WithValue(joined, listsKey{}, p.answers.ctx.Value(listsKey{}))
		return joined, func() { k.leave(p, ctx.Err() != nil) }
	}
	return ctx, func() {}
}

// leave records that a late panel has stopped waiting. If no other panel is waiting, it cancels the reports: immediately if this
// panel gave up or all tickets are used, and otherwise after maxIdle.
func (k *keptPages) leave(p *keptPage, gaveUp bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p.waiting--

	switch {
	case p.waiting > 0:
	case gaveUp || len(p.tickets) == 0:
		p.answers.cancel()
	default:
		p.idle.Reset(maxIdle)
	}
}
