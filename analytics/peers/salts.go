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

// Salts provides the cluster's salts. All nodes must hash with the same salt; otherwise a client would count once for each node
// that it used. The leader creates the month's salt, and a majority of voters saves it. Then the catalog records the salt's hash,
// which picks the winner if two leaders propose different salts. The salt itself must not be in the catalog, whose log and
// snapshots outlive the month.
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
	// Hash returns the hash of the month's salt. version is 0 if no hash is recorded.
	Hash func(month string) (hash []byte, version uint64)
	// SetHash records the hash of the month's salt, unless the catalog entry no longer has the given version.
	SetHash func(ctx context.Context, month string, hash []byte, version uint64) error
}

var errNoVoters = errors.New("most voters are not responding")

// saltRequest asks for a month's salt. If Hash is set, only the salt with that hash will do.
type saltRequest struct {
	Month string `json:"month"`
	Hash  []byte `json:"hash,omitempty"`
	Salt  []byte `json:"salt,omitempty"` // the salt to save, for PathSaltKeep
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
		salt, err := s.getFrom(ctx, node, month)
		if err == nil {
			return salt, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// getFrom runs [Salts.agree] on one voter, and returns the month's salt.
func (s *Salts) getFrom(ctx context.Context, node, month string) ([]byte, error) {
	if node == s.Self {
		return s.agree(ctx, month)
	}

	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := ask[saltResponse](ctx, s.Caller, node, PathSalt, saltRequest{Month: month}, io.Discard)
	return r.Salt, err
}

const saltTimeout = 2 * time.Second

// agree returns the cluster's salt for a month, and proposes a salt if the cluster has none yet.
//
// A successful proposal isn't final, so agree always reads the catalog again. If nodes A and B each propose a salt and both reach
// a majority, the catalog accepts only the first hash. If that is A's hash, B then fetches A's salt from a node that saved it.
func (s *Salts) agree(ctx context.Context, month string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	voters := s.Voters()
	if len(voters) == 0 {
		return nil, enrich.ErrNotJoined
	}
	others := slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return id == s.Self })

	for range 3 {
		own, _, err := s.Local.Known(month)
		if err != nil {
			return nil, err
		}
		hash, version := s.Hashes.Hash(month)
		decided := version > 0

		salt := s.findLocal(month, hash)
		if salt == nil {
			salt, err = s.findRemote(ctx, others, month, hash, decided)
			if err != nil {
				return nil, err
			}
		}
		if salt != nil && decided {
			return salt, nil
		}

		// The catalog records no hash, or no node still holds the matching salt. Propose a salt.
		if salt == nil && len(own) > 0 {
			salt = own[0] // keep the salt in use, for example when a single node becomes a cluster
		} else if salt == nil {
			salt = enrich.NewSalt()
		}
		if err := s.saveOnMajority(ctx, voters, others, month, salt); err != nil {
			return nil, err
		}
		if err := s.Hashes.SetHash(ctx, month, enrich.HashSalt(salt), version); err != nil {
			return nil, err
		}
	}
	return nil, errors.New("the cluster's salt keeps changing")
}

// findRemote asks the other voters and all live nodes for the month's salt, and returns nil if no node holds it. If decided is true,
// only the salt with the given hash counts, and findRemote returns an error instead of nil while any asked node doesn't respond.
func (s *Salts) findRemote(ctx context.Context, otherVoters []string, month string, hash []byte, decided bool) ([]byte, error) {
	nodes := slices.Clone(otherVoters)
	for _, p := range s.Peers.Nodes() {
		reachable := p.Alive && !p.Removed
		if reachable && p.ID != s.Self && !slices.Contains(nodes, p.ID) {
			nodes = append(nodes, p.ID)
		}
	}

	var salt []byte
	found, errs := askAll[saltResponse](ctx, saltTimeout, s.Caller, nodes, PathSaltHeld, saltRequest{Month: month, Hash: hash})
	for _, r := range found {
		if len(r.Salt) > 0 && (!decided || bytes.Equal(enrich.HashSalt(r.Salt), hash)) {
			salt = r.Salt
		}
	}

	if salt == nil && decided && len(errs) > 0 {
		return nil, fmt.Errorf("%w: %w", errNoVoters, errors.Join(errs...))
	}
	return salt, nil
}

// saveOnMajority saves a salt on this node and on the other voters. It returns an error unless most voters then have it.
func (s *Salts) saveOnMajority(ctx context.Context, voters, otherVoters []string, month string, salt []byte) error {
	if err := s.Local.Keep(month, salt); err != nil {
		return err
	}

	kept, errs := askAll[struct{}](ctx, saltTimeout, s.Caller, otherVoters, PathSaltKeep, saltRequest{Month: month, Salt: salt})
	ownVote := len(voters) - len(otherVoters) // 0 if this node doesn't vote
	if ownVote+len(kept) <= len(voters)/2 {
		return fmt.Errorf("%w: %w", errNoVoters, errors.Join(errs...))
	}
	return nil
}

// findLocal returns this node's salt with the given hash, or nil. If hash is nil, it returns the salt in use, provided that this
// salt is shared with the cluster.
func (s *Salts) findLocal(month string, hash []byte) []byte {
	salts, shared, _ := s.Local.Known(month)
	if hash == nil && shared && len(salts) > 0 {
		return salts[0]
	}

	for _, salt := range salts {
		if bytes.Equal(enrich.HashSalt(salt), hash) {
			return salt
		}
	}
	return nil
}

// Handlers returns the handlers with which other nodes request and save salts.
func (s *Salts) Handlers() map[string]http.Handler {
	return map[string]http.Handler{
		PathSalt: handle(func(ctx context.Context, in saltRequest, _ io.Writer) (any, error) {
			salt, err := s.agree(ctx, in.Month)
			return saltResponse{salt}, err
		}),
		PathSaltHeld: handle(func(_ context.Context, in saltRequest, _ io.Writer) (any, error) {
			return saltResponse{s.findLocal(in.Month, in.Hash)}, nil
		}),
		PathSaltKeep: handle(func(_ context.Context, in saltRequest, _ io.Writer) (any, error) {
			return nil, s.Local.Keep(in.Month, in.Salt)
		}),
	}
}
