package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/backup"
)

func TestABackupIsComparedWithTheLastCompleteOneOfItsSeries(t *testing.T) {
	dir := t.TempDir()
	for _, f := range []struct{ name, description string }{
		{"gate-01.backup", `{"history": 1}`},
		{"gate-02.backup", `{"history": 2}`},
		{"gate-03.backup", `{"history": 3, "lacks": "events"}`},
		{"gate-04.backup", `{"history": 4, "longer": ["oslo"]}`},
		{"gate-05.backup", `{}`},
		{"gate-06.backup", `damaged`},
		{"gate-07.backup.partial", `{"history": 7}`},
		{"staging-08.backup", `{"history": 8}`},
	} {
		var content bytes.Buffer
		require.NoError(t, backup.WriteFull(&content, "", backup.Full{Description: []byte(f.description), Database: strings.NewReader("")}))
		require.NoError(t, os.WriteFile(filepath.Join(dir, f.name), content.Bytes(), 0o600))
	}

	got := lastCompleteBackup(filepath.Join(dir, "gate-100.backup"), "")
	require.NotNil(t, got, "last complete backup")
	assert.Equal(t, filepath.Join(dir, "gate-02.backup"), got.Name, "name of the last complete backup")
	assert.Equal(t, "2", string(got.History), "history of the last complete backup")

	if got := lastCompleteBackup(filepath.Join(dir, "new-01.backup"), ""); got != nil {
		t.Errorf("the first backup of a series is compared with %+v", got)
	}
}

func TestBackupsWithAnotherPassphraseAreNotReplaced(t *testing.T) {
	const passphrase = "the lost server's passphrase"
	dir := t.TempDir()

	var content bytes.Buffer
	require.NoError(t, backup.WriteFull(&content, passphrase, backup.Full{Description: []byte("{}"), Database: strings.NewReader("")}))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "gate-1.backup"), content.Bytes(), 0o600))

	for _, secret := range []string{passphrase, "the new server's passphrase", ""} {
		err := checkOldest(filepath.Join(dir, "gate-2.backup"), secret)
		if secret == passphrase {
			assert.NoError(t, err, "with the same passphrase")
		} else {
			assert.Error(t, err, "with the passphrase %q", secret)
		}
	}
}
