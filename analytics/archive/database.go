package archive

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// firstDatabase is the ID of a database that was created before databases had IDs. It is also the default for a
// claim file that names no database.
const firstDatabase = "00000000"

// DatabaseID returns the ID of the events database in a directory. Call it before the database is opened: if the database file
// doesn't exist, DatabaseID assigns a new ID to the database that is about to be created. A copy that replaces the database
// keeps the ID, because the copy contains all events of the replaced database.
func DatabaseID(dir, database string) (string, error) {
	_, err := os.Stat(filepath.Join(dir, database))
	switch {
	case err == nil:
		id, err := os.ReadFile(filepath.Join(dir, idFile))
		if err == nil && !validID.Match(id) { // a restore would refuse file names with this ID
			return NewDatabaseID(dir)
		}
		if err == nil {
			return string(id), nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("read the ID of the events database: %w", err)
		}
		return firstDatabase, nil
	case !errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("open the events database: %w", err)
	}
	return NewDatabaseID(dir)
}

// NewDatabaseID gives the database in a directory a new ID, so that the database overwrites no existing file in an archive.
func NewDatabaseID(dir string) (string, error) {
	random := make([]byte, 4)
	rand.Read(random)
	id := hex.EncodeToString(random)

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("save the ID of the events database: %w", err)
	}
	if err := durable.WriteFile(filepath.Join(dir, idFile), []byte(id)); err != nil {
		return "", fmt.Errorf("save the ID of the events database: %w", err)
	}
	return id, nil
}

var validID = regexp.MustCompile(`^[0-9a-f]{8}$`)

// idFile stores the database ID, in the database's directory.
const idFile = "database.id"

// databaseSuffix matches the database ID before the extension of a file name. An archive's first database uses no suffix.
var databaseSuffix = regexp.MustCompile(`(-[0-9a-f]{8})\.[a-z]+$`)

// suffixOf returns the database suffix in a file name, or "" for a file of the archive's first database.
func suffixOf(name string) string {
	if m := databaseSuffix.FindStringSubmatch(name); m != nil {
		return m[1]
	}
	return ""
}

// withSuffix returns the name of a database's file in the archive.
func withSuffix(name, suffix string) string {
	extension := path.Ext(name)
	return strings.TrimSuffix(name, extension) + suffix + extension
}
