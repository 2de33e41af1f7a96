package sample

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	users          = 4000
	requestsPerDay = 700 // of users, on a working day at the year's end

	runners      = 40  // in the CI of Example Motors
	buildsPerDay = 190 // with many more, the headline names the Python package instead of the company
	buildsAge    = 20  // days since the first build
)

// request is a line of an access log in JSON, with nginx's variables as keys.
type request struct {
	Time      time.Time  `json:"time_iso8601"`
	Address   netip.Addr `json:"remote_addr"`
	Host      string     `json:"host"`
	Method    string     `json:"request_method"`
	URI       string     `json:"request_uri"`
	Status    int        `json:"status"`
	UserAgent string     `json:"http_user_agent"`
	Referer   string     `json:"http_referer,omitempty"`
}

// writeLog writes the access log, which has the downloads and the views of the pixel.
func (y Year) writeLog(w io.Writer) error {
	requests := append(y.requestsOfUsers(), y.requestsOfBuilds()...)
	slices.SortStableFunc(requests, func(a, b *request) int { return a.Time.Compare(b.Time) })

	encoder := json.NewEncoder(w)
	for _, rq := range requests {
		if err := encoder.Encode(rq); err != nil {
			return err
		}
	}
	return nil
}

func (y Year) requestsOfUsers() (requests []*request) {
	r := rand.New(rand.NewPCG(1, 0))
	machines := newMachines(r, users)

	for at, age := range y.times(r, requestsPerDay) {
		m, version := pickEarly(r, machines), latestAt(age+upgradeDelay(r))
		if !m.network.isActive(age) {
			continue
		}

		var rq *request
		switch share := r.Float64(); {
		case share < 0.10 && m.browser != "":
			rq = y.get(at, m, m.browser, "/a.png?x-pxid=demo-pixel")
			rq.Referer = "https://" + y.Owner + ".example/" + pickByRank(r, []string{"", "docs", "docs/install"})
		case share < 0.40:
			rq = y.get(at, m, m.installer, y.wheelPath(version))
		case share < 0.80:
			rq = y.get(at, m, m.container, "/v2/"+y.Owner+"/"+y.Image+"/manifests/"+version)
		default:
			rq = y.get(at, m, m.downloader, "/dl/"+version+"/"+m.system.platform+".tgz")
		}
		requests = append(requests, rq)
	}
	return requests
}

// requestsOfBuilds returns the requests of a company's CI. Python's installers report that they run in CI. Docker and
// curl don't, so their requests from a company's network would stay unclassified.
func (y Year) requestsOfBuilds() (requests []*request) {
	r := rand.New(rand.NewPCG(2, 0))
	var machines []*machine
	for range runners {
		machines = append(machines, newServer(r, motors, true))
	}

	for at, age := range y.times(r, buildsPerDay) {
		if age < buildsAge {
			m, version := pick(r, machines...), latestAt(age+upgradeDelay(r))
			requests = append(requests, y.get(at, m, m.installer, y.wheelPath(version)))
		}
	}
	return requests
}

func (p Project) get(at time.Time, m *machine, userAgent, uri string) *request {
	return &request{Time: at, Address: m.address, Host: p.Domain, Method: http.MethodGet, URI: uri, Status: http.StatusOK, UserAgent: userAgent}
}

func (p Project) wheelPath(version string) string {
	return fmt.Sprintf("/simple/%s/%s-%s-py3-none-any.whl", p.Python, strings.ReplaceAll(p.Python, "-", "_"), version)
}
