package webapi

import (
	"bytes"
	"compress/flate"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Store keeps values in the catalog as secrets that contain compressed JSON. It is safe for concurrent use.
type Store struct {
	View      func() *catalog.View
	ProposeAs func(ctx context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error)
	Sealer    Sealer
	Actor     catalog.Actor
	Logger    *slog.Logger

	// Token raises GitHub's limit from 60 to 5,000 requests per hour. If it is empty, the operator's credential for github.com is
	// used, if any.
	Token string
}

// Sealer encrypts secrets of the catalog.
type Sealer interface {
	Seal(view *catalog.View, name string, plain []byte) ([]byte, error)
	Open(view *catalog.View, name string, sealed []byte) ([]byte, error)
}

// ErrTooLarge is returned for a value that doesn't fit into a secret.
var ErrTooLarge = errors.New("too large for the catalog")

// maxDecoded limits the decompressed size of a value, so that a damaged value can't exhaust the memory.
const maxDecoded = 16 << 20

// Load decodes the value that is stored under a name. If no such value exists, it leaves the destination unchanged and returns
// nil.
func (s *Store) Load(name string, into any) error { return s.LoadFrom(s.View(), name, into) }

// LoadFrom is [Store.Load] for one state of the catalog.
func (s *Store) LoadFrom(view *catalog.View, name string, into any) error {
	secret := view.SecretByName(name)
	if secret == nil {
		return nil
	}
	data, err := s.Sealer.Open(view, name, secret.Sealed)
	if err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(flate.NewReader(bytes.NewReader(data)), maxDecoded)).Decode(into)
}

// Seal encodes, compresses and encrypts a value for storage in the secret with the given name.
func (s *Store) Seal(name string, value any) ([]byte, error) {
	var data bytes.Buffer
	w, _ := flate.NewWriter(&data, flate.BestCompression) // the level is valid
	if err := errors.Join(json.NewEncoder(w).Encode(value), w.Close()); err != nil {
		return nil, err
	}
	return s.Sealer.Seal(s.View(), name, data.Bytes())
}

// Save stores a value. It succeeds only while this node is the leader in the given term.
func (s *Store) Save(ctx context.Context, term uint64, name string, value any) error {
	b := s.NewBatch()
	b.Put(name, value)
	return b.Commit(ctx, term)
}

// Delete deletes a stored value. It succeeds only while this node is the leader in the given term.
func (s *Store) Delete(ctx context.Context, term uint64, secret *catalog.Secret) error {
	b := s.NewBatch()
	b.Delete(secret.Name)
	return b.Commit(ctx, term)
}

// GitHubToken returns the token for GitHub, or "". The operator sets it in a file or as a credential.
func (s *Store) GitHubToken() string {
	view := s.View()
	cr := view.CredentialFor("", "github.com")
	if s.Token != "" || cr == nil {
		return s.Token
	}
	token, err := s.Sealer.Open(view, cr.SealedName(), cr.Sealed)
	if err != nil {
		s.Logger.Warn("cannot decrypt the token for GitHub", "err", err)
	}
	return string(token)
}
