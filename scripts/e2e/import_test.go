package e2e

import (
	"bytes"
	"context"
	"encoding/csv"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const importToken = "tgt_a-token-of-the-import-tests"

// startStallingProxy passes on the first half of each request's body, and the rest after release.
func startStallingProxy(t *testing.T, address string) (url string, release func()) {
	stalled, release := context.WithCancel(t.Context())
	proxy := httptest.NewServer(&httputil.ReverseProxy{ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", address
		if r.Out.Body == nil {
			return
		}
		body, _ := io.ReadAll(r.Out.Body)
		reader, writer := io.Pipe()
		r.Out.Body = reader
		go func() {
			writer.Write(body[:len(body)/2])
			<-stalled.Done()
			writer.Write(body[len(body)/2:])
			writer.Close()
		}()
	}})
	t.Cleanup(proxy.Close)
	return proxy.URL, release
}

// An import interrupted by killing the node is repeated and counts once, with the command and with
// a client that sends no idempotency key.
func TestInterruptedImportCountsOnce(t *testing.T) {
	t.Parallel()
	const lines = 20_000
	n := harness.StartNodeWith(t, harness.NodeOptions{Env: []string{"TALLYGATE_ADMIN_TOKEN=" + importToken}})
	n.Apply(filesCatalog("https://origin.example"))
	var text bytes.Buffer
	for i := range lines {
		fmt.Fprintf(&text, `{"$time":%d,"$remote_address":"198.51.%d.%d","$user_agent":"curl/8.5.0","$version":"1.%d","plan":"pro","i":%d}`+"\n",
			time.Now().Add(-100*time.Hour).Unix()+int64(i), i>>8&255, i&255, i%50, i)
	}
	file := filepath.Join(t.TempDir(), "old.ndjson")
	require.NoError(t, os.WriteFile(file, text.Bytes(), 0o600))
	otherLog := bytes.ReplaceAll(text.Bytes(), []byte(`"pro"`), []byte(`"free"`))
	clients := []struct {
		name string
		send func(url string) error
	}{
		{"import command", func(url string) error {
			_, err := n.Try("import", file, "--owner", "acme", "--package", "rocket", "--addr", url, "--token", importToken)
			return err
		}},
		{"HTTP client", func(url string) error {
			req, err := http.NewRequest("POST", url+"/v2/packages/acme/rocket/import", bytes.NewReader(otherLog))
			if err != nil {
				return err
			}
			req.Header.Set("Authorization", "Bearer "+importToken)
			req.Header.Set("Content-Type", "application/x-ndjson")
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			data, _ := io.ReadAll(resp.Body)
			if resp.StatusCode != http.StatusOK || !strings.Contains(string(data), fmt.Sprintf(`"events_successfully_imported":%d`, lines)) {
				return fmt.Errorf("%s: %s", resp.Status, data)
			}
			return nil
		}},
	}
	for round, client := range clients {
		proxy, release := startStallingProxy(t, n.Admin)
		sent := make(chan error, 1)
		go func() { sent <- client.send(proxy) }()
		harness.WaitFor(t, "the first events of the import", func() error {
			if n.Count("select count(*) as n from events where variables['i'] = '2000'") <= round {
				return fmt.Errorf("not yet")
			}
			return nil
		})
		n.Kill()
		release()
		if err := <-sent; err == nil {
			t.Fatalf("%s: the import succeeded without a node", client.name)
		}
		n.Start()
		if err := client.send("http://" + n.Admin); err != nil {
			t.Fatalf("%s: %v", client.name, err)
		}
		n.AwaitEvents()
		want := (round + 1) * lines
		if got := n.Count("select count(*) as n from events"); got != want {
			t.Errorf("%s: %d rows, want %d", client.name, got, want)
		}
		if got := n.Count("select count(distinct variables['i']) as n from events"); got != lines {
			t.Errorf("%s: rows of %d lines, want %d", client.name, got, lines)
		}
	}
	if out := n.Run("import", file, "--owner", "acme", "--package", "rocket"); !strings.Contains(out, fmt.Sprintf("done, %d events imported", lines)) {
		t.Errorf("third import: %s", out)
	}
	if got := n.Count("select count(*) as n from events"); got != 2*lines {
		t.Errorf("third import: %d rows, want %d", got, 2*lines)
	}
	t.Logf("peak memory of the node since its last start: %d MB", n.PeakMemory()>>20)
}

