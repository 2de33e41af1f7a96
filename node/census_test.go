package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

const censusCatalog = `
owner: acme
organizations: [{name: acme}]
packages:
  - {name: scheduler, type: event, domains: [get.acme.test], incoming_path: /scheduler}
  - {name: dashboards, type: event, domains: [get.acme.test], incoming_path: "/pixel/{id}/{version}/{sha}/{build}"}
  - {name: parser, type: file, domains: [get.acme.test], incoming_path: /python-telemetry}
  - {name: agent, type: event, domains: [get.acme.test], incoming_path: /events, installation_id: user_id}
  - {name: channels, type: event, domains: [get.acme.test], incoming_path: "/channels/{channel}"}
`

// census sends the requests of a small population, and counts them.
type census struct {
	*testNode
	sent int
}

// report sends a request from the machine with a number. A body makes it a POST request.
func (c *census) report(machine int, agent, target, body string, header ...string) {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}

	header = append(header, "Host", "get.acme.test", "User-Agent", agent, "X-Forwarded-For", fmt.Sprint("198.51.100.", machine))
	send(c.t, nil, method, "http://"+c.GatewayAddress()+target, body, header...).expect(c.t, http.StatusOK, "")
	c.sent++
}

// populate lets five kinds of programs report.
func (c *census) populate() {
	// A scheduler like Airflow reports at each start, without an ID. One machine keeps restarting, and one changes its executor.
	const start = "/scheduler?version=2.10.2&arch=64bit&executor="
	for range 12 {
		c.report(1, "python-httpx/0.27.0", start+"Sequential&platform=macOS-14.5-arm64-arm-64bit&providers=sqlite", "")
	}
	c.report(2, "python-httpx/0.27.0", start+"Celery&platform=Linux-6.8.0-x86_64-with-glibc2.39&providers=redis", "")
	for machine := 2; machine <= 4; machine++ {
		c.report(machine, "python-httpx/0.27.0", start+"Kubernetes&platform=Linux-6.8.0-x86_64-with-glibc2.39&providers=s3&providers=postgres", "")
	}

	// The released builds of a web application like Superset have no commit.
	c.report(5, "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0", "/pixel/web/5.0.0/2a1506fc/null", "")
	for machine := 6; machine <= 8; machine++ {
		c.report(machine, "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0", "/pixel/web/4.1.2//null", "")
	}

	// A library like unstructured reports to a file package.
	for machine, python := range []string{"3.12", "3.12", "3.10"} {
		c.report(10+machine, "python-requests/2.32.3", "/python-telemetry?version=0.16.5&platform=Darwin&python="+python, "")
	}

	// An agent posts JSON with its ID. Two installations share an address, and one has more tools than an event can hold.
	manyTools := `"git"` + strings.Repeat(`, "other"`, 150)
	for id, tools := range []string{`"git", "make"`, `"make", "git"`, manyTools} {
		c.report(20+id/2, "node", "/events", fmt.Sprintf(`{"tools": [%s], "user_id": "installation-%d", "version": "1.22.3", "os": "Mac_OS_X"}`, tools, id))
	}

	// An update server like that of k3s passes the checks of clusters on, without a token.
	for cluster := range 6 {
		c.report(30, "channelserver", "/channels/stable?version=1.33.4", "", "X-Scarf-IP", fmt.Sprint("203.0.113.", cluster))
	}
}

func TestCensusOfPrograms(t *testing.T) {
	t.Parallel()
	c := &census{testNode: startTestNode(t, behindProxy)}
	c.apply(censusCatalog)
	c.populate()
	c.awaitEvents(c.sent)

	for question, want := range map[string]string{
		"values?package=scheduler&by=variable:executor":                          "Sequential=12 Kubernetes=3 Celery=1",
		"values?package=scheduler&by=variable:executor&per=source":               "Kubernetes=3 Sequential=1",
		"values?package=scheduler&by=variable:providers&per=source":              "postgres=3 s3=3 sqlite=1",
		"values?package=scheduler&by=platform&per=source":                        "linux=3 macos=1",
		"values?package=scheduler&by=arch&filter=variable:providers=postgres":    "amd64=3",
		"values?package=scheduler&by=arch&filter=platform=macos":                 "arm64=12",
		"top?package=dashboards&measure=events&by=version":                       "4.1.2=3 5.0.0=1",
		"top?package=dashboards&measure=events&by=path&filter=version=4.1.2":     "/pixel/web/4.1.2//null=3",
		"top?package=dashboards&measure=events&by=version&filter=variable:sha!=": "5.0.0=1",
		"values?package=parser&by=variable:python":                               "3.12=2 3.10=1",
		"values?package=agent&by=variable:tools&per=installation":                "git=3 make=2 other=1",
		"values?package=agent&by=platform&per=installation":                      "macos=3",
		"values?package=channels&by=variable:channel&per=source":                 "stable=1",
	} {
		var answer struct{ Results []report.Row }
		require.NoError(t, json.Unmarshal([]byte(c.must("GET", "/v1/reports/acme/"+question, "")), &answer))

		got := slicesx.Join(answer.Results, " ", func(r report.Row) string { return fmt.Sprint(r.Key, "=", r.Count) })
		assert.Equal(t, want, got, question)
	}

	awaitText(t, "The clients behind a relay of acme/channels count as one source", c.shows("/v1/owners/acme/health"))
}
