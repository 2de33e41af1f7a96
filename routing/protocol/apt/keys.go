package apt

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

// Keys are the keys of all repositories of an owner.
type Keys struct {
	Private string `json:"private"` // the signing key, armored
	Public  string `json:"public"`  // the signing key and the spare key, armored
	Signing string `json:"signing"` // fingerprints
	Spare   string `json:"spare"`

	version uint64 // of their secret
}

// epoch is the creation time of generated keys, so that no wrong clock makes them invalid.
var epoch = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)

// Keys returns the keys of an owner, which are empty until a person has made them.
func (r *Repositories) Keys(owner string) (k Keys, err error) {
	if secret := r.store.View().AptKeys(owner); secret != nil {
		k.version, err = secret.Version, r.store.Load(secret.Name, &k)
	}
	return k, err
}

// KeyChange asks for a new spare key, and says which key signs from then on.
type KeyChange struct {
	Owner string `json:"owner"`
	Key   string `json:"key"`   // private, armored; empty: the present one, or else a new one
	Force bool   `json:"force"` // allows that the owner has keys, and Key isn't the spare one
}

// ChangeKeys returns the operation for a change, and the private half of the new spare key, which is stored nowhere.
// Errors that a person can correct are a [releases.Refusal].
func (r *Repositories) ChangeKeys(c KeyChange) (op catalog.Op, spare string, err error) {
	old, err := r.Keys(c.Owner)
	_, fresh, errFresh := generate(c.Owner)
	second, spare, errSpare := generate(c.Owner)
	if err = errors.Join(err, errFresh, errSpare); err != nil {
		return op, "", err
	}
	k := Keys{Private: cmp.Or(strings.TrimSpace(c.Key), old.Private, fresh), Spare: fmt.Sprintf("%X", second.PrimaryKey.Fingerprint)}
	key, err := k.signer()
	if err != nil {
		return op, "", err
	}
	if k.Signing = fmt.Sprintf("%X", key.Entity.PrimaryKey.Fingerprint); old.Spare != "" && k.Signing != old.Spare && !c.Force {
		return op, "", releases.Refusal(c.Owner + " has keys already. Clients accept only the spare key " + old.Spare + " as a replacement.")
	}
	if k.Public, err = armored(openpgp.PublicKeyType, func(w io.Writer) error { return errors.Join(key.Entity.Serialize(w), second.Serialize(w)) }); err != nil {
		return op, "", err
	}
	stored := &catalog.AptKeys{Owner: c.Owner, Name: "apt/keys/" + catalog.NewID()}
	stored.Sealed, err = r.store.Seal(stored.Name, k)
	return catalog.Op{AptKeys: stored, IfVersion: &old.version}, spare, err
}

// generate returns a new key that doesn't expire, and its private half.
func generate(owner string) (e *openpgp.Entity, private string, err error) {
	if e, err = openpgp.NewEntity(owner, "apt repository", "", &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA, Time: func() time.Time { return epoch }}); err != nil {
		return nil, "", err
	}
	e.Subkeys = nil // for encryption
	private, err = armored(openpgp.PrivateKeyType, func(w io.Writer) error { return e.SerializePrivateWithoutSigning(w, nil) })
	return e, private, err
}

// armored returns what write writes, with the checksum that gpgv 2.2 needs to find the end.
func armored(kind string, write func(io.Writer) error) (string, error) {
	var text strings.Builder
	w, _ := armor.Encode(&text, kind, nil) // writing to memory doesn't fail
	err := errors.Join(write(w), w.Close())
	return text.String(), err
}

// signer returns the private key. It refuses one that clients would reject now or in a century, because they keep
// their copy.
func (k *Keys) signer() (openpgp.Key, error) {
	ring, _ := openpgp.ReadArmoredKeyRing(strings.NewReader(k.Private)) // empty after an error
	if len(ring) != 1 {
		return openpgp.Key{}, releases.Refusal("This isn't one key as from gpg --armor --export-secret-keys.")
	}
	key, ok := ring[0].SigningKey(epoch.AddDate(100, 0, 0))
	if !ok || key.PrivateKey == nil || key.PrivateKey.Encrypted || key.PrivateKey.Dummy() {
		return key, releases.Refusal("The key must be a private one that can sign, has no passphrase and never expires.")
	}
	bits, _ := key.PublicKey.BitLength() // known for each key that can sign
	if algo := key.PublicKey.PubKeyAlgo; key.PublicKey.Version != 4 || key.SelfSignature.Hash == crypto.SHA1 || algo != packet.PubKeyAlgoEdDSA && (algo != packet.PubKeyAlgoRSA || bits < 2048) {
		return key, releases.Refusal("apt needs an Ed25519 key, or RSA with at least 2048 bits, of version 4 and without SHA-1.")
	}
	return key, nil
}

// sign returns a text with its signature (RFC 9580, section 7). No line may begin with a dash or end with a space.
func (k *Keys) sign(text string, at time.Time) (string, error) {
	key, err := k.signer()
	if err != nil {
		return "", err
	}
	primary, _ := key.Entity.PrimarySelfSignature()
	at = timex.Latest(at, primary.CreationTime, key.SelfSignature.CreationTime) // the key wasn't valid before
	s := &packet.Signature{SigType: packet.SigTypeText, PubKeyAlgo: key.PublicKey.PubKeyAlgo, Hash: crypto.SHA512, CreationTime: at, IssuerKeyId: &key.PublicKey.KeyId}
	sum := s.Hash.New()
	sum.Write([]byte(strings.ReplaceAll(text, "\n", "\r\n")))
	if err := s.Sign(sum, key.PrivateKey, nil); err != nil {
		return "", err
	}
	signature, err := armored(openpgp.SignatureType, s.Serialize)
	return "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n" + text + "\n" + signature + "\n", err
}
