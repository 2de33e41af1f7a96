package e2e

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// packageHistory is a package with its expected properties and download count, which change during
// the test.
type packageHistory struct {
	*harness.Node
	t         *testing.T
	owner     string
	name      string
	id        string
	downloads int
}

// request sends a request to the API as the operator and returns the response body.
func (h *packageHistory) request(method, path, body string) string {
	h.t.Helper()
	req, err := http.NewRequestWithContext(h.t.Context(), method, "http://"+h.Admin+path, strings.NewReader(body))
	require.NoError(h.t, err)
	req.Header.Set("Authorization", "Bearer "+operatorToken)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	require.NoError(h.t, err)
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	require.NoError(h.t, err, "%s %s", method, path)
	require.Less(h.t, resp.StatusCode, http.StatusBadRequest, "status of %s %s, with the body %s", method, path, data)

	return string(data)
}

// pull requests the image's manifest from new clients.
func (h *packageHistory) pull(host string, times int) {
	h.t.Helper()
	for range times {
		h.downloads++
		resp := h.Get("GET", host+".docker.gateway.localhost", "/v2/"+h.name+"/manifests/1.0", "User-Agent", fmt.Sprintf("docker/24.0 machine/%d", h.downloads))
		if resp.StatusCode >= http.StatusBadRequest {
			h.t.Fatalf("pull: %s", resp.Status)
		}
	}
	h.AwaitEvents()
}

// checkCounts checks that SQL, reports and exports have the expected count. exists is false if the
// package has been deleted. The owner must have no other packages.
func (h *packageHistory) checkCounts(step string, exists bool) {
	h.t.Helper()
	equal := func(way string, got, want any) {
		h.t.Helper()
		if fmt.Sprint(got) != fmt.Sprint(want) {
			h.t.Errorf("%s: %s: got %v, want %v", step, way, got, want)
		}
	}
	const row = "{'owner': %s, 'package_id': %s, 'package': %s, 'n': %d}"
	want := fmt.Sprintf(row, h.owner, h.id, h.name, h.downloads)
	for way, query := range map[string]string{
		"SQL, downloads":           "select owner, package_id, package, count(*) as n from downloads group by all",
		"SQL, packages":            "select owner, package_id, package, downloads as n from packages",
		"SQL, downloads, by owner": "select owner, package_id, package, count(*) as n from downloads where owner = '" + h.owner + "' group by all",
		"SQL, daily":               "select owner, package_id, '" + h.name + "' as package, sum(downloads) as n from daily group by all",
		"SQL, companies":           "select owner, package_id, '" + h.name + "' as package, sum(downloads) as n from companies group by all",
	} {
		var got []string
		for _, r := range h.SQL("%s", query) {
			got = append(got, fmt.Sprintf(row, r["owner"], r["package_id"], r["package"], int(r["n"].(float64))))
		}
		equal(way, strings.Join(got, ", "), want)
	}

	day := func(n int) string { return time.Now().UTC().AddDate(0, 0, n).Format(time.DateOnly) }
	period := "from=" + day(-60) + "&to=" + day(1)
	reports := func(report string, into any) {
		h.t.Helper()
		decode(h.t, h.request("GET", "/v1/reports/"+h.owner+"/"+report, ""), into)
	}
	type totals struct {
		Downloads     int
		UniqueSources int `json:"unique_origins"`
		Companies     int
	}
	whole := totals{h.downloads, h.downloads, 1}
	var got totals
	reports("totals?"+period, &got)
	equal("report of the owner", got, whole)
	if exists {
		got = totals{}
		reports("totals?"+period+"&package="+h.id, &got)
		equal("report of the package", got, whole)
	}
	var top struct {
		Results []struct {
			Key, Label string
			Count      int
		}
	}
	reports("top?by=package&"+period, &top)
	equal("packages of the owner", top.Results, fmt.Sprintf("[{%s %s %d}]", h.id, h.name, h.downloads))
	var series struct{ Points []struct{ Count int } }
	reports("series?measure=unique_origins&step=day&"+period, &series)
	sum := 0
	for _, p := range series.Points {
		sum += p.Count
	}
	equal("unique sources by day", sum, h.downloads)

	period = "start_date=" + day(-60) + "&end_date=" + day(1)
	exported := func(path string) (n int) {
		h.t.Helper()
		for line := range strings.Lines(h.request("GET", "/v2/packages/"+h.owner+path+period, "")) {
			var r struct {
				Package string // of an event
				Total   int    // of an aggregate
			}
			decode(h.t, line, &r)
			if r.Package == h.id {
				n++
			}
			n += r.Total
		}
		return n
	}
	equal("all events", exported("/events?format=ndjson&counted=true&"), h.downloads)
	equal("all aggregates", exported("/aggregates?breakdown=by-total&"), h.downloads)
	companies := strings.Split(h.request("GET", "/v2/packages/"+h.owner+"/company-rollup?format=ndjson", ""), "\n")
	var company struct {
		Events    int    `json:"total_events"`
		Downloads int    `json:"total_downloads"`
		Views     int    `json:"total_views"`
		Packages  string `json:"package_totals"`
	}
	decode(h.t, companies[0], &company)
	equal("companies", company, fmt.Sprintf("{%d %d 0 %s=%[1]d}", h.downloads, h.downloads, url.QueryEscape(h.name)))
	if exists {
		equal("events of the package", exported("/"+h.id+"/events?format=ndjson&counted=true&"), h.downloads)
		equal("aggregates of the package", exported("/aggregates?breakdown=by-total&query="+h.id+"&"), h.downloads)
	}
}

