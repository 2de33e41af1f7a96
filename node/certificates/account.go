package certificates

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/caddyserver/certmagic"
	"github.com/mholt/acmez/v3/acme"
)

// accountSecret is the content of the secret accountName. After a rotation of the cluster's key, the account gets a new key too,
// because anyone with the old cluster key could read the old account key. The same applies to a restored cluster, which has a key
// of its own, once it is resumed.
type accountSecret struct {
	Cluster string `json:"cluster,omitempty"` // ID of the cluster that made the newest key; empty in 0.2.0 and older

	Key        string `json:"key"`                  // PEM
	Generation int    `json:"generation,omitempty"` // generation of the cluster's key when Key was made; 0: the first

	Next           string   `json:"next,omitempty"`            // PEM: the new key, while it is registered with the issuers
	NextGeneration int      `json:"next_generation,omitempty"` // of the cluster's key when Next was made; 0: unknown, from 0.2.0 or older
	Moved          []string `json:"moved,omitempty"`           // directories of issuers that already use the new key
}

// account is the account's key as this node last read it.
type account struct {
	accountSecret
	version    uint64
	key, next  crypto.Signer // next may be nil
	thumbprint string        // RFC 7638
}

// at returns the key that the issuer with this directory knows.
func (a *account) at(directory string) crypto.Signer {
	if a.next != nil && slices.Contains(a.Moved, directory) {
		return a.next
	}
	return a.key
}

// account reads the account's key. It returns nil without an error if none exists yet.
func (i *Issuer) account() (*account, error) {
	view := i.store.opts.View()
	secret := view.SecretByName(accountName)
	if secret == nil {
		return nil, nil
	}
	if a := i.read.Load(); a != nil && a.version == secret.Version {
		return a, nil
	}

	a := &account{version: secret.Version}
	if _, err := unseal(view, i.store.opts.Sealer, accountName, &a.accountSecret); err != nil {
		return nil, err
	}
	if cluster := view.Cluster(); a.Cluster == "" && cluster != nil {
		a.Cluster = cluster.ClusterID
		if secret.UpdatedAt.Before(cluster.CreatedAt) {
			a.Cluster = "restored"
		}
	}

	var err error
	a.key, err = certmagic.PEMDecodePrivateKey([]byte(a.Key))
	if err != nil {
		return nil, err
	}
	if a.Next != "" {
		a.next, err = certmagic.PEMDecodePrivateKey([]byte(a.Next))
		if err != nil {
			return nil, err
		}
	}

	// During a key change, the issuers may know different keys. HTTP-01 then works only for the first issuer.
	key := a.key
	if list := i.directories(); len(list) > 0 { // other nodes may ask the leader even if it has no issuers
		key = a.at(list[0])
	}
	a.thumbprint, err = (&acme.Account{PrivateKey: key}).Thumbprint()
	if err != nil {
		return nil, err
	}

	i.read.Store(a)
	return a, nil
}

// newKey returns a new private key, also in PEM.
func newKey() (key crypto.Signer, text string, err error) {
	key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, "", err
	}
	encoded, err := certmagic.PEMEncodePrivateKey(key)
	return key, string(encoded), err
}

// makeAccount creates the account's key if the cluster has none.
func (t *term) makeAccount() error {
	if a, err := t.i.account(); a != nil || err != nil {
		return err
	}
	_, key, err := newKey()
	if err != nil {
		return err
	}
	id, generation := t.cluster()
	return t.putAccount(accountSecret{Cluster: id, Key: key, Generation: generation}, 0)
}

// putAccount stores the account's keys if the stored version is still the given one.
func (t *term) putAccount(a accountSecret, version uint64) error {
	op, err := sealOp(t.view(), t.i.store.opts.Sealer, accountName, a)
	if err != nil {
		return err
	}
	op.IfVersion = &version
	result, err := t.i.propose(t.ctx, t.number, op)
	return errors.Join(err, result.Err())
}

// cluster returns the cluster's ID and the generation of its key. The generation is 0 during a key rotation.
func (t *term) cluster() (id string, generation int) {
	cluster := t.view().Cluster()
	switch {
	case cluster == nil:
		return "", 0
	case cluster.Rotation != nil:
		return cluster.ClusterID, 0
	}
	return cluster.ClusterID, cluster.KeyGeneration
}

// moveAccount gives the account a new key if one is due (RFC 8555, section 7.3.5). Each step is
// stored before the next, so that another leader can continue. Orders in progress may fail, and
// are retried.
func (t *term) moveAccount() error {
	if t.i.store.opts.View().Setup().Paused {
		return nil // the original cluster may still use the key
	}

	a, err := t.i.account()
	id, generation := t.cluster()
	if a == nil || err != nil || generation == 0 {
		return err
	}

	// During a key change, Generation still belongs to the old account key, so it is compared only if a.next is nil. In a
	// restored cluster, the old value comes from the original cluster, and may be higher than the current generation.
	isCurrent := a.next == nil && a.Cluster == id && generation <= max(a.Generation, 1)
	if isCurrent {
		return nil
	}

	if a.next == nil {
		changed := a.accountSecret
		changed.Cluster, changed.NextGeneration = id, generation
		_, changed.Next, err = newKey()
		if err != nil {
			return err
		}
		if err := t.putAccount(changed, a.version); err != nil {
			return err
		}
	}

	for _, issuer := range t.authorities {
		a, err = t.i.account()
		if err != nil {
			return err
		}
		if slices.Contains(a.Moved, issuer.directory) {
			continue
		}

		if err := issuer.move(t.ctx, a.key, a.next); err != nil {
			return fmt.Errorf("%s: %w", issuer.host(), err)
		}

		changed := a.accountSecret
		changed.Moved = append(slices.Clone(a.Moved), issuer.directory)
		if err := t.putAccount(changed, a.version); err != nil {
			return err
		}
		issuer.forget()
	}

	a, err = t.i.account()
	if err != nil {
		return err
	}
	// If the new account key came from another cluster's backup, or the cluster's key was rotated meanwhile, the next check
	// replaces the account key again.
	if err := t.putAccount(accountSecret{Cluster: a.Cluster, Key: a.Next, Generation: a.NextGeneration}, a.version); err != nil {
		return err
	}
	t.i.store.opts.Logger.Info("ACME account key changed")
	return nil
}

// move registers another key for the account with the issuer.
func (a *authority) move(ctx context.Context, from, to crypto.Signer) error {
	if _, err := a.client.GetAccount(ctx, acme.Account{PrivateKey: to}); err == nil {
		return nil // an earlier leader changed the key but could not store that
	}

	account, err := a.client.GetAccount(ctx, acme.Account{PrivateKey: from})
	if isFinal(err) || err == nil && account.Status != acme.StatusValid {
		return nil // unknown or deactivated: the next order creates an account with the new key
	}
	if err == nil {
		_, err = a.client.AccountKeyRollover(ctx, account, to)
	}
	return err
}

// forget makes the next order look up the account again.
func (a *authority) forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.known = nil
}
