package backup_test

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/keys"
)

// fullBackup returns a file with a database that can't be compressed, and that database.
func fullBackup(t *testing.T, passphrase string, size int) (file, database []byte) {
	t.Helper()
	database = make([]byte, size)
	rand.NewChaCha8([32]byte{1}).Read(database)

	var b bytes.Buffer
	require.NoError(t, backup.WriteFull(&b, passphrase, backup.Full{
		Catalog: []byte("ada@example.org"), Description: []byte("3 events"), Database: bytes.NewReader(database),
	}))
	return b.Bytes(), database
}

// readFull returns the parts of a file, one after the other.
func readFull(file []byte, passphrase string) (string, error) {
	f, err := backup.OpenFull(bytes.NewReader(file), passphrase)
	if err != nil {
		return "", err
	}
	database, err := io.ReadAll(f.Database)
	return string(f.Catalog) + string(f.Description) + string(database), err
}

func TestFullBackupsAreReadAsTheyWereWritten(t *testing.T) {
	for _, secret := range []string{passphrase, ""} {
		file, database := fullBackup(t, secret, 600_000)
		assert.True(t, backup.IsFull(bufio.NewReader(bytes.NewReader(file))), "passphrase %q: the file is recognized as a full backup", secret)
		assert.True(t, backup.Is(file), "passphrase %q: the file is recognized as a backup", secret)

		got, err := readFull(file, secret)
		require.NoError(t, err, "passphrase %q", secret)
		if want := "ada@example.org3 events" + string(database); got != want {
			t.Errorf("passphrase %q: the content differs: got %d bytes (%.40q…), want %d (%.40q…)", secret, len(got), got, len(want), want)
		}

		if readable := bytes.Contains(file, database[1000:1100]); readable != (secret == "") {
			t.Errorf("passphrase %q: the database is readable: %t", secret, readable)
		}
	}
}

// 0.9.0 refuses formats after 2.
func TestOnlyBackupsWithMonthFilesHaveFormat3(t *testing.T) {
	for format, hasMonthFiles := range map[byte]bool{2: false, 3: true} {
		var b bytes.Buffer
		require.NoError(t, backup.WriteFull(&b, "", backup.Full{Database: bytes.NewReader([]byte("rows")), HasMonthFiles: hasMonthFiles}))
		file := b.Bytes()
		assert.Equal(t, format, file[8], "format")
		assert.True(t, backup.IsFull(bufio.NewReader(bytes.NewReader(file))), "format %d is recognized as a full backup", format)

		got, err := readFull(file, "")
		assert.NoError(t, err, "format %d", format)
		assert.Equal(t, "rows", got, "content of format %d", format)

		file[8] ^= 1
		_, err = readFull(file, "")
		assert.ErrorIs(t, err, backup.ErrDamaged, "format %d with the number of the other format", format)
	}
}

func TestFullBackupsNeedTheirPassphrase(t *testing.T) {
	encrypted, _ := fullBackup(t, passphrase, 10)
	plain, _ := fullBackup(t, "", 10)
	for name, c := range map[string]struct {
		file       []byte
		passphrase string
		want       error
	}{
		"a wrong one":                 {encrypted, "another passphrase", keys.ErrPassphrase},
		"none":                        {encrypted, "", keys.ErrPassphrase},
		"one for a file that has not": {plain, passphrase, backup.ErrUnsealed},
	} {
		if _, err := readFull(c.file, c.passphrase); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestDamagedFullBackupsAreRefused(t *testing.T) {
	refused := func(what string, file []byte, secret string) {
		t.Helper()
		_, err := readFull(file, secret)
		assert.ErrorIs(t, err, backup.ErrDamaged, "%s, passphrase %q", what, secret)
		assert.ErrorContains(t, err, "copy", "%s, passphrase %q", what, secret)
	}

	small, _ := fullBackup(t, "", 100)
	for length := range small {
		refused("cut", small[:length], "")
	}

	for _, secret := range []string{passphrase, ""} {
		file, _ := fullBackup(t, secret, 200_000)
		refused("cut in the middle", file[:len(file)/2], secret)
		refused("without its last byte", file[:len(file)-1], secret)
		refused("with more after its end", append(bytes.Clone(file), "\nwarning\n"...), secret)
		for _, at := range []int{9, len(file) / 2, len(file) - 1} {
			changed := bytes.Clone(file)
			changed[at] ^= 1
			refused("with a wrong bit", changed, secret)
		}
	}
}

// A client that misses the node's error, as behind a proxy that drops trailers, must not get a file that looks whole.
func TestFailedFullBackupsAreIncomplete(t *testing.T) {
	for _, secret := range []string{passphrase, ""} {
		var file bytes.Buffer
		failure := errors.New("the analytics node has stopped")
		database := io.MultiReader(bytes.NewReader(make([]byte, 1<<20)), iotest.ErrReader(failure))
		err := backup.WriteFull(&file, secret, backup.Full{Database: database})
		require.ErrorIs(t, err, failure, "write with the passphrase %q", secret)

		_, err = readFull(file.Bytes(), secret)
		assert.ErrorIs(t, err, backup.ErrDamaged, "read with the passphrase %q", secret)
	}
}
