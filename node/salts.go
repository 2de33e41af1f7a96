package node

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// saltSecrets is the prefix of the catalog's secrets with the hash of a month's salt. By that hash, the nodes agree
// on one salt without putting it into the raft log, where it couldn't be destroyed.
const saltSecrets = "salt/"

// saltHash returns the hash of a month's salt and the version of its secret, or nil and 0.
func (n *process) saltHash(month string) (hash []byte, version uint64) {
	c := n.joined.get()
	secret := c.View().SecretByName(saltSecrets + month)
	if secret == nil {
		return nil, 0
	}

	hash, err := c.Sealer().Open(c.View(), secret.Name, secret.Sealed)
	if err != nil {
		hash = []byte("unreadable") // so that it is replaced
	}
	return hash, secret.Version
}

// setSaltHash stores the hash of a month's salt, provided that the month's secret is still at the given version. It also deletes
// old hashes.
func (n *storageLayer) setSaltHash(ctx context.Context, month string, hash []byte, version uint64) (err error) {
	c := n.joined.get()
	view := c.View()

	secret := &catalog.Secret{ID: catalog.NewID(), Name: saltSecrets + month}
	if before := view.SecretByName(secret.Name); before != nil {
		secret.ID = before.ID
	}
	secret.Sealed, err = c.Sealer().Seal(view, secret.Name, hash)
	if err != nil {
		return err
	}
	ops := []catalog.Op{{Secret: secret, IfVersion: &version}}

	oldestKept := saltSecrets + time.Now().UTC().AddDate(0, -2, 0).Format("2006-01")
	for old := range view.Secrets(saltSecrets) {
		if old.Name < oldestKept {
			ops = append(ops, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindSecret, ID: old.ID}})
		}
	}

	_, err = c.Propose(ctx, catalog.NewCommand(time.Now(), n.auditActor(), ops...)) // rejected if another node was faster
	return err
}
