package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestGetTriesTheOnlyOrganization(t *testing.T) {
	_, url := publicAPI(t)
	for _, step := range []struct {
		args string
		code int
		want string
	}{
		{"get packages", exitUsage, "name an organization"},
		{"create organization name=acme", exitDone, ""},
		{"create package acme/file/rocket incoming_path=/a outgoing_url=https://o.example/", exitDone, ""},
		{"create package acme/npm/@acme/ui", exitDone, ""},
		{"create package acme/npm/ann", exitDone, ""},

		{"get packages", exitDone, "rocket"},
		{"get members", exitDone, "root"},
		{"get package rocket", exitDone, "rocket"},
		{"get package file/rocket", exitDone, "rocket"},
		{"get package @acme/ui", exitDone, "npm"},
		{"get routes rocket", exitDone, "o.example"},
		{"get route rocket /a", exitDone, "o.example"},

		{"get package ann -o json", exitDone, "[]"}, // the user wins over the package
		{"get routes ann", exitUsage, "takes OWNER PACKAGE"},
		{"get routes", exitUsage, "but got 0 arguments"},
		{"get package rokcet", exitRefused, "owner rokcet not found, and package acme/rokcet not found"},
		{"get routes rokcet", exitUsage, "package acme/rokcet not found"},
		{"get domain get.acme.example", exitUsage, "takes OWNER PACKAGE"},
		{"get package amce rocket", exitRefused, "package amce/rocket not found"},
		{"get erasures amce", exitRefused, "owner amce not found"},

		{"create package type=npm name=x", exitUsage, "takes OWNER"},
		{"update package rocket website=x.example", exitUsage, "takes OWNER PACKAGE"},
		{"delete package rocket", exitUsage, "takes OWNER PACKAGE"},

		{"create package acme/npm/rocket", exitDone, ""},
		{"get package rocket", exitUsage, "use one of acme/file/rocket, acme/npm/rocket"},

		{"create organization name=orbit", exitDone, ""},
		{"get packages", exitUsage, "name an organization"},
		{"get package file/rocket", exitDone, "rocket"},
		{"get package @acme/ui", exitDone, "npm"},
		{"get route file/rocket /a", exitDone, "o.example"},
		{"get package rokcet", exitRefused, "no package that you can see is named rokcet"},
		{"delete package file/rocket", exitRefused, "not found"},

		{"create package orbit/npm/rocket", exitDone, ""},
		{"get package rocket", exitUsage, "use one of acme/file/rocket, acme/npm/rocket, orbit/npm/rocket"},
		{"get package npm/rocket", exitUsage, "use one of acme/npm/rocket, orbit/npm/rocket"},
		{"releases rocket", exitUsage, "use one of acme/file/rocket, acme/npm/rocket, orbit/npm/rocket"},
	} {
		expect(t, step.args+" --token t --addr "+url, step.code, step.want)
	}
}

func TestStatsTriesTheOnlyOrganization(t *testing.T) {
	answers := map[string]string{
		"/v1/whoami":               `{"operator":true,"only_organization":"acme"}`,
		"/v2/packages/acme":        `[{"id":"p","type":"file","name":"rocket"}]`,
		"/v1/reports/acme/summary": `{"days":[{}]}`,
		"/v1/reports/acme/top":     `{}`,
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Request-Id", "r") // as a node does
		w.Header().Set("Content-Type", "application/json")

		answer, ok := answers[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			answer = `{"code":"not-found","message":"not found"}`
		}
		fmt.Fprint(w, answer)
	}))
	defer node.Close()

	for args, want := range map[string]string{"": "acme,", "acme": "acme,", "rocket": "acme/rocket,", "file/rocket": "acme/file/rocket,"} {
		expect(t, "stats "+args+" --token t --addr "+node.URL, exitDone, want)
	}
}
