package backup_test

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

func TestRestoreIntoANewCluster(t *testing.T) {
	o := newOldCluster(t)
	file := o.file(t, passphrase)
	if bytes.Contains(file, []byte("password")) || bytes.Contains(file, []byte(passphrase)) {
		t.Error("the file contains a secret in plain text")
	}
	b, err := backup.Read(iotest.OneByteReader(bytes.NewReader(file)), passphrase)
	require.NoError(t, err)
	was := o.store.View()
	if b.ClusterID != o.Key.ClusterID || b.Version != was.Version() || !b.Created.Equal(now) || b.Build != "v1.2.3" ||
		!b.Sealed || !b.Readable() || b.Count(catalog.KindPackage) != 10 {
		t.Errorf("got header %+v", b.Header)
	}

	next := keystest.New(t)
	ring := next.Ring(t, "first", true)
	sealer := keys.NewSealer(ring)
	restored, err := b.Restore(sealer)
	require.NoError(t, err)
	if len(restored.Lost) > 0 {
		t.Errorf("secrets not restored: %v", restored.Lost)
	}
	// Check the state after a snapshot of the new cluster.
	var snapshot bytes.Buffer
	require.NoError(t, restored.View.WriteSnapshot(&snapshot))
	store := catalog.NewStore()
	require.NoError(t, store.Restore(&snapshot))
	v := store.View()
	for _, k := range []catalog.Kind{catalog.KindCluster, catalog.KindNode, catalog.KindSession, catalog.KindSignInLink} {
		if v.Count(k) != 0 {
			t.Errorf("%d objects of kind %s were restored, want none", v.Count(k), k)
		}
	}
	for _, k := range []catalog.Kind{catalog.KindUser, catalog.KindOrganization, catalog.KindToken, catalog.KindPackage, catalog.KindDataKey, catalog.KindSecret, catalog.KindCredential} {
		if v.Count(k) != was.Count(k) || v.Count(k) == 0 {
			t.Errorf("%d objects of kind %s were restored, want %d", v.Count(k), k, was.Count(k))
		}
	}
	if p, q := v.Package("p7"), was.Package("p7"); !reflect.DeepEqual(p, q) {
		t.Errorf("got package %+v, want %+v", p, q)
	}
	for dk := range was.DataKeys() {
		if got := v.DataKey(dk.ID).Meta; !reflect.DeepEqual(got, dk.Meta) {
			t.Errorf("got a data key with %+v, want %+v", got, dk.Meta)
		}
	}
	if v.TokenByHash(hash("token")) == nil || v.Version() != was.Version() || v.Digest() == was.Digest() {
		t.Errorf("got version %d and digest %x, want the same version and another digest", v.Version(), v.Digest())
	}
	for name, want := range map[string]string{"acme/certificates/a": "certificate", "credential/c": "password"} {
		sealed := v.CredentialFor("acme", "registry.example.com").Sealed
		if s := v.SecretByName(name); s != nil {
			sealed = s.Sealed
		}
		if plain, err := sealer.Open(v, name, sealed); err != nil || string(plain) != want {
			t.Errorf("%s: got %q, %v", name, plain, err)
		}
		if _, err := o.sealer.Open(v, name, sealed); !errors.Is(err, keys.ErrSealed) {
			t.Errorf("%s: the old cluster can still decrypt it: %v", name, err)
		}
	}
	// The first node of the new cluster can have the name of an old one.
	apply(t, store, now,
		catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: next.Key.ClusterID, KeyGeneration: 1, Authorities: ring.Authorities()}},
		catalog.Op{Node: &catalog.Node{ID: "first", Name: "one", Region: "eu", State: catalog.NodeMember, PublicKey: ring.PublicKey(), Voter: true}})
	apply(t, store, now, catalog.Op{Session: &catalog.Session{ID: "s", UserID: "u", Hash: hash("another"), ExpiresAt: now.Add(time.Hour)}})

	again, err := b.Restore(sealer)
	if err != nil || again.View.Digest() == restored.View.Digest() {
		t.Errorf("a second restore has the same digest: %v", err)
	}
	if !reflect.DeepEqual(o.store.View(), was) {
		t.Error("Restore changed the catalog of the old cluster")
	}
}

