package engines

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// Version 0.5.0 seals the months, and begins a log whose times have the type timestamp.
func TestASealedArchiveOfAnEarlierReleaseStaysWhole(t *testing.T) {
	harness.Long(t, "starts a Trino cluster")
	harness.NeedsSandbox(t)
	harness.Needs(t, "trino-server", "deltalake-python")

	dir := t.ArtifactDir()
	in := &installation{t: t, url: dir, dir: dir}
	in.sealWithRelease("d301c647")
	totals := in.askNode(totalsByDay)

	in.trino = startTrino(t)
	in.createViews()
	versions := in.askTrino(byVersion)

	expectWhole := func(what, typeOfTime string) {
		t.Helper()
		passphrase := in.flags[slices.Index(in.flags, "--archive-passphrase-file")+1]
		harness.Command(t, harness.Binary(), "restore", dir, "--dry-run", "--passphrase-file", passphrase) // reads the sealed files too

		in.expectSame(what, byDay, totalsByDay)
		assert.Equal(t, totals, in.askNode(totalsByDay), "%s: the node's totals by day must stay as the release left them", what)
		assert.Equal(t, versions, in.askTrino(byVersion), "%s: Trino's figures by version must stay as the release left them", what)

		if got := in.askTrino("SELECT typeof(max(time)) FROM events")[0]; got != typeOfTime {
			t.Errorf("%s: times have the type %s, want %s", what, got, typeOfTime)
		}
	}
	const withZone, withoutZone = "timestamp(3) with time zone", "timestamp(6)"

	in.node.ChangeOptions(func(o *harness.NodeOptions) { o.Binary = "" })
	expectWhole("after the upgrade", withZone)

	in.eraseSealedAddresses()
	expectWhole("after the erasure", withZone)

	in.restore()
	expectWhole("after a restore", withZone)

	in.recreateLog()
	expectWhole("with a new log", withoutZone)

	in.commitUntilCheckpoint("rocket")
	in.removeCommitsBeforeCheckpoint()
	in.expectSame("from a checkpoint", byDay, totalsByDay)
	in.expectDeltaRS()
}

func (in *installation) sealWithRelease(commit string) {
	passphrase := filepath.Join(in.t.TempDir(), "passphrase")
	writeLines(in.t, passphrase, "a passphrase for the test")

	in.flags = []string{"--retention", "90d", "--archive-retention", "0", "--archive-url", in.url, "--archive-passphrase-file", passphrase}
	in.node = harness.StartNodeWith(in.t, harness.NodeOptions{
		Dir: dataOfFirstRelease(in.t), Binary: harness.Released(in.t, commit), Args: append([]string{"--name", "a"}, in.flags...),
	})
	in.importDownloads("rocket", 220)
	in.awaitSealedMonths()
}

// eraseSealedAddresses erases the variable email while Trino reads the table.
func (in *installation) eraseSealedAddresses() {
	const addresses = "SELECT count(element_at(variables, 'email')) FROM events WHERE time < now() - INTERVAL '123' DAY"
	stop := in.queryAllTheTime()
	defer stop()

	preview, err := in.node.Fetch(http.MethodPost, "/v1/owners/acme/erasures/preview", map[string]string{"package": "rocket", "variable": "email"})
	require.NoError(in.t, err)
	if !strings.Contains(string(preview), "tallygate erase-sealed") {
		in.t.Errorf("an erasure doesn't name the command for sealed months:\n%s", preview)
	}
	in.node.Run("create", "erasure", "acme", "package=rocket", "variable=email", "--yes")

	in.t.Log(in.node.Run("erase-sealed"))
	if in.askTrino(addresses)[0] == "0" {
		in.t.Error("the addresses are gone without --yes")
	}

	in.t.Log(in.node.Run("erase-sealed", "--yes"))
	if left := in.askTrino(addresses)[0]; left != "0" {
		in.t.Errorf("sealed months still have %s addresses", left)
	}
}

// recreateLog takes the steps of the guide "Analyze elsewhere".
func (in *installation) recreateLog() {
	in.node.Stop()
	require.NoError(in.t, os.RemoveAll(filepath.Join(in.dir, "_delta_log")))
	in.round()

	in.askTrino("CALL delta.system.unregister_table('tallygate', 'recorded_events')")
	in.askTrino("CALL delta.system.unregister_table('tallygate', 'names')")
	in.askTrino("CALL delta.system.flush_metadata_cache()")
	in.createViews()
}
