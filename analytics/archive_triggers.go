package analytics

import (
	"bytes"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

// archiveTriggers notices the changes that the archive copies at once, on whichever node they were made.
type archiveTriggers struct {
	saved, imported chan struct{} // each keeps one signal
	started         time.Time

	mu     sync.Mutex                // guards sealed
	sealed map[safeguard.Kind][]byte // the settings in the last catalog; nil before the first
}

func newArchiveTriggers() *archiveTriggers {
	return &archiveTriggers{saved: make(chan struct{}, 1), imported: make(chan struct{}, 1), started: time.Now()}
}

// noteCatalog signals if a safeguard was saved after the last catalog. Each save encrypts its value with another nonce.
func (t *archiveTriggers) noteCatalog(view *catalog.View) {
	t.mu.Lock()
	defer t.mu.Unlock()

	before := t.sealed
	t.sealed = map[safeguard.Kind][]byte{}
	for _, kind := range safeguard.Kinds {
		secret := kind.Secret(view)
		if secret == nil {
			continue
		}

		t.sealed[kind] = secret.Sealed
		if before != nil && !bytes.Equal(before[kind], secret.Sealed) {
			loop.Wake(t.saved)
		}
	}
}

// noteImport signals an import, unless it had finished when the node started. The first round waits for such imports.
func (t *archiveTriggers) noteImport(finished time.Time) {
	if finished.After(t.started) {
		loop.Wake(t.imported)
	}
}