func TestAttachmentsNeedThePassphrase(t *testing.T) {
	o := newOldCluster(t)
	secret := []byte("outside the catalog")
	for name, tt := range map[string]struct {
		passphrase string
		want       []byte
	}{
		"with a passphrase":    {passphrase, secret},
		"without a passphrase": {"", nil},
	} {
		t.Run(name, func(t *testing.T) {
			var file bytes.Buffer
			_, err := backup.Write(&file, o.store.View(), o.sealer, backup.Options{
				Passphrase: tt.passphrase, NoPassphrase: tt.passphrase == "", Now: now, Attachments: map[string][]byte{"a": secret},
			})
			require.NoError(t, err)
			if bytes.Contains(file.Bytes(), secret) {
				t.Error("the file contains the attachment in plain text")
			}
			b, err := backup.Read(&file, tt.passphrase)
			require.NoError(t, err)
			if got := b.Attachments["a"]; !bytes.Equal(got, tt.want) {
				t.Errorf("attachment %q, want %q", got, tt.want)
			}
		})
	}
}

func TestBackupNeedsAPassphraseUnlessWaived(t *testing.T) {
	o := newOldCluster(t)
	for name, x := range map[string]struct {
		opts backup.Options
		want error
	}{
		"no options":                    {backup.Options{}, backup.ErrNoPassphrase},
		"short passphrase":              {backup.Options{Passphrase: "short"}, keys.ErrPassphrase},
		"NoPassphrase":                  {backup.Options{NoPassphrase: true}, nil},
		"NoPassphrase and a passphrase": {backup.Options{NoPassphrase: true, Passphrase: passphrase}, errAny},
	} {
		t.Run(name, func(t *testing.T) {
			var b bytes.Buffer
			_, err := backup.Write(&b, o.store.View(), o.sealer, x.opts)
			if (x.want == nil) != (err == nil) || x.want != nil && !errors.Is(x.want, errAny) && !errors.Is(err, x.want) {
				t.Errorf("got %v, want %v", err, x.want)
			}
			if err != nil && b.Len() > 0 {
				t.Errorf("wrote %d bytes despite the error", b.Len())
			}
		})
	}
}

// errAny stands for any error.
var errAny = errors.New("any")

func TestRestoreWithoutKeysListsLostSecrets(t *testing.T) {
	o := newOldCluster(t)
	apply(t, o.store, then,
		catalog.Op{Credential: &catalog.Credential{ID: "d", Registry: "registry.example.com", Username: "all", Sealed: o.seal(t, "credential/d", "password")}},
		catalog.Op{Secret: &catalog.Secret{ID: "never-restored", Name: catalog.AnnouncedChanges, Sealed: o.seal(t, catalog.AnnouncedChanges, "7")}},
		catalog.Op{User: &catalog.User{ID: "v", Name: "bob"}},
		catalog.Op{Login: &catalog.Login{ID: "v", Factor: &catalog.Factor{Sealed: o.seal(t, "second-factor/v", "not confirmed")}}})
	file := o.file(t, "")
	sealer := keys.NewSealer(keystest.New(t).Ring(t, "first", true))
	b, err := backup.Read(bytes.NewReader(file), "")
	if err != nil || b.Sealed || b.Readable() {
		t.Fatalf("%+v, %v", b, err)
	}
	r, err := b.Restore(sealer)
	require.NoError(t, err)
	if r.View.Count(catalog.KindSecret) != 0 || r.View.Count(catalog.KindCredential) != 0 || r.View.Count(catalog.KindDataKey) != 0 || r.View.Count(catalog.KindPackage) != 10 {
		t.Error("objects that can't be decrypted were restored, or others are missing")
	}
	want := []string{
		"secret acme/certificates/a could not be decrypted and was not restored; set it again",
		"credential of acme for puller at registry.example.com could not be decrypted and was not restored; set it again",
		"credential of the operator for all at registry.example.com could not be decrypted and was not restored; set it again",
		"second factor of ada could not be decrypted, so only recovery codes work; remove it with `tallygate user password ada --reset`",
	}
	if !reflect.DeepEqual(r.Lost, want) {
		t.Errorf("got %q, want %q", r.Lost, want)
	}
	if l := r.View.Login("u"); l == nil || l.Factor == nil {
		t.Error("ada can sign in without a second factor")
	}

	if err := b.Unlock(keystest.New(t).Key); !errors.Is(err, keys.ErrOtherCluster) || b.Readable() {
		t.Errorf("another cluster's key: %v", err)
	}
	otherKey := *o.Key
	otherKey.Generations = keystest.New(t).Key.Generations
	if err := b.Unlock(&otherKey); !errors.Is(err, keys.ErrSealed) || b.Readable() {
		t.Errorf("another key: %v", err)
	}
	if err := b.Unlock(o.Key); err != nil || !b.Readable() {
		t.Fatal(err)
	}
	r, err = b.Restore(sealer)
	if err != nil || len(r.Lost) > 0 {
		t.Fatalf("secrets not restored: %v, %v", r.Lost, err)
	}
	if plain, err := sealer.Open(r.View, "credential/c", r.View.Credential("c").Sealed); err != nil || string(plain) != "password" {
		t.Errorf("got password %q, %v", plain, err)
	}
}

