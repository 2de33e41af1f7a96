package peers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/enrich"
)

// Salts provides the cluster's salts. All nodes must hash with the same salt; otherwise a client
// would count once for each node that it used. The leader creates the month's salt, and a
// majority of voters saves it. Then the catalog gets its hash, which decides between two leaders.
// The salt itself must not be in the catalog, whose log and snapshots outlive the month.
type Salts struct {
	Self   string
	Peers  Peers
	Caller Caller
	// Voters returns the IDs of the nodes that vote now, the leader first if it is known.
	Voters func() []string
	Local  *enrich.Salts
	Hashes SaltHashes

	mu sync.Mutex // one agreement at a time
}

// SaltHashes are the hashes of salts in the catalog.
type SaltHashes struct {
	// Hash returns the hash of the month's salt. version is 0 if there is none.
	Hash func(month string) (hash []byte, version uint64)
	// SetHash sets it unless the version has changed.
	SetHash func(ctx context.Context, month string, hash []byte, version uint64) error
}

var errNoVoters = errors.New("most voters are not responding")

// saltRequest is for a month's salt: the one with the hash, or any of the cluster's.
type saltRequest struct {
	Month string `json:"month"`
	Hash  []byte `json:"hash,omitempty"`
	Salt  []byte `json:"salt,omitempty"` // to be kept
}

type saltResponse struct {
	Salt []byte `json:"salt"`
}

// Get is an [enrich.ClusterSalt].
func (s *Salts) Get(ctx context.Context, month string) ([]byte, error) {
	voters := s.Voters()
	if len(voters) == 0 {
		return nil, enrich.ErrNotJoined
	}
	var errs []error
	for _, node := range voters {
		salt, err := s.from(ctx, node, month)
		if err == nil {
			return salt, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

func (s *Salts) from(ctx context.Context, node, month string) ([]byte, error) {
	if node == s.Self {
		return s.agree(ctx, month)
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := ask[saltResponse](ctx, s.Caller, node, PathSalt, saltRequest{Month: month}, io.Discard)
	return r.Salt, err
}

const saltTimeout = 2 * time.Second

// agree returns the month's salt, which it creates if there is none.
func (s *Salts) agree(ctx context.Context, month string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	voters := s.Voters()
	if len(voters) == 0 {
		return nil, enrich.ErrNotJoined
	}
	others := slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return id == s.Self })
	for range 3 { // another leader may be faster
		own, _, err := s.Local.Known(month)
		if err != nil {
			return nil, err
		}
		hash, version := s.Hashes.Hash(month)
		salt := s.find(month, hash)
		if salt == nil {
			nodes := slices.Clone(others)
			for _, p := range s.Peers.Nodes() {
				if p.Alive && !p.Removed && p.ID != s.Self && !slices.Contains(nodes, p.ID) {
					nodes = append(nodes, p.ID)
				}
			}
			found, errs := askAll[saltResponse](ctx, saltTimeout, s.Caller, nodes, PathSaltHeld, saltRequest{Month: month, Hash: hash})
			for _, r := range found {
				if len(r.Salt) > 0 && (version == 0 || bytes.Equal(enrich.HashSalt(r.Salt), hash)) {
					salt = r.Salt
				}
			}
			if salt == nil && version > 0 && len(errs) > 0 {
				return nil, fmt.Errorf("%w: %w", errNoVoters, errors.Join(errs...)) // one of them may have it
			}
		}
		switch {
		case salt != nil && version > 0:
			return salt, nil
		case salt == nil && len(own) > 0:
			salt = own[0] // such as that of a single node that becomes a cluster
		case salt == nil:
			salt = enrich.NewSalt()
		}
		if err := s.Local.Keep(month, salt); err != nil {
			return nil, err
		}
		kept, errs := askAll[struct{}](ctx, saltTimeout, s.Caller, others, PathSaltKeep, saltRequest{Month: month, Salt: salt})
		if len(voters)-len(others)+len(kept) <= len(voters)/2 {
			return nil, fmt.Errorf("%w: %w", errNoVoters, errors.Join(errs...))
		}
		if err := s.Hashes.SetHash(ctx, month, enrich.HashSalt(salt), version); err != nil {
			return nil, err
		}
	}
	return nil, errors.New("the cluster's salt keeps changing")
}

// find returns this node's salt with the hash. Without a hash, it returns the one that the node
// uses, if that is the cluster's.
func (s *Salts) find(month string, hash []byte) []byte {
	salts, shared, _ := s.Local.Known(month)
	for i, salt := range salts {
		if hash == nil && shared && i == 0 || bytes.Equal(enrich.HashSalt(salt), hash) {
			return salt
		}
	}
	return nil
}

// Handlers are for other nodes.
func (s *Salts) Handlers() map[string]http.Handler {
	return map[string]http.Handler{
		PathSalt: handle(func(ctx context.Context, in saltRequest, _ io.Writer) (any, error) {
			salt, err := s.agree(ctx, in.Month)
			return saltResponse{salt}, err
		}),
		PathSaltHeld: handle(func(_ context.Context, in saltRequest, _ io.Writer) (any, error) {
			return saltResponse{s.find(in.Month, in.Hash)}, nil
		}),
		PathSaltKeep: handle(func(_ context.Context, in saltRequest, _ io.Writer) (any, error) {
			return nil, s.Local.Keep(in.Month, in.Salt)
		}),
	}
}
