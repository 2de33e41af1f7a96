package cluster

import (
	"fmt"
	"path/filepath"
)

// CheckRestore returns the *[Refusal] that [Restore] would return for a data directory, without changing it.
func CheckRestore(dir string, replace bool) error {
	if replace || exists(filepath.Join(dir, restoringFileName)) {
		return nil
	}
	for _, name := range []string{"raft", "keys", keyFileName, "replica"} {
		if exists(filepath.Join(dir, name)) {
			return &Refusal{fmt.Sprintf("%s already contains the data of a node (%s); to keep its events and replace its catalog, add --replace, otherwise restore into an empty --data-dir", dir, name)}
		}
	}
	return nil
}
