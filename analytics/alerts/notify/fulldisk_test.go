package notify

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestAFullDiskIsReportedDailyWithoutStoringAnything(t *testing.T) {
	w, s, uninterested, _ := setup(t, Webhook, OriginFailure)
	w.must(catalog.Op{User: &catalog.User{ID: "u-kim", Name: "kim", Operator: true}})
	hook := newWebhook(t)
	w.subscribeTo(s, hook, ClusterProblem)
	version := w.store.View().Version()

	full := &Failure{Key: "disk-low on eu2", Title: "The disk of eu2 is full."}
	watch := s.WatchDisk(func(bool) *Failure { return full })
	after := func(pause time.Duration, requests int) {
		t.Helper()
		w.now = w.now.Add(pause)
		watch.round(t.Context())
		hook.wantRequests(t, requests)
	}

	hook.status = http.StatusBadGateway
	after(0, 0)
	after(failingFor, 1)

	hook.status = http.StatusOK
	after(minPause, 2)
	after(day-time.Second, 2)
	after(time.Second, 3)

	ids := hook.values("id")
	assert.Equal(t, ids[0], ids[1], "the second attempt must keep the message ID")
	assert.NotEqual(t, ids[1], ids[2], "the next day's message needs a new ID")

	if w.store.View().Version() != version {
		t.Error("the catalog has changed")
	}

	full.Silent = true // another node leads
	after(day, 3)

	full.Silent = false
	w.must(catalog.Op{User: &catalog.User{ID: "u-kim", Name: "kim"}}) // no longer an operator
	after(day, 3)
	uninterested.wantRequests(t, 0)
}
