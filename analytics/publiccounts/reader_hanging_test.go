package publiccounts

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/routing/origin"
)

type timingOut struct{}

func (timingOut) RoundTrip(*http.Request) (*http.Response, error) { return nil, origin.ErrTimeout }

func TestAServiceThatHangsLetsTheOthersGoFirst(t *testing.T) {
	r := newTestReader(t, countedBy("pypi:a", "pypi:b", "npm:kite"))
	r.opts.Transport = timingOut{}
	r.begin()
	r.update()

	first, history := r.due()
	r.read(t.Context(), 1, first, history)
	next, _ := r.due()
	assert.Equal(t, []string{"pypi:a", "npm:kite"}, []string{first.ID(), next.ID()})
}
