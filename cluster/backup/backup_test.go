package backup_test

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

func TestRestoreIntoANewCluster(t *testing.T) {
	o := newOldCluster(t)
	file := o.file(t, passphrase)
	assert.False(t, bytes.Contains(file, []byte("password")), "the file contains a password in plain text")
	assert.False(t, bytes.Contains(file, []byte(passphrase)), "the file contains its passphrase in plain text")

	b, err := backup.Read(iotest.OneByteReader(bytes.NewReader(file)), passphrase)
	require.NoError(t, err)
	was := o.store.View()
	assert.Equal(t, o.Key.ClusterID, b.ClusterID, "ClusterID")
	assert.Equal(t, was.Version(), b.Version, "Version")
	assert.WithinDuration(t, now, b.Created, 0, "Created")
	assert.Equal(t, "v1.2.3", b.Build, "Build")
	assert.True(t, b.Sealed, "the backup is sealed")
	assert.True(t, b.Readable(), "the secrets are readable")
	assert.Equal(t, 10, b.Count(catalog.KindPackage), "packages in the backup")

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
		assert.Equal(t, was.Count(k), v.Count(k), "restored objects of kind %s", k)
		assert.NotZero(t, v.Count(k), "restored objects of kind %s", k)
	}
	if p, q := v.Package("p7"), was.Package("p7"); !reflect.DeepEqual(p, q) {
		t.Errorf("got package %+v, want %+v", p, q)
	}
	for dk := range was.DataKeys() {
		if got := v.DataKey(dk.ID).Meta; !reflect.DeepEqual(got, dk.Meta) {
			t.Errorf("got a data key with %+v, want %+v", got, dk.Meta)
		}
	}
	assert.NotNil(t, v.TokenByHash(hash("token")), "restored token")
	assert.Equal(t, was.Version(), v.Version(), "version of the restored catalog")
	assert.NotEqual(t, was.Digest(), v.Digest(), "digest of the restored catalog")

	for name, want := range map[string]string{"acme/certificates/a": "certificate", "credential/c": "password"} {
		sealed := v.CredentialFor("acme", "registry.example.com").Sealed
		if s := v.SecretByName(name); s != nil {
			sealed = s.Sealed
		}
		plain, err := sealer.Open(v, name, sealed)
		require.NoError(t, err, "restored secret %s", name)
		assert.Equal(t, want, string(plain), "restored secret %s", name)

		if _, err := o.sealer.Open(v, name, sealed); !errors.Is(err, keys.ErrSealed) {
			t.Errorf("%s: the old cluster can still decrypt it: %v", name, err)
		}
	}
	// The first node of the new cluster can have the name of an old one.
	apply(t, store, now,
		catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, Format: catalog.Format, ClusterID: next.Key.ClusterID, KeyGeneration: 1, Authorities: ring.Authorities()}},
		catalog.Op{Node: &catalog.Node{ID: "first", Name: "one", Region: "eu", State: catalog.NodeMember, PublicKey: ring.PublicKey(), Voter: true}})
	apply(t, store, now, catalog.Op{Session: &catalog.Session{ID: "s", UserID: "u", Hash: hash("another"), ExpiresAt: now.Add(time.Hour)}})

	again, err := b.Restore(sealer)
	require.NoError(t, err, "second restore")
	assert.NotEqual(t, restored.View.Digest(), again.View.Digest(), "digests of two restores")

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
			if errors.Is(x.want, errAny) {
				assert.Error(t, err)
			} else {
				assert.ErrorIs(t, err, x.want)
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
	require.NoError(t, err)
	require.False(t, b.Sealed, "a backup without a passphrase is sealed")
	require.False(t, b.Readable(), "the secrets are readable without a key")

	r, err := b.Restore(sealer)
	require.NoError(t, err)
	assert.Zero(t, r.View.Count(catalog.KindSecret), "secrets restored without a key")
	assert.Zero(t, r.View.Count(catalog.KindCredential), "credentials restored without a key")
	assert.Zero(t, r.View.Count(catalog.KindDataKey), "data keys restored without a key")
	assert.Equal(t, 10, r.View.Count(catalog.KindPackage), "packages restored without a key")

	want := []string{
		"secret acme/certificates/a could not be decrypted and was not restored; set it again",
		"credential of acme for puller at registry.example.com could not be decrypted and was not restored; set it again",
		"credential of the operator for all at registry.example.com could not be decrypted and was not restored; set it again",
		"second factor of ada could not be decrypted, so only recovery codes work; remove it with `tallygate user password ada --reset`",
	}
	if !reflect.DeepEqual(r.Lost, want) {
		t.Errorf("secrets listed as lost by a restore without keys: got %q, want %q", r.Lost, want)
	}

	l := r.View.Login("u")
	require.NotNil(t, l, "ada's login")
	assert.NotNil(t, l.Factor, "ada must still need a second factor")

	err = b.Unlock(keystest.New(t).Key)
	assert.ErrorIs(t, err, keys.ErrOtherCluster, "another cluster's key")
	assert.False(t, b.Readable(), "the secrets are readable with another cluster's key")

	otherKey := *o.Key
	otherKey.Generations = keystest.New(t).Key.Generations
	err = b.Unlock(&otherKey)
	assert.ErrorIs(t, err, keys.ErrSealed, "another key")
	assert.False(t, b.Readable(), "the secrets are readable with another key")

	require.NoError(t, b.Unlock(o.Key))
	require.True(t, b.Readable(), "the secrets are readable with the cluster's key")

	r, err = b.Restore(sealer)
	require.NoError(t, err)
	require.Empty(t, r.Lost, "lost secrets with the cluster's key")

	plain, err := sealer.Open(r.View, "credential/c", r.View.Credential("c").Sealed)
	require.NoError(t, err)
	assert.Equal(t, "password", string(plain), "restored credential")
}

// If this fails for a new kind, add it to sealedFields.
func TestRestoreKnowsAllKindsWithSecrets(t *testing.T) {
	op := reflect.TypeFor[catalog.Op]()
	known := 0
	for field := range op.Fields() {
		of := field.Type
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
	assert.ErrorIs(t, err, keys.ErrSealed)
	assert.ErrorContains(t, err, "data key z")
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

	r, err := b.Restore(keys.NewSealer(keystest.New(t).Ring(t, "first", true)))
	require.NoError(t, err)
	assert.Empty(t, r.Lost, "lost secrets")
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
		_, err := backup.Write(&failing{left: left}, o.store.View(), o.sealer, backup.Options{NoPassphrase: true, Now: now, Build: "v1.2.3"})
		assert.ErrorIs(t, err, errDisk, "write that fails after %d bytes of %d", left, size)
	}
	for _, n := range []int{0, 5, 20, len(file) / 2, len(file) - 10, len(file)} {
		r := io.MultiReader(bytes.NewReader(file[:n]), iotest.ErrReader(errDisk))
		b, err := backup.Read(r, "")
		assert.ErrorIs(t, err, errDisk, "read that fails after %d bytes of %d", n, len(file))
		assert.Nil(t, b, "backup from a read that fails after %d bytes of %d", n, len(file))
	}
}

func TestCatalogOfSeveralPiecesIsRead(t *testing.T) {
	o := newOldClusterOf(t, 500)
	file := o.file(t, "")
	b, err := backup.Read(bytes.NewReader(file), "")
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(file), 256<<10, "bytes in the backup")
	assert.Equal(t, o.store.View().Digest(), b.View().Digest(), "digest of the catalog")
	assert.True(t, backup.Is(file), "the file is recognized as a backup")
	assert.False(t, backup.Is(file[1:]), "the file is recognized without its first byte")
}
