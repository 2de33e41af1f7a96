package enrich

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRestoreOmitsSaltsOfPastMonths(t *testing.T) {
	november, december := bytes.Repeat([]byte{11}, saltBytes), bytes.Repeat([]byte{12}, saltBytes)
	backup := map[string][]byte{"2026-11": november, "2026-12": december}
	tests := map[string]struct {
		now      time.Time
		existing []byte // a salt of this month that is already in the directory
		salts    map[string][]byte
		files    []string
		current  []byte // the salt in use; nil if the node creates a new one
	}{
		"in the same month": {
			now: time.Date(2026, 11, 30, 23, 0, 0, 0, time.UTC), salts: backup,
			files: []string{"salt-2026-11", "salt-2026-12"}, current: november,
		},
		"in the next month": {
			now: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), salts: backup,
			files: []string{"salt-2026-12"}, current: december,
		},
		"when both months are over":   {now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), salts: backup},
		"from a backup without salts": {now: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)},
		"with a damaged salt": {
			now:   time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC),
			salts: map[string][]byte{"2026-11": {1}, "2026-12": december},
			files: []string{"salt-2026-12"},
		},
		"with an existing salt": {
			now: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), existing: november, salts: backup,
			files: []string{"salt-2026-12"}, current: november,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "salts")
			if tt.existing != nil {
				require.NoError(t, os.Mkdir(dir, 0o700))
				require.NoError(t, writeSalt(filepath.Join(dir, "salt-2026-12"), tt.existing, true))
			}
			current, err := RestoreSalts(dir, tt.salts, tt.now)
			require.NoError(t, err)
			require.Equal(t, tt.current != nil, current, "whether there is a salt of this month")

			entries, err := os.ReadDir(dir)
			require.NoError(t, err)
			var files []string
			for _, e := range entries {
				files = append(files, e.Name())
			}
			if !slices.Equal(files, tt.files) {
				t.Errorf("files %v, want %v", files, tt.files)
			}
			s, err := openSalts(dir, nil, nil, func() time.Time { return tt.now })
			require.NoError(t, err)
			month, _ := month(tt.now)
			if got := s.Backup()[month]; tt.current != nil && !bytes.Equal(got, tt.current) {
				t.Errorf("the node uses %x, want %x", got, tt.current)
			}
			assert.Equal(t, tt.existing != nil, s.shared, "whether the salt counts as the cluster's salt")
		})
	}
}
