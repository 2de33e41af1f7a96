package store

import (
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// referredFrom returns a view with a referrer as version 0.5.0 has stored it.
func referredFrom(address string, at time.Time) *event.Event {
	return &event.Event{
		ID: event.NewID(at), Time: at, Type: event.PixelFetch, Owner: "acme", PixelID: "px", Referer: address, Page: address, Countable: true,
	}
}

func TestErasureRemovesAParameterFromStoredURLs(t *testing.T) {
	s, c := open(t, Options{}), newCatalog(t)
	c.tell(s)

	const address = "https://a.example/reset?token=abc&step=2"
	mustWrite(t, s, message(1, referredFrom(address, time.Now().AddDate(0, -5, 0)), referredFrom(address, time.Now())))
	later := time.Now().Add(49 * time.Hour)
	repeat(t, s.Roll, later)
	repeat(t, s.MoveMonth, later)

	c.applyTo(t, s,
		catalog.Op{Pixel: &catalog.Pixel{ID: "px", Owner: "acme", Name: "site"}},
		catalog.Op{Erasure: &catalog.Erasure{ID: "e", PixelID: "px", Variable: "token"}})
	expectRows(t, s, `SELECT referer, page = referer, count(*) FROM events GROUP BY ALL`, "https://a.example/reset?step=2,true,2")
}

func TestErasureRewritesARowThatHasTheParameterOnlyInAVariable(t *testing.T) {
	s, c := open(t, Options{}), newCatalog(t)
	c.tell(s)

	view := referredFrom("", time.Now())
	view.Variables = []event.Variable{{Name: "url", Value: "https://a.example/welcome?email=kim@a.example&step=2"}}
	mustWrite(t, s, message(1, view))

	c.applyTo(t, s,
		catalog.Op{Pixel: &catalog.Pixel{ID: "px", Owner: "acme", Name: "site"}},
		catalog.Op{Erasure: &catalog.Erasure{ID: "e", PixelID: "px", Variable: "email"}})
	expectRows(t, s, `SELECT variables['url'] FROM events`, "https://a.example/welcome?step=2")
}

func TestALineThatWasStoredWithAllParametersIsTheSameLine(t *testing.T) {
	s, at := open(t, Options{}), time.Now()
	stored := &Row{Event: referredFrom("https://a.example/search?q=rocket&utm_source=news", at)}

	for address, differs := range map[string]bool{"https://a.example/search?utm_source=news": false, "https://a.example/other": true} {
		if got := s.compare(&Row{Event: referredFrom(address, at)}, stored).Differs; got != differs {
			t.Errorf("%s differs: %t, want %t", address, got, differs)
		}
	}
}
