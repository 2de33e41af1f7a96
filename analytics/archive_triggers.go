package analytics

import (
	"bytes"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

// archiveTriggers signals the changes that should be archived at once: saved safeguards and finished imports, from any node.
type archiveTriggers struct {
	saved, imported chan struct{} // capacity 1
	started         time.Time

	mu     sync.Mutex                // guards sealed
	sealed map[safeguard.Kind][]byte // the encrypted safeguards in the previous catalog; nil at first
}

func newArchiveTriggers() *archiveTriggers {
	return &archiveTriggers{saved: make(chan struct{}, 1), imported: make(chan struct{}, 1), started: time.Now()}
}

// noteCatalog signals t.saved if a safeguard was saved since the previous call. Comparing the encrypted values detects every save,
// because each save uses a new nonce.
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

// noteImport signals t.imported, unless the import finished before the node started. The archive's first round covers such imports.
func (t *archiveTriggers) noteImport(finished time.Time) {
	if finished.After(t.started) {
		loop.Wake(t.imported)
	}
}
