package webapi

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Batch collects changes of a [Store] that take effect together or not at all. [Batch.Commit] returns their first error.
type Batch struct {
	store *Store
	ops   []catalog.Op
	err   error
}

// NewBatch returns an empty batch.
func (s *Store) NewBatch() *Batch { return &Batch{store: s} }

// Put stores a value, as [Store.Save] does.
func (b *Batch) Put(name string, value any) {
	sealed, err := b.store.Seal(name, value)
	b.put(name, sealed, err)
}

// PutBytes stores data that the caller has encoded. [Sealer.Open] returns it again.
func (b *Batch) PutBytes(name string, data []byte) {
	sealed, err := b.store.Sealer.Seal(b.store.View(), name, data)
	b.put(name, sealed, err)
}

func (b *Batch) put(name string, sealed []byte, err error) {
	if len(sealed) > catalog.MaxSecretBytes {
		err = ErrTooLarge
	}

	secret := &catalog.Secret{ID: catalog.NewID(), Name: name, Sealed: sealed}
	if old := b.store.View().SecretByName(name); old != nil {
		secret.ID = old.ID
	}
	b.ops, b.err = append(b.ops, catalog.Op{Secret: secret}), cmp.Or(b.err, err)
}

// Delete deletes a value, if it exists.
func (b *Batch) Delete(name string) {
	if secret := b.store.View().SecretByName(name); secret != nil {
		b.ops = append(b.ops, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindSecret, ID: secret.ID}})
	}
}

// Commit applies the changes. It succeeds only while this node is the leader in the given term.
func (b *Batch) Commit(ctx context.Context, term uint64) error {
	if b.err != nil || len(b.ops) == 0 {
		return b.err
	}
	result, err := b.store.ProposeAs(ctx, term, catalog.NewCommand(time.Now(), b.store.Actor, b.ops...))
	return errors.Join(err, result.Err())
}
