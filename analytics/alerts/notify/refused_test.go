package notify

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestARefusedMessageDoesNotHoldBackTheNext(t *testing.T) {
	w, s, hook, sub := setup(t, Webhook, usualKinds...)
	seen := map[string]*progress{}
	round := func(status int) {
		hook.status = status
		s.roundWithDeliveries(t.Context(), seen)
	}
	add := func(title string) {
		stored := w.stored(s, sub)
		stored.Pending = append(stored.Pending, Message{ID: title, Kind: OriginFailure, Title: title, CreatedAt: w.now})
		require.True(t, s.store(t.Context(), 1, stored))
	}

	add("first")
	add("second")
	for range 3 {
		round(http.StatusBadRequest)
	}
	assert.Equal(t, []string{"first", "second"}, hook.values("title"), "each is tried once before the pause")
	assert.Len(t, w.stored(s, sub).Pending, 2, "nothing is dropped while all are refused")

	add("third")
	round(http.StatusNoContent)
	assert.Equal(t, []string{"first", "second", "third"}, hook.values("title"))

	stored := w.stored(s, sub)
	assert.Empty(t, stored.Pending)
	assert.Empty(t, stored.Problem)
	assert.Regexp(t, "“second” was dropped .* status 400.* 1 more", s.Dropped(stored))

	w.now = w.now.Add(droppedShownFor + time.Second)
	assert.Empty(t, s.Dropped(stored))
}
