package enrich

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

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
		"in the same month":           {time.Date(2026, 11, 30, 23, 0, 0, 0, time.UTC), nil, backup, []string{"salt-2026-11", "salt-2026-12"}, november},
		"in the next month":           {time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), nil, backup, []string{"salt-2026-12"}, december},
		"when both months are over":   {time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), nil, backup, nil, nil},
		"from a backup without salts": {time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), nil, nil, nil, nil},
		"with a damaged salt":         {time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC), nil, map[string][]byte{"2026-11": {1}, "2026-12": december}, []string{"salt-2026-12"}, nil},
		"with an existing salt":       {time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), november, backup, []string{"salt-2026-12"}, november},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "salts")
			if tt.existing != nil {
				require.NoError(t, os.Mkdir(dir, 0o700))
				require.NoError(t, writeSalt(filepath.Join(dir, "salt-2026-12"), tt.existing, true))
			}
			current, err := RestoreSalts(dir, tt.salts, tt.now)
			if err != nil || current != (tt.current != nil) {
				t.Fatalf("has a salt of this month: %v, %v", current, err)
			}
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
			if s.shared != (tt.existing != nil) {
				t.Errorf("the salt is that of the cluster: %v", s.shared)
			}
		})
	}
}
