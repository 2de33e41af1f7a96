package e2e

import (
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const correctionsCatalog = `
organizations: [{name: acme}]
packages:
  - {owner: acme, name: rocket, type: file, domains: [get.acme.test], routes: [
      {incoming_path: "/dl/{version}", outgoing_url: "https://origin.example/{version}"},
      {incoming_path: "/nightly/{build}/rocket.tgz", outgoing_url: "https://origin.example/{build}/rocket.tgz"}]}
  - {owner: acme, name: skates, type: docker, domains: [get.acme.test], backend_registry: registry.example, repository_name: acme/skates}
`

// correctedNode is a node whose statistics are corrected.
type correctedNode struct {
	*harness.Node
	t *testing.T
}

func (n correctedNode) download(path, from string, times int) {
	for range times {
		n.Get("GET", "get.acme.test", path, "X-Forwarded-For", from, "User-Agent", "curl/8.5.0")
	}
	n.AwaitEvents()
}

// awaitRows waits until a number of events meets a condition.
func (n correctedNode) awaitRows(want int, condition string) {
	n.t.Helper()
	harness.WaitFor(n.t, fmt.Sprint(want, " events with ", condition), func() error {
		if got := n.Count("select count(*)::INTEGER from events where %s", condition); got != want {
			return fmt.Errorf("got %d", got)
		}
		return nil
	})
}

// awaitDownloads waits until the API and the views of SQL have a package's downloads.
func (n correctedNode) awaitDownloads(pkg string, want int) {
	n.t.Helper()
	harness.WaitFor(n.t, fmt.Sprint(want, " downloads of ", pkg), func() error {
		var totals struct{ Downloads int }
		if err := n.Call("GET", "/v1/reports/acme/totals?package="+pkg, nil, &totals); err != nil {
			return err
		}
		rows := n.Count("select count(*)::INTEGER from downloads where package = '%s'", pkg)
		daily := n.Count("select coalesce(sum(downloads), 0)::INTEGER from daily where package_id in (select package_id from events where package = '%s')", pkg)
		if totals.Downloads != want || rows != want || daily != want {
			return fmt.Errorf("the API has %d, the view downloads %d, and daily %d", totals.Downloads, rows, daily)
		}
		return nil
	})
}

// awaitBadge waits for the first badge of rocket. Later ones are cached for minutes.
func (n correctedNode) awaitBadge(want int) {
	n.t.Helper()
	harness.WaitFor(n.t, "the badge", func() error {
		text, err := io.ReadAll(n.Get("GET", "gateway.localhost", "/installs-badge/acme/rocket?package-type=file").Body)
		if err == nil && !strings.Contains(string(text), fmt.Sprintf("<title>downloads: %d</title>", want)) {
			err = fmt.Errorf("got %.300s, want %d downloads", text, want)
		}
		return err
	})
}

// prints runs a command, checks that its output has all parts, and returns it.
func (n correctedNode) prints(command string, parts ...string) string {
	n.t.Helper()
	out := n.Run(strings.Fields(command)...)
	for _, part := range parts {
		if !strings.Contains(out, part) {
			n.t.Fatalf("%s: %q is missing in\n%s", command, part, out)
		}
	}
	return out
}

var firstID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`).FindString

func TestFiguresAreCorrected(t *testing.T) {
	t.Parallel()
	const user, builder = "203.0.113.7", "192.0.2.9"
	n := correctedNode{harness.StartNode(t, "--trusted-proxies", "127.0.0.1", "--geo-asn", harness.ASNDatabase(t, map[string]uint32{"203.0.113.0/24": 64500})), t}
	n.Apply(correctionsCatalog)
	n.download("/dl/1.0?email=kim@acme.test", user, 2)
	n.download("/nightly/77/rocket.tgz", builder, 1)
	n.download("/dl/cheap-watches", user, 4)

	t.Log("spam is excluded, also when it is new")
	const spam = "create exclusion acme query=version=cheap-watches reason=Spam"
	n.prints(spam+" --dry-run", "takes away 4 downloads")
	spamID := firstID(n.prints(spam, "takes away 4 downloads", "Finished export files don't change"))
	n.download("/dl/cheap-watches", user, 1)
	n.awaitDownloads("rocket", 3)
	n.awaitRows(5, "uncounted = 'excluded' and not counted")
	n.awaitBadge(3)
	n.prints("get exclusions acme", spamID, "Spam")

	t.Log("a range applies permanently to new events")
	rangeID := firstID(n.prints("create exclusion acme cidr=192.0.2.0/24", "only to new events"))
	n.download("/dl/from-builder", builder, 2)
	n.prints("delete exclusion acme " + rangeID)
	n.download("/dl/1.0", builder, 1)
	n.awaitDownloads("rocket", 4)

	t.Log("an import is undone and repeated")
	n.undoAndRepeatImport()

	t.Log("stored events follow networks and overrides, and lose an erased variable")
	n.prints("create network asn=64500 network_type=business company=Globex")
	n.awaitRows(7, "package = 'rocket' and company = 'Globex' and network_type = 'business'")
	n.Apply("organizations: [{name: acme, variable_overrides: {build: version}}]")
	n.awaitRows(1, "version = '77'")
	n.awaitRows(2, "variables['email'] is not null")
	for variable, says := range map[string]string{"email": "is in 2 stored events", "emial": `similar names are not erased: "email" (2 events)`} {
		_, err := n.Try("create", "erasure", "acme", "package=rocket", "variable="+variable)
		require.ErrorContains(t, err, says, "erasing %s without --yes", variable)
		require.ErrorContains(t, err, "add --yes", "erasing %s without --yes", variable)
	}
	n.prints("create erasure acme package=rocket variable=email --yes")
	n.download("/dl/1.0?email=lee@acme.test", user, 1)
	n.awaitRows(0, "variables['email'] is not null")
	n.prints("get erasures acme", "rocket", "email")
	n.prints("get audit --query owner=acme", "exclusion", spamID, rangeID, "erasure", "email of acme/")

	t.Log("a restored node has the corrections, and can bring the spam back")
	passphrase, backup := writeTemp(t, "passphrase", "correct horse battery staple\n"), filepath.Join(t.TempDir(), "backup")
	n.Run("backup", backup, "--passphrase-file", passphrase)
	n.Stop()
	restored := &harness.Node{Dir: t.TempDir()}
	if out, err := restored.Try("restore", backup, "--passphrase-file", passphrase); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n.Node = harness.StartNodeWith(t, harness.NodeOptions{Dir: restored.Dir})
	n.awaitDownloads("rocket", 5)
	n.awaitDownloads("skates", 2)
	n.awaitRows(0, "variables['email'] is not null")

	n.prints("delete exclusion acme " + spamID)
	n.awaitDownloads("rocket", 10)
	n.awaitRows(2, "uncounted = 'excluded' and version = 'from-builder'")
	n.awaitBadge(10)
}

// undoAndRepeatImport leaves two imported pulls of skates.
func (n correctedNode) undoAndRepeatImport() {
	var lines strings.Builder
	for i, address := range []string{"198.51.100.1", "198.51.100.1", "198.51.100.2"} { // the first two are one pull
		fmt.Fprintf(&lines, `{"$time":%d,"$remote_address":%q,"$user_agent":"docker/27.0.1","$version":"1.0"}`+"\n", time.Now().Add(-72*time.Hour).Unix()+int64(i), address)
	}
	command := "import --owner acme --package skates " + writeTemp(n.t, "pulls.ndjson", lines.String())

	out := n.prints(command, "3 events imported")
	_, undo, _ := strings.Cut(out, "to undo it: tallygate ")
	n.awaitDownloads("skates", 2)
	n.prints("get imports acme", firstID(out))
	first := firstID(n.prints(undo, "takes away 2 downloads", "$unique_id"))
	n.awaitDownloads("skates", 0)

	_, undo, _ = strings.Cut(n.prints(command, "3 events imported"), "to undo it: tallygate ")
	n.awaitDownloads("skates", 2)
	second := firstID(n.prints(undo, "takes away 2 downloads"))
	n.awaitDownloads("skates", 0)

	n.prints("delete exclusion acme " + first)
	n.prints("delete exclusion acme " + second)
	n.awaitDownloads("skates", 2)
	n.awaitRows(3, "package = 'skates'")

	_, err := n.Try("create", "exclusion", "acme", "import=unknown")
	assert.ErrorContains(n.t, err, "tallygate get imports acme", "an unknown import")
}