// checkBadges checks the package's badges. As badges are cached for up to five minutes, it restarts
// the node without its badge cache.
func (h *packageHistory) checkBadges() {
	h.t.Helper()
	h.Stop()
	require.NoError(h.t, os.RemoveAll(filepath.Join(h.Dir, "badges.json")))
	h.Start()
	for _, path := range []string{"/package/installs-badge/" + h.id, "/installs-badge/" + h.owner + "/" + h.name + "?package-type=docker"} {
		harness.WaitFor(h.t, "the badge "+path, func() error {
			resp := h.Get("GET", "gateway.localhost", path)
			text, err := io.ReadAll(resp.Body)
			if want := "<title>downloads: " + strconv.Itoa(h.downloads) + "</title>"; err == nil && !strings.Contains(string(text), want) {
				err = fmt.Errorf("%s, without %s: %.200s", resp.Status, want, text)
			}
			return err
		})
	}
}

// TestCountsSurviveRenamesTransfersAndDeletion pulls an image for the first time, then renames,
// transfers, shares, deletes and recreates its package. After each step, all reports must agree.
func TestCountsSurviveRenamesTransfersAndDeletion(t *testing.T) {
	t.Parallel()
	images := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(images.Close)
	address := strings.TrimPrefix(images.URL, "http://")
	ref, err := name.ParseReference(address+"/acme/skates:1.0", name.Insecure)
	require.NoError(t, err)
	require.NoError(t, remote.Write(ref, harness.NewImage(t, harness.OCIFormat, "amd64")))
	h := &packageHistory{t: t, owner: "acme", name: "acme/skates"}
	h.Node = harness.StartNodeWith(t, harness.NodeOptions{Env: []string{"TALLYGATE_ADMIN_TOKEN=" + operatorToken}})
	h.Apply(`
organizations: [{name: acme}]
collections: [{owner: acme, pattern: "acme/*", backend_domain: "` + address + `", plain_http: true}]
networks: [{cidr: 0.0.0.0/0, network_type: business, company: Widgets, company_domain: widgets.example}]
`)
	for _, user := range []string{"orbit", "lee"} {
		h.request("POST", "/v1/users", `{"name":"`+user+`"}`)
	}
	h.pull("acme", 5)
	h.id, _ = h.SQL("select any_value(package_id) as id from events")[0]["id"].(string)
	harness.WaitFor(t, "the package of the first pull", func() error {
		out, err := h.Try("get", "package", "acme", h.id)
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	h.checkCounts("first pulls", true)

	// Reports use daily summaries for past days.
	var past strings.Builder
	for i := range 6 {
		h.downloads++
		fmt.Fprintf(&past, `{"$time":%d,"$remote_address":"198.51.100.%d"}`+"\n", time.Now().AddDate(0, 0, -2-5*i).Unix(), i)
	}
	file := filepath.Join(t.TempDir(), "past.ndjson")
	require.NoError(t, os.WriteFile(file, []byte(past.String()), 0o600))
	h.Run("import", file, "--owner", "acme", "--package", h.id)
	h.AwaitEvents()
	h.checkCounts("import", true)

	change := func(step, method, path, body string) {
		t.Helper()
		h.request(method, path, body)
		h.checkCounts(step, true)
		h.pull(h.owner, 2)
		h.checkCounts(step+" and pulled", true)
	}
	h.name = "skates"
	change("renamed", "PUT", "/v2/packages/acme/"+h.id, `{"name":"skates","backend_registry":"`+address+`","repository_name":"acme/skates"}`)
	h.owner = "apex"
	change("organization renamed", "PATCH", "/v2/organizations/acme", `{"name":"apex"}`)
	h.owner = "orbit"
	change("transferred", "POST", "/v2/packages/apex/"+h.id+"/transfer?force=true", `{"owner":"orbit"}`)
	if got := h.request("GET", "/v1/reports/apex/totals", ""); !strings.Contains(got, `"downloads":0`) {
		t.Errorf("the previous owner still has %s", got)
	}
	h.Run("create", "permission", "orbit", h.id, "username=lee", "permission_level=member")
	h.checkCounts("shared", true)
	h.checkBadges()

	h.request("DELETE", "/v2/packages/orbit/"+h.id, "")
	h.checkCounts("deleted", false)
	h.Apply(`packages: [{owner: orbit, name: skates, type: docker, backend_registry: "` + address + `", repository_name: acme/skates, plain_http: true}]`)
	h.checkCounts("recreated", true)
	h.checkBadges()
}
