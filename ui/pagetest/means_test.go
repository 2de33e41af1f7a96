package pagetest

import (
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func TestBothLinesOfTodayAverageTheSameHours(t *testing.T) {
	// Each day has one download in each of the hours that are over today.
	mornings := havingAll(func() (events []event.Event) {
		for daysAgo := range 16 {
			for hour := range fake.Now.Hour() {
				e := fake.Request("p-agent", daysAgo)
				e.Time = fake.Now.Truncate(24*time.Hour).AddDate(0, 0, -daysAgo).Add(time.Duration(hour) * time.Hour)
				events = append(events, e)
			}
		}
		return events
	})

	chart := open(t, mornings).as(fake.Member).see(agentPage + "?period=today&by=total").text(".chart-svg")
	equal(t, chart, strings.Count(chart, "avg. 1/hour"), 2)
}
