package membership

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// SetMeta changes the metadata that this node announces, except the catalog's version and digest, which Options.Head returns.
// Changes within 200 ms are combined. If the result can't be announced, it returns [ErrMeta] and changes nothing. The function
// change is called under a lock and must not call this package.
func (m *Membership) SetMeta(change func(*Meta)) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	next := m.meta.clone()
	change(&next)
	next.ID = m.opts.NodeID
	encoded, err := next.encode()
	if err != nil {
		return err
	}

	if !equalExceptHead(m.meta, next) {
		m.urgent = true
	}
	m.meta, m.encoded = next, encoded
	if m.urgent {
		loop.Wake(m.metaChanged)
	}
	return nil
}

// announce gossips changed metadata: immediately, or every few seconds if only the catalog's
// version has changed, because probes and state syncs contain that too.
func (m *Membership) announce() {
	var last time.Time
	announced := m.opts.Head()
	for {
		interval := max(headGap, time.Duration(m.present.Load())*30*time.Millisecond)
		wait := time.NewTimer(interval)
		select {
		case <-m.ctx.Done():
			wait.Stop()
			return
		case <-m.metaChanged:
			wait.Stop()
			gap := time.Until(last.Add(metaGap))
			if gap > 0 && loop.Sleep(m.ctx, gap) != nil {
				return
			}
		case <-wait.C:
		}

		head := m.refreshHead()
		m.mu.Lock()
		due := m.urgent || head != announced
		m.mu.Unlock()

		if due {
			m.update(time.Nanosecond)
			last = time.Now()
			announced = head
		}
	}
}

// update makes memberlist gossip the metadata, and waits until that is done or the timeout has
// passed.
func (m *Membership) update(timeout time.Duration) {
	m.updating.Lock()
	defer m.updating.Unlock()

	m.mu.Lock()
	m.urgent = false
	m.mu.Unlock()
	if err := m.list.UpdateNode(timeout); err != nil && timeout > metaGap {
		m.logs.Warn("update", "cannot confirm that other nodes received new metadata", "err", err)
	}
}

// refreshHead copies the catalog's state into the metadata.
func (m *Membership) refreshHead() Head {
	h := m.opts.Head()
	// The two fields are of bounded size, but a long name may leave no room for them.
	if err := m.SetMeta(func(meta *Meta) { meta.CatalogVersion, meta.Digest = h.Version, h.Digest }); err != nil {
		m.logs.Warn("meta", "cannot announce the catalog version", "err", err)
	}
	return h
}

var errHead = errors.New("invalid catalog state announced")

// headVersion is the first byte of an encoded head.
const headVersion = 1

// appendHead appends the version as uvarint, and the digest.
func appendHead(b []byte, h Head) []byte {
	return append(binary.AppendUvarint(b, h.Version), h.Digest[:]...)
}

func readHead(b []byte) (Head, error) {
	var h Head
	v, n := binary.Uvarint(b)
	if n <= 0 || len(b)-n < len(h.Digest) { // more may follow, from a newer node
		return h, errHead
	}
	h.Version = v
	copy(h.Digest[:], b[n:])
	return h, nil
}

// encodeAck encodes the data that is added to probe responses, which already identify the
// sender.
func encodeAck(h Head) []byte {
	return appendHead(append(make([]byte, 0, 20), headVersion), h)
}

func decodeAck(b []byte) (Head, error) {
	if len(b) == 0 || b[0] != headVersion {
		return Head{}, errHead
	}
	return readHead(b[1:])
}

// encodeSync encodes the data that is added to state syncs: the node's ID and its head.
func encodeSync(id string, h Head) []byte {
	b := append(make([]byte, 0, 24+len(id)), headVersion)
	b = binary.AppendUvarint(b, uint64(len(id)))
	return appendHead(append(b, id...), h)
}

func decodeSync(b []byte) (id string, h Head, err error) {
	if len(b) == 0 || b[0] != headVersion {
		return "", h, errHead
	}
	length, n := binary.Uvarint(b[1:])
	if b = b[1+max(n, 0):]; n <= 0 || length == 0 || length > uint64(len(b)) {
		return "", h, errHead
	}
	h, err = readHead(b[length:])
	return string(b[:length]), h, err
}
