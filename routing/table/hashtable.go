package table

import (
	"hash/maphash"
	"math/bits"
)

// pages is a persistent hash table from 64-bit hashes to values. It uses extendible hashing
// (Fagin, Nievergelt, Pippenger and Strong, 1979), in which an update copies one page and the
// directory, or nothing if they were created in the same step.
//
// It is optimized for few cache misses, which dominate the cost of a match among a million rules: a lookup reads the directory,
// which is small and cached, and one line of a page. It stores hashes, not keys: callers that need to distinguish two keys with
// the same hash store both in one value. All bits of the hashes must be random, as they are with hash/maphash, and clients must
// not be able to choose them.
type pages[V any] struct {
	step uint64 // the step that created the slice in the field "few" or "dir"
	n    int
	few  []slot[V] // all slots while the table is small; the length is a power of two
	bits uint8
	dir  []*page[V] // by the first bits of the hash; several may be the same page
}

type slot[V any] struct {
	hash uint64 // 0: empty
	val  V
}

type page[V any] struct {
	step  uint64
	bits  uint8 // the number of leading bits that all hashes in the page share
	n     uint16
	slots [pageSlots]slot[V]
}

const (
	pageSlots = 256
	pageFull  = 192 // a page with more entries is split
)

// nonZero returns the hash, or 1 instead of 0.
func nonZero(hash uint64) uint64 {
	if hash == 0 {
		return 1
	}
	return hash
}

// get returns the value of a hash, or the zero value.
func (t *pages[V]) get(hash uint64) (val V) {
	slots := t.few
	if t.dir != nil {
		slots = t.dir[hash>>(64-t.bits)].slots[:]
	}

	i := find(slots, hash)
	if i >= 0 && slots[i].hash == hash {
		return slots[i].val
	}
	return val
}

// vacant reports whether there is certainly no value for a hash, by checking whether its slot is empty. If it is called for several
// hashes in a row, the CPU can fetch their slots from memory in parallel.
func (t *pages[V]) vacant(hash uint64) bool {
	slots := t.few
	if t.dir != nil {
		slots = t.dir[hash>>(64-t.bits)].slots[:]
	}
	return len(slots) == 0 || slots[int(hash)&(len(slots)-1)].hash == 0
}

// find returns the index of the slot that holds a hash, or of the empty slot where the hash belongs. It returns -1 if there are no
// slots. The search always ends, because at least one slot is always empty.
func find[V any](slots []slot[V], hash uint64) int {
	mask := len(slots) - 1
	if mask < 0 {
		return -1
	}
	i := int(hash) & mask
	for slots[i].hash != hash && slots[i].hash != 0 {
		i = (i + 1) & mask
	}
	return i
}

// update changes the value of a hash with f, which gets the current value or the zero value. If f
// returns false, the hash is removed.
func (t *pages[V]) update(step, hash uint64, f func(V) (V, bool)) {
	if t.dir == nil {
		t.updateFew(step, hash, f)
		return
	}

	p := t.own(step, hash)
	i := find(p.slots[:], hash)
	had := p.slots[i].hash == hash
	val, keep := f(p.slots[i].val)

	switch {
	case keep:
		p.slots[i] = slot[V]{hash, val}
		if !had {
			t.n++
			p.n++
			if p.n > pageFull {
				t.split(step, hash)
			}
		}
	case had:
		shift(p.slots[:], i)
		p.n--
		t.n--
		if t.n <= pageFull/2 {
			t.gather(step)
		}
	}
}

func (t *pages[V]) updateFew(step, hash uint64, f func(V) (V, bool)) {
	if t.step != step {
		t.few = append(make([]slot[V], 0, len(t.few)), t.few...)
		t.step = step
	}

	i := find(t.few, hash)
	had := i >= 0 && t.few[i].hash == hash
	var old V
	if had {
		old = t.few[i].val
	}
	val, keep := f(old)

	switch {
	case keep && had:
		t.few[i].val = val
	case keep:
		t.n++
		if t.n > pageFull {
			t.spread(step, slot[V]{hash, val})
			return
		}
		if t.n*4 > len(t.few)*3 {
			t.growFew()
		}
		t.few[find(t.few, hash)] = slot[V]{hash, val}
	case had:
		shift(t.few, i)
		t.n--
		if t.n == 0 {
			t.few = nil
		}
	}
}

