package importexport

import (
	"context"
	"slices"
	"sync"
	"time"
)

// closedDays determines, for one upload, which days accept no more events: days that have expired, and all days of a month that
// an archive has sealed. The import must check this itself, because for a day without events in a sealed month, only the
// archiving node's store refuses new events. Other nodes would count those events, but the archive's table would never get them.
type closedDays struct {
	expired   func(time.Time) bool
	sealed    func() []string // asks all nodes, once
	thisMonth time.Time
}

func (h *Handler) newClosedDays(ctx context.Context) *closedDays {
	now := h.opts.Now().UTC()
	return &closedDays{
		expired:   h.opts.Expired,
		sealed:    sync.OnceValue(func() []string { return h.opts.SealedMonths(ctx) }),
		thisMonth: time.Date(now.Year(), now.Month(), 1, 0, 0, 0, 0, time.UTC),
	}
}

// contain reports whether the day of t is closed.
func (c *closedDays) contain(t time.Time) bool {
	if c.expired(t) {
		return true
	}
	if !t.Before(c.thisMonth) {
		return false // the current month can't be sealed, so following a live log needs no requests to other nodes
	}

	sealed := c.sealed()
	return len(sealed) > 0 && slices.Contains(sealed, t.UTC().Format("2006-01"))
}
