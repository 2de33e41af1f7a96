package restore

import (
	"bytes"
	"fmt"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
)

// canDecrypt reports whether the restored catalog can open a secret of the later one. It can't if the cluster key was rotated between them.
func (d *decisions) canDecrypt(sealed []byte) bool {
	id, err := keys.SealedBy(sealed)
	return err == nil && d.backup.DataKey(id) != nil
}

// keepSigningKeys keeps the later keys of an owner's apt and rpm repositories, because the earlier ones may have been stolen.
func (d *decisions) keepSigningKeys(owner string) {
	for _, kind := range catalog.Repositories {
		own := d.backup.RepositoryKeys(kind, owner)
		if own == nil {
			continue
		}
		later, _ := d.later.Object(catalog.KindSecret, own.ID).(*catalog.Secret)
		if later == nil || bytes.Equal(later.Sealed, own.Sealed) {
			continue
		}

		note := fmt.Sprintf("the earlier %s keys of %s stay replaced", kind, owner)
		if !d.canDecrypt(later.Sealed) {
			d.noteNotKept(note, "the backup can't decrypt the new ones")
			continue
		}
		d.keep(note, kind.SetKeys(&catalog.RepositoryKeys{Owner: owner, Name: later.Name, Sealed: later.Sealed}, own.Version))
	}
}

// keepNotifications keeps the removal of notifications. Of the others, it takes the later state, which knows what was sent after the backup.
func (d *decisions) keepNotifications() {
	for secret := range d.backup.Secrets("") {
		end := d.last[catalog.Ref{Kind: catalog.KindSecret, ID: secret.ID}]
		if byPerson := end != nil && end.Actor.Kind != "node"; byPerson && notify.IsSubscription(secret) {
			d.keepEnded(catalog.KindSecret, secret.ID, "a notification stays removed")
		}
	}

	// Nodes keep these secrets up to date, which the audit log doesn't list.
	asNode := catalog.Actor{Kind: "node", Name: restoreActor.Name}
	for later := range d.later.Secrets("") {
		own := d.backup.SecretByName(later.Name)
		isState := notify.IsAnnouncement(later) || own != nil && notify.IsSubscription(later)
		if !isState || own != nil && bytes.Equal(own.Sealed, later.Sealed) || !d.canDecrypt(later.Sealed) {
			continue
		}

		secret := *later
		if own != nil {
			secret.ID = own.ID
		}
		d.store.Apply(catalog.NewCommand(d.now, asNode, catalog.Put(&secret))) // if it is refused, a message may be repeated
	}
}
