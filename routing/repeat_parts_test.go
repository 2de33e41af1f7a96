package routing_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestAnUpdateInPartsCountsOnce(t *testing.T) {
	const (
		exe, appImage = "/rocket-1.2.0.exe", "/rocket-1.2.0.AppImage"
		embeddedMap   = "900000-900999"
	)
	rules := withRoutes(t, catalog.Route{IncomingPath: "/{file}", OutgoingURL: new("https://origin.example/{file}")})

	// A step is a range, "whole", "map" for the .blockmap file, or "pause" for an hour. The steps that count begin with "+".
	for _, tt := range []struct{ name, file, steps string }{
		{"one range at a time", exe, "map +60000-79999 400000-419999"},
		{"a small range at the start", exe, "map +0-99 400000-419999"},
		{"refused ranges", exe, "map +100-199,500-599 whole"},
		{"a second whole file", exe, "map +100-199 whole +whole"},
		{"a whole file much later", exe, "map +100-199 pause +whole"},
		{"no range", exe, "map +whole"},
		{"two machines", exe, "map +100-199,500-599 whole map +100-199,500-599 whole"},
		{"an AppImage", appImage, embeddedMap + " +100-199 500-599 700-799"},
		{"an AppImage with refused ranges", appImage, embeddedMap + " +100-199,500-599 whole"},
		{"an AppImage with an unusable map", appImage, embeddedMap + " +whole"},
		{"an AppImage on two machines", appImage, embeddedMap + " +100-199 500-599 " + embeddedMap + " +100-199"},
	} {
		for _, agent := range []string{"electron-builder", "rocket/1.1.0"} {
			t.Run(tt.name+" by "+agent, func(t *testing.T) {
				now := time.Now()
				g := newTestGateway(t, rules, oneMachine(&now))
				assert.Equal(t, tt.steps, countedSteps(t, g, &now, agent, tt.file, tt.steps))
			})
		}
	}

	for _, tt := range []struct{ name, agent, file, steps string }{
		{"an old block map", "rocket/1.1.0", exe, "map pause 100-199"},
		{"a resumed whole file after its block map", "rocket/1.1.0", exe, "map +whole 400000-"},
		{"a resumed AppImage", "curl/8.5.0", appImage, "400000- 400000-499999 500000-599999"},
		{"an AppImage in parallel parts", "aria2/1.37.0", appImage, "+whole 800000-899999 400000-499999"},
		{"a range for everything", "curl/8.5.0", exe, "+0- +whole"},
		{"Chocolatey", "chocolatey command line", exe, "+whole whole whole pause +whole"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			now := time.Now()
			g := newTestGateway(t, rules, oneMachine(&now))
			assert.Equal(t, tt.steps, countedSteps(t, g, &now, tt.agent, tt.file, tt.steps))
		})
	}
}

// countedSteps sends the requests for some steps, and returns the steps with a "+" before those that have counted.
func countedSteps(t *testing.T, g *testGateway, now *time.Time, agent, file, steps string) string {
	t.Helper()
	agent = "User-Agent: " + agent

	var got []string
	for step := range strings.FieldsSeq(strings.ReplaceAll(steps, "+", "")) {
		switch step {
		case "pause":
			*now = now.Add(time.Hour)
		case "map":
			g.get(t, file+".blockmap", agent)
		case "whole":
			g.get(t, file, agent)
		default:
			g.get(t, file, agent, "Range: bytes="+step)
		}

		if step != "pause" && g.recorder.take()[0].Countable {
			step = "+" + step
		}
		got = append(got, step)
	}
	return strings.Join(got, " ")
}
