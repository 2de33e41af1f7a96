package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/node/api"
)

func TestComparisonExitsWithOneUnlessAllIsTheSame(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var query api.PreviewQuery
		assert.NoError(t, json.Unmarshal(body, &query), "request to the node: %s", body)
		assert.NotContains(t, string(body), "198.51.100.4", "the node must get no client address")

		var out api.Previews
		for range query.Requests {
			out.Previews = append(out.Previews, api.Preview{Owner: "acme", Route: "/a", Answer: api.PreviewAnswer{Status: 302, Location: "https://files.acme.test/a"}})
		}
		_ = json.NewEncoder(w).Encode(out)
	}))
	defer node.Close()

	logged := func(location string) string {
		return `{"msec":1793611800,"remote_addr":"198.51.100.4","host":"get.acme.test","request":"GET /a?ip=198.51.100.4 HTTP/1.1",` +
			`"http_user_agent":"probe (198.51.100.4)","status":302,"sent_http_location":"` + location + `"}` + "\n"
	}
	for _, tt := range []struct {
		input, want string
		code        int
	}{
		{logged("https://files.acme.test/a"), "1 request: 1 the same, 0 different", exitDone},
		{logged("https://files.acme.test/b"), "was 302 https://files.acme.test/b", exitRefused},
		{logged(""), "nothing was compared: no Location was found in the log", exitRefused},
		{"198.51.100.4 is no request\n", "most lines are neither a URL nor a logged request: standard input:1", exitRefused},
		{`{"host":"get.acme.test","uri":"/a","status":302,"location":"https://files.acme.test/a"}`, "1 the same", exitDone},
		{`{"host":"get.acme.test","uri":"/a","status":200}`, "weren't requested", exitRefused},
		{`{"host":"get.acme.test","uri":"/a","status":200}`, "is  302 https://files.acme.test/a\n", exitRefused},
		{"url,hits,x\nget.acme.test/a,1,9\nget.acme.test/b,1,200,9\n", "not all URLs were compared: standard input:3", exitRefused},
		{"Adresse;Abrufe;Größe\nget.acme.test/a;12;9\n", "1 row was counted as one request: no column of counts", exitRefused},
		{"Page title,Views,Users\nOur team,3,2\n", "for CSV: begin with a heading", exitRefused},
		{"", "the file has no requests", exitRefused},
	} {
		code, stdout, stderr := runWithInput(t, tt.input, "explain", "--compare", "-", "--addr", node.URL, "--token", "t")
		all := stdout + stderr
		assert.Equal(t, tt.code, code, "%s: exit code; output:\n%s", tt.input, all)
		assert.Contains(t, all, tt.want, tt.input)
		assert.NotContains(t, all, "198.51.100.4", tt.input)
	}
}
