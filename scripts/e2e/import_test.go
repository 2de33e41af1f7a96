package e2e

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const importToken = "tgt_a-token-of-the-import-tests"

// An import interrupted by killing the node is repeated and counts once, with the command and with
// a client that sends no idempotency key.
func TestInterruptedImportCountsOnce(t *testing.T) {
	t.Parallel()
	const lines = 100_000
	n := harness.StartNodeWith(t, harness.NodeOptions{Env: []string{"TALLYGATE_ADMIN_TOKEN=" + importToken}})
	n.Apply(filesCatalog("https://origin.example"))
	var text bytes.Buffer
	for i := range lines {
		fmt.Fprintf(&text, `{"$time":%d,"$remote_address":"198.51.%d.%d","$user_agent":"curl/8.5.0","$version":"1.%d","plan":"pro","i":%d}`+"\n",
			time.Now().Add(-100*time.Hour).Unix()+int64(i), i>>8&255, i&255, i%50, i)
	}
	file := filepath.Join(t.TempDir(), "old.ndjson")
	if err := os.WriteFile(file, text.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	plain := func() (*http.Response, error) {
		req, err := http.NewRequest("POST", "http://"+n.Admin+"/v2/packages/acme/rocket/import", bytes.NewReader(text.Bytes()))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+importToken)
		req.Header.Set("Content-Type", "application/x-ndjson")
		return http.DefaultClient.Do(req)
	}
	clients := []struct {
		name string
		send func() error
	}{
		{"import command", func() error {
			_, err := n.Try("import", file, "--owner", "acme", "--package", "rocket")
			return err
		}},
		{"HTTP client", func() error {
			resp, err := plain()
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
		sent := make(chan error, 1)
		go func() { sent <- client.send() }()
		harness.WaitFor(t, "the first events of the import", func() error {
			if n.Count("select count(*) as n from events where variables['i'] = '2000'") <= round {
				return fmt.Errorf("not yet")
			}
			return nil
		})
		n.Kill()
		if err := <-sent; err == nil {
			t.Fatalf("%s: the import finished before the node was killed", client.name)
		}
		n.Start()
		start := time.Now()
		if err := client.send(); err != nil {
			t.Fatalf("%s: %v", client.name, err)
		}
		elapsed := time.Since(start)
		n.AwaitEvents()
		t.Logf("%s: second import took %v, all rows stored after %v", client.name, elapsed.Round(time.Millisecond), time.Since(start).Round(time.Millisecond))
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
		if resp := n.Get("GET", "get.acme.test", "/dl/1.0/linux.tgz"); resp.StatusCode != http.StatusFound {
			t.Fatalf("status %d", resp.StatusCode)
		}
	}
	n.AwaitEvents()
	today := time.Now().UTC().Format(time.DateOnly)
	yesterday := time.Now().UTC().AddDate(0, 0, -1).Format(time.DateOnly)
	req, err := http.NewRequest("GET", fmt.Sprintf("http://%s/v2/packages/acme/events?start_date=%s&end_date=%s", n.Admin, yesterday, today), nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+importToken)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("status %d", resp.StatusCode)
	}
	rows, err := csv.NewReader(resp.Body).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	const header = "id,type,package,pixel,version,time,referer,user_agent,platform,variables,origin_id,origin_latitude,origin_longitude,origin_country,origin_city,origin_postal,origin_connection_type,origin_company,origin_domain,dnt,confidence,endpoint_id,origin_state,mtc_quota_exceeded"
	if len(rows) != downloads+1 || !slices.Equal(rows[0], strings.Split(header, ",")) {
		t.Fatalf("%d rows, header %q", len(rows), rows[0])
	}
	ids := map[string]bool{}
	for _, row := range rows[1:] {
		ids[row[0]] = true
		if row[1] != "binary-download" || row[4] != "1.0" || row[8] != "linux" || row[19] != "false" {
			t.Errorf("row %q", row)
		}
	}
	if len(ids) != downloads {
		t.Errorf("%d different IDs, want %d", len(ids), downloads)
	}
}