// Clients written for the hosted service can export events.
func TestEventExportIsCompatibleWithTheHostedService(t *testing.T) {
	t.Parallel()
	n := harness.StartNodeWith(t, harness.NodeOptions{Env: []string{"TALLYGATE_ADMIN_TOKEN=" + importToken}})
	n.Apply(filesCatalog("https://origin.example"))
	const downloads = 25
	for range downloads {
		resp := n.Get("GET", "get.acme.test", "/dl/1.0/linux.tgz")
		require.Equal(t, http.StatusFound, resp.StatusCode, "status of a download")
	}
	n.AwaitEvents()
	today := time.Now().UTC().Format(time.DateOnly)
	yesterday := time.Now().UTC().AddDate(0, 0, -1).Format(time.DateOnly)
	req, err := http.NewRequest("GET", fmt.Sprintf("http://%s/v2/packages/acme/events?start_date=%s&end_date=%s", n.Admin, yesterday, today), nil)
	require.NoError(t, err)
	req.Header.Set("Authorization", "Bearer "+importToken)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode, "status of the export")

	rows, err := csv.NewReader(resp.Body).ReadAll()
	require.NoError(t, err)
	const header = "id,type,package,pixel,version,time,referer,user_agent,platform,variables,origin_id,origin_latitude,origin_longitude,origin_country,origin_city,origin_postal,origin_connection_type,origin_company,origin_domain,dnt,confidence,endpoint_id,origin_state,mtc_quota_exceeded"
	require.Len(t, rows, downloads+1, "rows, with the header")
	require.Equal(t, strings.Split(header, ","), rows[0], "header")

	ids := map[string]bool{}
	for _, row := range rows[1:] {
		ids[row[0]] = true
		assert.Equal(t, "binary-download", row[1], "type in %q", row)
		assert.Equal(t, "1.0", row[4], "version in %q", row)
		assert.Equal(t, "linux", row[8], "platform in %q", row)
		assert.Equal(t, "false", row[19], "dnt in %q", row)
	}
	if len(ids) != downloads {
		t.Errorf("%d different IDs, want %d", len(ids), downloads)
	}
}

func TestImportWithATokenThatOnlyWrites(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	n.Apply(filesCatalog("https://origin.example"))
	token := strings.TrimSpace(n.Run("token", "create", "ci", "--scopes", "write"))

	importOne := func(version string) {
		line := fmt.Sprintf(`{"$time":%d,"$version":%q}`, time.Now().Add(-time.Hour).Unix(), version)
		n.Run("import", writeTemp(t, "events", line), "--owner", "acme", "--package", "acme/rocket", "--addr", "http://"+n.Admin, "--token", token)
	}
	packageOf := func(version string) string {
		return n.Run("sql", "select package_type, package from events where version = '"+version+"'", "--format", "csv")
	}

	importOne("1.0")
	assert.Contains(t, packageOf("1.0"), "file,rocket", "the name includes the owner")

	n.Run("create", "package", "acme/docker/acme/rocket", "image=registry.example/acme/rocket")
	n.Run("update", "package", "acme/file/rocket", "name=launcher")
	importOne("2.0")
	assert.Contains(t, packageOf("2.0"), "docker,acme/rocket", "an image has the whole name")
}

func TestImportRefusesAWordWithTwoMeaningsWithEveryToken(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	n.Apply(filesCatalog("https://origin.example"))
	n.Run("create", "package", "acme/docker/acme/rocket", "image=registry.example/acme/rocket")
	n.Run("create", "package", "acme/docker/compose", "image=registry.example/acme/compose")
	n.Run("create", "package", "acme/docker/docker/compose", "image=registry.example/docker/compose")
	file := writeTemp(t, "events", fmt.Sprintf(`{"$time":%d}`, time.Now().Add(-time.Hour).Unix()))

	for _, scopes := range []string{"read,write", "write"} {
		token := strings.TrimSpace(n.Run("token", "create", "ci", "--scopes", scopes))
		try := func(flags ...string) error {
			_, err := n.Try(append([]string{"import", file, "--addr", "http://" + n.Admin, "--token", token}, flags...)...)
			return err
		}

		assert.ErrorContains(t, try("--package", "acme/docker/compose"), "docker/docker/compose", "with the scopes %s", scopes)
		assert.ErrorContains(t, try("--owner", "acme", "--package", "acme/rocket"), "use one of acme/acme/rocket, acme/rocket", "with the scopes %s", scopes)
		for _, word := range []string{"acme/compose", "acme/docker/docker/compose", "acme/acme/rocket", "acme/rocket", "Acme/Rocket"} {
			assert.NoError(t, try("--package", word), "%s with the scopes %s", word, scopes)
		}
		assert.NoError(t, try("--owner", "acme", "--package", "acme/file/rocket"), "with the scopes %s", scopes)
	}
}

func TestImportRefusesAnAmbiguousNameThatBeginsWithTheOwner(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	n.Apply(filesCatalog("https://origin.example"))
	n.Run("create", "package", "acme/docker/acme/rocket", "image=registry.example/acme/rocket")
	n.Run("create", "package", "acme/npm/acme/rocket")
	file := writeTemp(t, "events", fmt.Sprintf(`{"$time":%d}`, time.Now().Add(-time.Hour).Unix()))

	for scopes, want := range map[string]string{
		"read,write": "use one of acme/docker/acme/rocket, acme/npm/acme/rocket",
		"write":      "several packages have this name",
	} {
		token := strings.TrimSpace(n.Run("token", "create", "ci", "--scopes", scopes))

		_, err := n.Try("import", file, "--owner", "acme", "--package", "acme/rocket", "--addr", "http://"+n.Admin, "--token", token)

		assert.ErrorContains(t, err, want, "with the scopes %s", scopes)
	}
}