// growFew doubles the small table.
func (t *pages[V]) growFew() {
	old := t.few
	t.few = make([]slot[V], max(2, 2*len(old)))
	for _, s := range old {
		if s.hash != 0 {
			t.few[find(t.few, s.hash)] = s
		}
	}
}

// spread moves the values of the small table, and one more, to pages.
func (t *pages[V]) spread(step uint64, more slot[V]) {
	p := &page[V]{step: step}
	for _, s := range append(t.few, more) {
		if s.hash != 0 {
			p.slots[find(p.slots[:], s.hash)] = s
			p.n++
		}
	}

	t.few = nil
	t.dir, t.bits = []*page[V]{p}, 0
	t.split(step, more.hash)
}

// gather moves the remaining values from the pages back to the small table.
func (t *pages[V]) gather(step uint64) {
	few := make([]slot[V], pageSlots)
	t.all(func(hash uint64, val V) bool {
		few[find(few, hash)] = slot[V]{hash, val}
		return true
	})

	t.step = step
	t.few = few
	t.dir, t.bits = nil, 0
}

// own returns the page for a hash, ready to be modified. It first copies the page and the directory, unless this step created them.
func (t *pages[V]) own(step, hash uint64) *page[V] {
	if t.step != step {
		t.dir = append(make([]*page[V], 0, len(t.dir)), t.dir...)
		t.step = step
	}

	p := t.dir[t.index(hash)]
	if p.step != step {
		c := *p
		c.step = step
		p = &c
		t.link(hash, p)
	}
	return p
}

func (t *pages[V]) index(hash uint64) int { return int(hash >> (64 - t.bits)) }

// link makes p the page for all hashes that share their first p.bits bits with the given hash.
func (t *pages[V]) link(hash uint64, p *page[V]) {
	span := 1 << (t.bits - p.bits)
	first := t.index(hash) &^ (span - 1)
	for i := first; i < first+span; i++ {
		t.dir[i] = p
	}
}

// split splits the page for a hash until no part is too full. The page must have been created in this step.
func (t *pages[V]) split(step, hash uint64) {
	for {
		p := t.dir[t.index(hash)]
		if p.n <= pageFull {
			return
		}

		if p.bits == t.bits {
			dir := make([]*page[V], 2*len(t.dir))
			for i, q := range t.dir {
				dir[2*i], dir[2*i+1] = q, q
			}
			t.dir, t.bits = dir, t.bits+1
		}

		halves := [2]*page[V]{{step: step, bits: p.bits + 1}, {step: step, bits: p.bits + 1}}
		for _, s := range p.slots {
			if s.hash != 0 {
				q := halves[s.hash>>(63-p.bits)&1]
				q.slots[find(q.slots[:], s.hash)] = s
				q.n++
			}
		}

		top := hash >> (63 - p.bits) &^ 1
		t.link(top<<(63-p.bits), halves[0])
		t.link((top|1)<<(63-p.bits), halves[1])
	}
}

// shift empties slot i and moves displaced entries up.
func shift[V any](slots []slot[V], i int) {
	mask := len(slots) - 1
	for j := (i + 1) & mask; slots[j].hash != 0; j = (j + 1) & mask {
		home := int(slots[j].hash) & mask
		if (j-home)&mask >= (j-i)&mask {
			slots[i] = slots[j]
			i = j
		}
	}
	slots[i] = slot[V]{}
}

// all calls f with every value, in no order, until it returns false.
func (t *pages[V]) all(f func(hash uint64, val V) bool) bool {
	for _, s := range t.few {
		if s.hash != 0 && !f(s.hash, s.val) {
			return false
		}
	}

	var last *page[V]
	for _, p := range t.dir {
		if p == last {
			continue
		}
		last = p
		for i := range p.slots {
			s := &p.slots[i]
			if s.hash != 0 && !f(s.hash, s.val) {
				return false
			}
		}
	}
	return true
}

// seed is random, so that nobody can choose texts with colliding hashes.
var seed = maphash.MakeSeed()

func hashOf(s string) uint64 { return maphash.String(seed, s) }

func mix(h, x uint64) uint64 { return (bits.RotateLeft64(h, 23) ^ x) * 0x9e3779b97f4a7c15 }
