package repository

import (
	"cmp"
	"crypto"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/releases"
)

// Keys are the keys of an owner's repositories of one kind.
type Keys struct {
	Private string `json:"private"` // the signing key, armored
	Public  string `json:"public"`  // the signing key and the spare key, armored
	Signing string `json:"signing"` // fingerprints
	Spare   string `json:"spare"`

	version uint64 // version of the catalog secret that stores the keys
}

// epoch is the creation time of all generated keys. It is a fixed time in the past, so that a wrong clock can't produce a key
// that isn't valid yet.
var epoch = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)

// Keys returns the keys of an owner, which are empty until a person has made them.
func (r *Repositories) Keys(owner string) (k Keys, err error) {
	if secret := r.store.View().RepositoryKeys(r.kind, owner); secret != nil {
		k.version, err = secret.Version, r.store.Load(secret.Name, &k)
	}
	return k, err
}

// KeyChange is a request to set an owner's signing key and to generate a new spare key.
type KeyChange struct {
	Owner string `json:"owner"`
	Key   string `json:"key"`   // the private signing key, armored; if empty, the current key is kept or a new one is generated
	Force bool   `json:"force"` // replaces existing keys even if Key isn't the spare key
}

// ChangeKeys returns the catalog operation that applies a key change, and the private half of the new spare key, which isn't
// stored anywhere. Errors that a person can correct are a [releases.Refusal].
func (r *Repositories) ChangeKeys(c KeyChange) (op catalog.Op, spare string, err error) {
	old, err := r.Keys(c.Owner)
	if err != nil {
		return op, "", err
	}

	k := Keys{Private: cmp.Or(strings.TrimSpace(c.Key), old.Private)}
	if k.Private == "" {
		if _, k.Private, err = r.generate(c.Owner); err != nil {
			return op, "", err
		}
	}

	key, err := r.signer(k)
	if err != nil {
		return op, "", err
	}
	k.Signing = fmt.Sprintf("%X", key.Entity.PrimaryKey.Fingerprint)
	if old.Spare != "" && k.Signing != old.Spare && !c.Force {
		return op, "", releases.Refusal(c.Owner + " has keys already. Clients accept only the spare key " + old.Spare + " as a replacement.")
	}

	second, spare, err := r.generate(c.Owner)
	if err != nil {
		return op, "", err
	}
	k.Spare = fmt.Sprintf("%X", second.PrimaryKey.Fingerprint)
	k.Public, err = armored(openpgp.PublicKeyType, func(w io.Writer) error { return errors.Join(key.Entity.Serialize(w), second.Serialize(w)) })
	if err != nil {
		return op, "", err
	}

	stored := &catalog.RepositoryKeys{Owner: c.Owner, Name: string(r.kind) + "/keys/" + catalog.NewID()}
	stored.Sealed, err = r.store.Seal(stored.Name, k)
	return r.kind.SetKeys(stored, old.version), spare, err
}

// generate returns a new key that doesn't expire, and its private half.
func (r *Repositories) generate(owner string) (e *openpgp.Entity, private string, err error) {
	config := r.format.newKey()
	config.Time = func() time.Time { return epoch }
	if e, err = openpgp.NewEntity(owner, string(r.kind)+" repository", "", config); err != nil {
		return nil, "", err
	}

	e.Subkeys = nil // the generated subkey is only for encryption
	private, err = armored(openpgp.PrivateKeyType, func(w io.Writer) error { return e.SerializePrivateWithoutSigning(w, nil) })
	return e, private, err
}

// armored returns the output of the given function in ASCII armor. The armor includes a checksum, which gpgv 2.2 needs to find
// the end of the data.
func armored(kind string, write func(io.Writer) error) (string, error) {
	var text strings.Builder
	w, _ := armor.Encode(&text, kind, nil) // writing to memory doesn't fail
	err := errors.Join(write(w), w.Close())
	return text.String(), err
}

// signer returns the private key.
func (r *Repositories) signer(k Keys) (openpgp.Key, error) {
	ring, _ := openpgp.ReadArmoredKeyRing(strings.NewReader(k.Private)) // empty after an error
	if len(ring) != 1 {
		return openpgp.Key{}, releases.Refusal("This isn't one key as from gpg --armor --export-secret-keys.")
	}
	return r.format.signingKey(ring[0])
}

// anyKey is the ID that stands for the newest subkey, or else the primary key.
const anyKey = 0

// lastingKey returns the primary key or subkey of e that has the given ID. It refuses a key that clients would reject now or
// within a century, because clients never update their copy.
func lastingKey(e *openpgp.Entity, id uint64) (openpgp.Key, error) {
	key, ok := e.SigningKeyById(epoch.AddDate(100, 0, 0), id)
	if !ok || key.PrivateKey == nil || key.PrivateKey.Encrypted || key.PrivateKey.Dummy() {
		return key, releases.Refusal("The key must be a private one that can sign, has no passphrase and never expires. For rpm, a subkey isn't enough.")
	}
	if key.PublicKey.Version != 4 || key.SelfSignature.Hash == crypto.SHA1 {
		return key, releases.Refusal("Clients need a key of version 4, and without SHA-1.")
	}
	return key, nil
}

func isStrongRSA(key openpgp.Key) bool {
	bits, _ := key.PublicKey.BitLength() // known for each key that can sign
	return key.PublicKey.PubKeyAlgo == packet.PubKeyAlgoRSA && bits >= 2048
}

// sign returns the armored signature of some data.
func sign(key openpgp.Key, kind packet.SignatureType, data string, at time.Time) (string, error) {
	primary, _ := key.Entity.PrimarySelfSignature()
	at = timex.Latest(at, primary.CreationTime, key.SelfSignature.CreationTime) // a signature must not predate its key
	s := &packet.Signature{SigType: kind, PubKeyAlgo: key.PublicKey.PubKeyAlgo, Hash: crypto.SHA512, CreationTime: at, IssuerKeyId: &key.PublicKey.KeyId}

	sum := s.Hash.New()
	sum.Write([]byte(data))
	if err := s.Sign(sum, key.PrivateKey, nil); err != nil {
		return "", err
	}
	return armored(openpgp.SignatureType, s.Serialize)
}
