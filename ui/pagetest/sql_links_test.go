package pagetest

import (
	"context"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// withDuckDB makes queries run in DuckDB, without events.
func withDuckDB(t *testing.T) func(*fake.World) {
	t.Helper()
	events, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 64 << 20})
	require.NoError(t, err)
	t.Cleanup(func() { events.Close(context.Background()) })
	return func(o *fake.World) { o.Operate.SQL = sql.New(sql.Options{Store: events}) }
}

// runSQL runs a query in the editor, and waits for its result.
func (b *tab) runSQL(query string) {
	b.t.Helper()
	b.run(`document.getElementById("query").value = ` + quoteJS(query) + `; document.querySelector("[data-run]").click()`)
	b.until(`document.querySelector("[data-cancel]").hidden`)
}

func TestRunPutsTheQueryIntoTheURL(t *testing.T) {
	s := open(t, withDuckDB(t))
	b := show(t, s, "/sql?owner=orbit", fake.Organizer)

	query := "SELECT 'ü & #+%' AS text\n"
	query += strings.Repeat("-", 2048-len(query))
	b.runSQL(query)
	link := eval[string](b, `location.pathname + location.search`)

	b.runSQL(query + "-")
	equal(t, "URL of a long query", eval[string](b, `location.search`), "?owner=orbit")
	b.until(`document.getElementById("not-in-url").checkVisibility()`)

	b = show(t, s, link, fake.Organizer)
	equal(t, "opened link", eval[[]string](b, `[query.value, owner.value, result.textContent]`), []string{query, "orbit", ""})

	signIn := "/sign-in?next=" + url.QueryEscape(link)
	s.leadsTo(s.get(link), signIn)
	form := s.see(signIn).within("main").fields("form")
	form.Set("name", fake.Organizer)
	form.Set("password", fake.Password)
	s.leadsTo(s.post("/sign-in", form), link)
	equal(t, "referrer policy", s.get(link).Header.Get("Referrer-Policy"), "strict-origin")
}

func TestALinkSaysIfItQueriesOtherEvents(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	s.see("/sql?owner=orbit&query=FROM+daily").lacks("This link")
	s.see("/sql?owner=stranger&query=FROM+daily").want("Run queries the events of comet.")
	s.visitor().as(fake.Operator).see("/sql?owner=orbit&query=FROM+daily").want("you query the events of all owners")
}

func TestEachResultGetsItsOwnChart(t *testing.T) {
	b := show(t, open(t, withDuckDB(t)), "/sql", fake.Operator)
	for value, want := range map[string]string{"-0.25": "−0.25", "1200": "1,200"} {
		b.runSQL("SELECT DATE '2026-03-02' + d::INTEGER, 'v' || v, " + value + " FROM range(5) a(d), range(8) b(v)")
		b.until(`document.querySelectorAll("#result canvas").length === 1 && result.textContent.includes("the table has 2 more")`)

		b.run(`{
			const over = document.querySelector(".u-over"), box = over.getBoundingClientRect();
			over.dispatchEvent(new MouseEvent("mousemove", { clientX: box.left + 20, clientY: box.top + 20 }));
		}`)
		b.until(`document.querySelector(".chart-tip b")?.textContent === ` + quoteJS(want))
	}
}
