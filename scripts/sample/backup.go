package sample

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// BackUp writes a backup of a running node into its data directory, in place of the previous one. Without a recent backup, the
// overview would open with a warning about made-up events. These events need no real off-site copy, so BackUp declares that the
// backup is copied elsewhere.
func BackUp(ctx context.Context, dataDir string, command Command) error {
	file := filepath.Join(dataDir, "made-up.backup")
	if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if _, err := command(ctx, "backup", file, "--no-passphrase", "--copied-elsewhere"); err != nil {
		return fmt.Errorf("back up the made-up events: %w", err)
	}
	return nil
}
