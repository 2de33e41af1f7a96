package figures

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
)

const reportTime = 10 * time.Second

var pageViewer = viewer{user: "ada"}

// slowNode has one slow report, whose answer is the number of its run.
type slowNode struct {
	*testing.T
	kept          *keptPages
	events        chan report.Latest
	runs, running atomic.Int32
}

func onSlowNode(t *testing.T, name string, test func(*slowNode)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			n := &slowNode{T: t, events: make(chan report.Latest)}
			n.kept = newKeptPages(n)
			test(n)
			time.Sleep(maxIdle)
			n.wantKept(0)
		})
	})
}

func (n *slowNode) Subscribe() (<-chan report.Latest, func()) { return n.events, func() {} }

func (n *slowNode) read(ctx context.Context) (int32, error) {
	run := n.runs.Add(1)
	n.running.Add(1)
	defer n.running.Add(-1)
	select {
	case <-time.After(reportTime):
		return run, nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// page returns the tickets of two late panels.
func (n *slowNode) page(ctx context.Context, read func(context.Context) (int32, error)) (tickets [2]string) {
	n.kept.load(ctx, pageViewer, time.Now(), time.Second, func(ctx context.Context) {
		_, _ = once(ctx, "report", read)
		for i := range tickets {
			_, tickets[i], _ = strings.Cut(n.kept.withTicket(ctx, "/panel"), "=")
		}
	})
	return tickets
}

func (n *slowNode) wantRun(ctx context.Context, v viewer, ticket string, want int32) {
	n.Helper()
	ctx, leave := n.kept.join(ctx, v, ticket)
	defer leave()
	if got, err := once(ctx, "report", n.read); got != want {
		n.Errorf("got run %d (%v), want %d", got, err, want)
	}
}

func (n *slowNode) wantKept(want int) {
	n.Helper()
	synctest.Wait()
	n.kept.mu.Lock()
	defer n.kept.mu.Unlock()
	assert.Equal(n, want, len(n.kept.pages), "kept pages")
	assert.EqualValues(n, want, n.running.Load(), "running reports")
}

func (n *slowNode) leavingSoon() context.Context {
	ctx, cancel := context.WithCancel(n.Context())
	time.AfterFunc(time.Millisecond, cancel)
	return ctx
}

func TestLatePanelsShareTheRunningReport(t *testing.T) {
	onSlowNode(t, "one after the other", func(n *slowNode) {
		for _, ticket := range n.page(n.Context(), n.read) {
			n.wantRun(n.Context(), pageViewer, ticket, 1)
		}
		n.wantKept(0)
	})
	onSlowNode(t, "although one gives up", func(n *slowNode) {
		tickets := n.page(n.Context(), n.read)
		go n.wantRun(n.leavingSoon(), pageViewer, tickets[0], 0)
		n.wantRun(n.Context(), pageViewer, tickets[1], 1)
	})
}

func TestLatePanelAsksWhatItsPageAsked(t *testing.T) {
	onSlowNode(t, "at the same time", func(n *slowNode) {
		opened := time.Now()
		ticket := n.page(n.Context(), n.read)[0]
		if got := n.kept.timeOf(ticket, time.Now()); !got.Equal(opened) {
			n.Errorf("got %v, want the page's time, %v", got, opened)
		}
	})

	company := report.Filter{Dimension: report.ByCompany, Values: []string{"Orbit"}}
	version := report.Filter{Dimension: report.ByVersion, Values: []string{"1.2"}}
	key := func(filters ...report.Filter) string { return reportKey("totals", report.Query{Filters: filters}) }
	assert.Equal(t, key(version, company), key(company, version), "a report's key must not depend on the order of its filters")
	assert.NotEqual(t, key(version), key(company), "a report's key must depend on its filters")
}

func TestLatePanelRunsItsOwnReport(t *testing.T) {
	for name, v := range map[string]viewer{"another user": {user: "bob"}, "a link": {link: "ada"}} {
		onSlowNode(t, name, func(n *slowNode) {
			ticket := n.page(n.Context(), n.read)[0]
			n.wantRun(n.Context(), v, ticket, 2)
		})
	}
	onSlowNode(t, "ticket of another node", func(n *slowNode) {
		n.page(n.Context(), n.read)
		n.wantRun(n.Context(), pageViewer, "unknown", 2)
	})
	onSlowNode(t, "reload", func(n *slowNode) {
		ticket := n.page(n.Context(), n.read)[0]
		n.wantRun(n.Context(), pageViewer, ticket, 1)
		n.wantRun(n.Context(), pageViewer, ticket, 2)
	})
	onSlowNode(t, "too late", func(n *slowNode) {
		ticket := n.page(n.Context(), n.read)[0]
		time.Sleep(maxIdle)
		n.wantKept(0)
		n.wantRun(n.Context(), pageViewer, ticket, 2)
	})
	onSlowNode(t, "canceled while it waits", func(n *slowNode) {
		ticket := n.page(n.Context(), n.read)[0]
		time.AfterFunc(time.Second, func() { close(n.events) })
		n.wantRun(n.Context(), pageViewer, ticket, 2)
	})
	for name, fail := range map[string]func() error{
		"error": func() error { return errors.New("broken") },
		"panic": func() error { panic("broken") },
	} {
		onSlowNode(t, name, func(n *slowNode) {
			tickets := n.page(n.Context(), func(context.Context) (int32, error) {
				time.Sleep(2 * time.Second)
				return -1, fail()
			})
			n.wantRun(n.Context(), pageViewer, tickets[0], 0)
			n.wantRun(n.Context(), pageViewer, tickets[1], 1)
		})
	}
}

func TestKeptReportsEnd(t *testing.T) {
	onSlowNode(t, "visitor leaves the page", func(n *slowNode) {
		n.page(n.leavingSoon(), n.read)
		n.wantKept(0)
	})
	onSlowNode(t, "visitor leaves the panel", func(n *slowNode) {
		ticket := n.page(n.Context(), n.read)[0]
		n.wantRun(n.leavingSoon(), pageViewer, ticket, 0)
		n.wantKept(0)
	})
	onSlowNode(t, "node stops", func(n *slowNode) {
		n.page(n.Context(), n.read)
		n.events <- report.Latest{}
		n.wantKept(1)
		close(n.events)
		n.wantKept(0)
	})
	onSlowNode(t, "too many pages", func(n *slowNode) {
		for range maxKeptPages + 2 {
			go n.page(n.Context(), n.read)
		}
		time.Sleep(time.Second)
		n.wantKept(maxKeptPages)
	})
}
