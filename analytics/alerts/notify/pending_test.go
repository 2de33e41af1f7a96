package notify

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestTheNewestMessagesThatFitAreKept(t *testing.T) {
	const third = maxSubscriptionBytes / 3
	for name, tt := range map[string]struct {
		sizes []int
		want  string
	}{
		"all fit":                    {[]int{1, third, third}, "012"},
		"the oldest has no room":     {[]int{third, third, third}, "12"},
		"the newest could never fit": {[]int{1, 1, maxSubscriptionBytes}, "01"},
	} {
		sub := new(Subscription)
		for i, size := range tt.sizes {
			sub.Pending = append(sub.Pending, Message{ID: fmt.Sprint(i), Text: strings.Repeat("x", size)})
		}
		require.NoError(t, sub.trimPending(), name)

		var got string
		for _, m := range sub.Pending {
			got += m.ID
		}
		assert.Equal(t, tt.want, got, "%s: IDs of the pending messages", name)
	}
}

func TestFullSubscriptionsStopNoOtherMessage(t *testing.T) {
	w := newTeam(t)
	s := w.node()
	kims := s.Of("u-kim")[0]

	// JSON needs six bytes for each &, so every address fills its secret, and together they exceed a command.
	w.must(withRole("eve", catalog.RoleAdmin))
	padding := strings.Repeat("&", (catalog.MaxSecretBytes-600)/6)
	for i := range 35 {
		w.listen("lee", fmt.Sprint("https://lee.example/", i, padding))
		w.listen("eve", fmt.Sprint("https://eve.example/", i, padding))
	}

	w.change(leesToken, fileAt("rocket", "other/rocket", "1.0"))
	for range 2 {
		require.NoError(t, s.announceChanges(t.Context(), 1, w.store.View()))
	}
	assert.Len(t, w.stored(s, kims).Pending, 1, "kim's pending messages")
}