// If this fails for a new kind, add it to sealedFields.
func TestRestoreKnowsAllKindsWithSecrets(t *testing.T) {
	op := reflect.TypeFor[catalog.Op]()
	known := 0
	for i := range op.NumField() {
		of := op.Field(i).Type
		if of.Kind() != reflect.Pointer || of.Elem().Kind() != reflect.Struct || of.Elem() == reflect.TypeFor[catalog.Cluster]() {
			continue // the cluster object is not restored
		}
		if of.Elem() == reflect.TypeFor[catalog.RepositoryKeys]() {
			continue // an operation that stores a Secret
		}
		object := reflect.New(of.Elem())
		if !sealedWithin(object.Elem()) {
			continue
		}
		known++
		if _, _, ok := backup.SealedIn(object.Interface()); !ok {
			t.Errorf("sealedFields doesn't know the secret in %s", of.Elem())
		}
	}
	if known < 3 {
		t.Errorf("found %d kinds with secrets, want at least 3", known)
	}
}

// sealedWithin reports whether v has a field named Sealed, at any depth. It sets pointers to the
// structs that contain one.
func sealedWithin(v reflect.Value) bool {
	found := false
	for i := range v.NumField() {
		f, field := v.Type().Field(i), v.Field(i)
		switch typ := f.Type; {
		case f.Name == "Sealed":
			found = true
		case typ.Kind() == reflect.Struct && f.IsExported() && typ != reflect.TypeFor[time.Time]():
			found = sealedWithin(field) || found
		case typ.Kind() == reflect.Pointer && typ.Elem().Kind() == reflect.Struct:
			part := reflect.New(typ.Elem())
			if sealedWithin(part.Elem()) {
				field.Set(part)
				found = true
			}
		}
	}
	return found
}

func TestBackupFailsIfADataKeyIsDamaged(t *testing.T) {
	o := newOldCluster(t)
	apply(t, o.store, then, catalog.Op{DataKey: &catalog.DataKey{ID: "z", KeyGeneration: 1, Wrapped: []byte("damaged")}})
	_, err := backup.Write(io.Discard, o.store.View(), o.sealer, backup.Options{Passphrase: passphrase})
	if !errors.Is(err, keys.ErrSealed) || !strings.Contains(err.Error(), "data key z") {
		t.Error(err)
	}
}

func TestBackupDuringAKeyRotation(t *testing.T) {
	o := newOldCluster(t)
	trust, _, err := o.Key.Rotate()
	require.NoError(t, err)
	use, err := trust.Using(2)
	require.NoError(t, err)
	require.NoError(t, o.ring.SetKey(use))
	b, err := backup.Read(bytes.NewReader(o.file(t, passphrase)), passphrase)
	require.NoError(t, err)
	if r, err := b.Restore(keys.NewSealer(keystest.New(t).Ring(t, "first", true))); err != nil || len(r.Lost) > 0 {
		t.Errorf("secrets not restored: %v, %v", r.Lost, err)
	}
}

// failing is a writer that fails after left bytes.
type failing struct{ left int }

var errDisk = errors.New("disk is full")

func (f *failing) Write(b []byte) (int, error) {
	if f.left -= len(b); f.left < 0 {
		return 0, errDisk
	}
	return len(b), nil
}

func TestReadAndWriteReturnFileErrors(t *testing.T) {
	o := newOldCluster(t)
	file := o.file(t, "")
	size := len(file)
	for _, left := range []int{0, 10, 500, size / 2, size - 40, size - 1} {
		if _, err := backup.Write(&failing{left: left}, o.store.View(), o.sealer, backup.Options{NoPassphrase: true, Now: now, Build: "v1.2.3"}); !errors.Is(err, errDisk) {
			t.Errorf("after %d bytes of %d: %v", left, size, err)
		}
	}
	for _, n := range []int{0, 5, 20, len(file) / 2, len(file) - 10, len(file)} {
		r := io.MultiReader(bytes.NewReader(file[:n]), iotest.ErrReader(errDisk))
		if b, err := backup.Read(r, ""); !errors.Is(err, errDisk) || b != nil {
			t.Errorf("after %d bytes of %d: %v", n, len(file), err)
		}
	}
}

func TestCatalogOfSeveralPiecesIsRead(t *testing.T) {
	o := newOldClusterOf(t, 500)
	file := o.file(t, "")
	b, err := backup.Read(bytes.NewReader(file), "")
	if err != nil || len(file) < 256<<10 || b.View().Digest() != o.store.View().Digest() || !backup.Is(file) || backup.Is(file[1:]) {
		t.Errorf("a backup of %d bytes: %v", len(file), err)
	}
}
