package life

import (
	"os"
	"path/filepath"

	"github.com/stretchr/testify/require"
)

// damage is what happens to a file. Its value completes a sentence about the file.
type damage string

const (
	deletion   damage = "is deleted"
	truncation damage = "loses its second half"
	lostSector damage = "loses a sector"
	flippedBit damage = "has a flipped bit"
)

func (w *world) anyDamage() damage { return oneOf(w, deletion, truncation, lostSector, flippedBit) }

func (w *world) damageFile(name string, how damage) {
	w.note("%s %s", name, how)
	content, err := os.ReadFile(name)
	require.NoError(w.t, err)

	switch how {
	case deletion:
		require.NoError(w.t, os.Remove(name))
		return
	case truncation:
		content = content[:len(content)/2]
	case lostSector:
		const magic, sector = 4, 512 // bytes. With its first ones, a file still looks like Parquet
		clear(content[magic:min(magic+sector, len(content))])
	case flippedBit:
		content[len(content)*w.between(10, 90)/100] ^= 1
	}
	require.NoError(w.t, os.WriteFile(name, content, 0o600))
}

// glob returns the paths in a directory that match a pattern, in order.
func (w *world) glob(dir, pattern string) []string {
	names, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(w.t, err)
	return names
}
