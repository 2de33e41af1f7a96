package importexport

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/node/api/wire"
)

func TestNoFormatAddsToASealedMonth(t *testing.T) {
	formats := map[string]struct{ header, line, layout string }{
		"JSON":  {"", `{"$time": "%[1]s", "$package": "rocket"}`, time.RFC3339},
		"table": {"id,time,package\n", "%[1]s,%[1]s,rocket", time.RFC3339},
		"log":   {"", `198.51.100.4 - - [%[1]s] "GET /dl/1.tgz HTTP/1.1" 200 1 "-" "curl/8"`, "02/Jan/2006:15:04:05 -0700"},
	}

	// Months begin and end in UTC, even if a line uses another time zone.
	first := time.Date(2015, time.May, 1, 0, 0, 0, 0, time.UTC).In(time.FixedZone("", -5*3600))
	next := time.Date(2015, time.June, 1, 0, 0, 0, 0, time.UTC).In(first.Location())

	for name, format := range formats {
		t.Run(name, func(t *testing.T) {
			env := newTestEnv(t)
			var asked atomic.Int32
			env.handler.opts.SealedMonths = func(context.Context) []string {
				asked.Add(1)
				return []string{"2015-05"}
			}

			body := format.header
			for _, at := range []time.Time{first.Add(-time.Second), first, next.Add(-time.Second), next} {
				body += fmt.Sprintf(format.line, at.Format(format.layout)) + "\n"
			}
			i := env.importBody(importPath, body, nil)

			refused := i.Failed
			if name == "log" {
				refused = i.Summary.LeftOut[wire.Expired]
			}
			assert.EqualValues(t, 2, refused, "refused lines of the import %+v", i)
			assert.EqualValues(t, 1, asked.Load(), "lookups of the sealed months")

			assert.Equal(t, "04-30\n06-01", env.query("SELECT strftime(time, '%m-%d') FROM events ORDER BY time"), "days of the stored events")
		})
	}
}

func TestLinesOfThisMonthAskNoOtherNode(t *testing.T) {
	now := time.Date(2015, time.May, 20, 0, 0, 0, 0, time.UTC)
	h := New(Options{
		Now: func() time.Time { return now },
		SealedMonths: func(context.Context) []string {
			t.Error("the nodes were asked")
			return nil
		},
	})

	if h.newClosedDays(t.Context()).contain(now.AddDate(0, 0, -19)) {
		t.Error("the first day of the month is closed")
	}
}
