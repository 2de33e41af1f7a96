// Package catalog is the state that all nodes share: organizations, users, packages with their
// routes, domains, pixels, collections, tokens and settings.
//
// It is deterministic and does no I/O. A change is a [Command]. All conditions (uniqueness,
// preconditions, duplicates) are evaluated in [Store.Apply], with the same result on every
// node, while IDs and times are chosen by the proposer and are part of the command. Package
// consensus sends commands between nodes; package routing interprets routes.
//
// The state is one immutable database per version, created from the previous one by copying
// only the changed paths. Replicas compare (version, digest): the version is the number of
// applied commands, and the digest is a chained hash of their encodings. Neither includes
// rejected commands, so these must not change anything.
//
// Other packages decide whether an actor may make a change (the API), which domain names belong
// to the gateway ([CheckReserved], called by the proposer), whether routes overlap
// (routing/table warns), and when expired sessions and links are deleted (the node).
//
// Objects returned by a [View] are shared and must not be modified.
package catalog

import (
	"crypto/sha256"
	"io"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Store contains the current state of the catalog. Readers use a [View], which is immutable and
// never blocks. Apply and Restore change the state.
//
// A Store is safe for concurrent use.
type Store struct {
	mu   sync.Mutex // serializes Apply and Restore
	view atomic.Pointer[View]
}

// NewStore returns an empty catalog at version zero.
func NewStore() *Store {
	s := new(Store)
	s.view.Store(&View{db: newDatabase()})
	return s
}

// StoreAt returns a store that starts from a view, which itself never changes. Replicas use it
// to try commands before they serve the result.
func StoreAt(v *View) *Store {
	s := new(Store)
	s.view.Store(v)
	return s
}

// View returns the state after the last applied command.
func (s *Store) View() *View { return s.view.Load() }

// Apply validates a command and, if it is valid, applies all of it. The result depends only on
// the state and the command, so it is the same on every replica.
//
// A rejected command changes nothing, not even the remembered command IDs: if it is applied
// again, it is validated again. A command whose ID was applied before returns the first result
// and changes nothing.
//
// Operations take effect in order, and each sees the effects of earlier ones. Dependent objects
// follow: the objects of a renamed owner get its new name, a deleted user's tokens, sessions
// and links are deleted, and the pixels of a deleted package remain without one.
//
// The objects of cmd become part of the catalog and must not be modified afterwards. The
// changes contain each object once, with its state before and after the command.
func (s *Store) Apply(cmd *Command) (Result, []Change) { return s.ApplyEncoded(cmd, nil) }

// ApplyEncoded is like Apply, for callers that already have the command's encoding from
// [EncodeCommand]. If encoded is nil, it is created.
func (s *Store) ApplyEncoded(cmd *Command, encoded []byte) (Result, []Change) {
	s.mu.Lock()
	defer s.mu.Unlock()

	next, result, changes := s.view.Load().apply(cmd, encoded, true)
	if next != nil {
		s.view.Store(next)
	}
	return result, changes
}

// WriteSnapshot writes the current state; see [View.WriteSnapshot].
func (s *Store) WriteSnapshot(w io.Writer) error { return s.View().WriteSnapshot(w) }

// Restore replaces the state with the content of a snapshot. After an error, the state is unchanged. Errors:
// [ErrSnapshotDamaged], [ErrSnapshotFormat], and any error from reading r.
func (s *Store) Restore(r io.Reader) error {
	v, err := readSnapshot(r)
	if err != nil {
		return err
	}

	s.Reset(v)
	return nil
}

// Reset replaces the state with a view.
func (s *Store) Reset(v *View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.view.Store(v)
}

// Validate returns the errors that Apply would return if the command were applied to the view
// now. It allows errors to be reported early; Apply still decides.
func Validate(v *View, cmd *Command) []*Error {
	_, result, _ := v.apply(cmd, nil, false)
	return result.Errors
}

// apply applies a command to the view. next is nil if the command changes nothing, because it was
// rejected or applied before. Without audit, next is only valid for a preview.
func (v *View) apply(cmd *Command, encoded []byte, audit bool) (next *View, result Result, changes []Change) {
	rejected := func(errs ...*Error) (*View, Result, []Change) {
		return nil, Result{Version: v.version, Errors: errs}, nil
	}

	inUse := v.Format()
	if !audit {
		inUse = Format // the first command of a newer format raises it
	}
	if err := checkFormat(cmd.Format, inUse); err != nil {
		return rejected(err)
	}

	if version, ok := v.Applied(cmd.ID); ok {
		return nil, Result{Version: version}, nil
	}

	tx := newTransaction(v, cmd)
	tx.catalogFormat = inUse
	mayRun := tx.checkCommand(cmd)
	if mayRun {
		tx.run(cmd.Ops)
	}
	if len(tx.errors) > 0 {
		return rejected(tx.errors...)
	}

	if encoded == nil {
		var err error
		encoded, err = EncodeCommand(cmd)
		if err != nil {
			return rejected(&Error{Code: CodeCommandInvalid, Message: err.Error()})
		}
	}
	if len(encoded) > MaxCommandBytes {
		return rejected(sizeError(len(encoded)))
	}

	tx.recordPast(cmd.Ops)
	if len(tx.errors) > 0 {
		return rejected(tx.errors...)
	}

	tx.db.freeze()
	changes = remaining(tx.changes)
	next = &View{
		db:         tx.db,
		version:    tx.next,
		digest:     chainDigest(v.digest, encoded),
		counts:     v.countsAfter(changes),
		remembered: v.remembered.add(applied{id: cmd.ID, version: tx.next}),
	}
	if audit {
		next.audit = v.audit.append(tx.auditOf(cmd, v, changes))
	}
	return next, Result{Version: next.version}, changes
}

// countsAfter returns the number of objects of each kind after changes to the view.
func (v *View) countsAfter(changes []Change) [len(kinds)]int {
	counts := v.counts
	for _, ch := range changes {
		switch {
		case ch.Before == nil:
			counts[kindIndex(ch.Kind)]++
		case ch.After == nil:
			counts[kindIndex(ch.Kind)]--
		}
	}
	return counts
}

// chainDigest returns the digest after a command: a hash of the previous digest and the command's
// canonical encoding.
func chainDigest(digest [32]byte, command []byte) [32]byte {
	h := sha256.New()
	h.Write(digest[:])
	h.Write(command)
	return [32]byte(h.Sum(nil))
}

// ValidateOps is [Validate] for operations that may be too many for one command. It returns the
// errors that Apply would return if they were applied in order. Each operation sees the effects
// of earlier ones, even of those with errors. [Error.Op] is the index into ops.
func ValidateOps(v *View, actor Actor, now time.Time, ops []Op) []*Error {
	tx := newTransaction(v, &Command{Format: Format, Actor: actor, Time: now})
	tx.run(ops)
	return tx.errors
}

// Preview returns the catalog as it would be after some operations, and the changes. Operations
// with errors are included.
func (v *View) Preview(actor Actor, now time.Time, ops []Op) (next *View, changes []Change) {
	tx := newTransaction(v, &Command{Format: Format, Actor: actor, Time: now})
	tx.run(ops)
	tx.db.freeze()
	return &View{db: tx.db, version: tx.next}, remaining(tx.changes)
}

// With is like [View.Preview] for an operator, but the result also includes the records that [View.IDs] needs. Before
// [PastFormat], these records are derived from the audit log, to which With adds only the entries about owners and exclusions.
func (v *View) With(ops []Op) *View {
	cmd := &Command{Format: Format, Actor: Actor{Kind: "local", Operator: true}}
	tx := newTransaction(v, cmd)
	tx.run(ops)
	tx.recordPast(ops)
	tx.db.freeze()

	// Invalid packages may have values that can't be encoded, and don't decide who inherits.
	changes := slices.DeleteFunc(remaining(tx.changes), func(ch Change) bool { return !ch.ConcernsOwners() && ch.Kind != KindExclusion })
	return &View{db: tx.db, version: tx.next, audit: v.audit.append(tx.auditOf(cmd, v, changes))}
}

// Try returns the catalog after a command, and the changes, for a preview. Its digest and audit
// log are not valid for other nodes. errs contains the errors that Apply would return; next is
// nil in that case.
func (v *View) Try(cmd *Command) (next *View, changes []Change, errs []*Error) {
	next, result, changes := v.apply(cmd, nil, false)
	return next, changes, result.Errors
}

// Branch returns a state that starts a separate history, for a new cluster that is restored from a backup of
// this catalog. Each object is passed to edit, which gets a pointer to a catalog type and returns it, a
// replacement of the same type and ID, or nil to leave it out. The remaining objects keep their times and
// versions, and the catalog its version, so that clients' cached objects stay valid.
//
// Nothing is validated again, so edit must preserve the invariants of Apply. seed identifies
// the new history. It is part of the digest, so that replicas of this or another branch don't
// accept the new state as their own.
func (v *View) Branch(seed []byte, edit func(object any) any) *View {
	return v.branch(seed, nil, edit)
}

// branch is [View.Branch] with further objects, whose IDs must be new.
func (v *View) branch(seed []byte, added []object, edit func(object any) any) *View {
	next := &View{db: newDatabase(), version: v.version, audit: v.audit, remembered: v.remembered}
	for i, kind := range kinds {
		all := slices.Collect(v.objects(kind))
		for _, obj := range added {
			if obj.kind() == kind {
				all = append(all, obj)
			}
		}

		for _, obj := range all {
			after, ok := edit(obj).(object)
			if !ok {
				continue
			}
			if after.kind() != kind || after.id() != obj.id() {
				panic("catalog: a branch must not turn " + string(kind) + " " + obj.id() + " into another object")
			}

			next.db.replace(i, nil, after)
			for _, key := range after.attached() {
				next.db.use(key, +1)
			}
			next.counts[i]++
		}
	}

	next.db.freeze()
	next.digest = branchDigest(v.digest, seed)
	return next
}

func branchDigest(digest [32]byte, seed []byte) [32]byte {
	h := sha256.New()
	h.Write([]byte("tallygate branch\x00"))
	h.Write(digest[:])
	h.Write(seed)
	return [32]byte(h.Sum(nil))
}

// applied is an applied command and the version after it.
type applied struct {
	id      string
	version uint64
}

// remembered contains the latest commands in order, at least [RememberedCommands] of them. It is
// immutable: add returns another one, which shares all full chunks. (A table of the database would
// take a third of the time of Apply.)
type remembered struct {
	chunks []*rememberedChunk // full ones
	recent []applied          // fewer than a chunk
}

const rememberedPerChunk = 128

type rememberedChunk struct {
	commands []applied
	versions map[string]uint64 // by ID
}

// add returns a copy with one more command.
func (r remembered) add(a applied) remembered {
	recent := make([]applied, len(r.recent), len(r.recent)+1)
	copy(recent, r.recent)
	recent = append(recent, a)
	if len(recent) < rememberedPerChunk {
		return remembered{chunks: r.chunks, recent: recent}
	}

	full := &rememberedChunk{commands: recent, versions: make(map[string]uint64, len(recent))}
	for _, a := range recent {
		full.versions[a.id] = a.version
	}

	chunks := r.chunks
	for len(chunks) > 0 && !isRemembered(chunks[0].commands[rememberedPerChunk-1], a.version) {
		chunks = chunks[1:]
	}
	return remembered{chunks: append(slices.Clone(chunks), full)}
}

// isRemembered reports whether a command is among the last [RememberedCommands] at the given catalog version. The chunks may also
// contain older commands, which differ between replicas and must be ignored.
func isRemembered(a applied, at uint64) bool { return a.version+RememberedCommands > at }

// find returns the version after a command, if it is among the latest.
func (r *remembered) find(id string, at uint64) (version uint64, ok bool) {
	for _, a := range slices.Backward(r.recent) {
		if a.id == id {
			return a.version, isRemembered(a, at)
		}
	}

	for _, chunk := range slices.Backward(r.chunks) {
		if version, ok := chunk.versions[id]; ok {
			return version, isRemembered(applied{version: version}, at)
		}
	}
	return 0, false
}

// at returns the latest commands at a version, in order.
func (r *remembered) at(version uint64) iter.Seq[applied] {
	return func(yield func(applied) bool) {
		for _, chunk := range append(slices.Clone(r.chunks), &rememberedChunk{commands: r.recent}) {
			for _, a := range chunk.commands {
				if isRemembered(a, version) && !yield(a) {
					return
				}
			}
		}
	}
}
