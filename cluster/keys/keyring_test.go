package keys_test

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

// openVoter returns the keyring of a voter, in the directory dir.
func openVoter(t testing.TB, dir string, c *keystest.Cluster) *keys.Keyring {
	t.Helper()
	ring := open(t, dir, c.Key)
	require.NoError(t, ring.SetAuthorities([][]byte{c.Authority.Certificate()}))
	require.NoError(t, ring.SetAuthority(c.Authority))
	keystest.Certify(t, ring, c.Authority, true, time.Now())
	return ring
}

func open(t testing.TB, dir string, k *keys.Key) *keys.Keyring {
	t.Helper()
	ring, err := keys.OpenKeyring(dir, "node-1", k, nil)
	require.NoError(t, err)
	return ring
}

func TestKeyringSurvivesARestart(t *testing.T) {
	c := keystest.New(t)
	dir := filepath.Join(t.TempDir(), "keys")
	ring := openVoter(t, dir, c)
	require.NoError(t, errors.Join(ring.SetAuthority(c.Authority), ring.SetAuthorities([][]byte{c.Authority.Certificate(), c.Authority.Certificate()})))
	assert.Equal(t, 1, ring.Signers(), "Signers")
	assert.Len(t, ring.Authorities(), 1, "Authorities")
	assert.True(t, keys.WasMember(dir), "a directory with a certificate must count as a member's")
	assert.False(t, keys.WasMember(t.TempDir()), "an empty directory must not count as a member's")

	// A copy of the directory has other modes.
	for name, mode := range map[string]fs.FileMode{"node.key": 0o660, "node.crt": 0o644, "authorities.crt": 0o644, "authority.key": 0o644} {
		require.NoError(t, os.Chmod(filepath.Join(dir, "keys", name), mode))
	}
	again := open(t, dir, c.Key)
	assert.True(t, again.PublicKey().Equal(ring.PublicKey()), "the public key must survive a restart")
	assert.True(t, again.Certificate().Equal(ring.Certificate()), "the certificate must survive a restart")
	require.NotNil(t, again.Authority(), "signing authority after a restart")
	assert.Equal(t, c.Authority.Pin(), again.Authority().Pin(), "pin of the authority after a restart")
	assert.Len(t, again.Authorities(), 1, "trusted authorities after a restart")
	assert.True(t, again.Identity().Voter, "the node must still be a voter after a restart")

	require.NoError(t, again.DropAuthority())
	if open(t, dir, c.Key).Authority() != nil {
		t.Error("the deleted authority is back after a restart")
	}
	if err := again.DropAuthority(); err != nil {
		t.Errorf("second call of DropAuthority: %v", err)
	}
}

func TestKeyFilesArePrivateAndEncrypted(t *testing.T) {
	c := keystest.New(t)
	dir := filepath.Join(t.TempDir(), "keys")
	ring := openVoter(t, dir, c)
	trust, _, _, next := rotated(t, c.Key)
	require.NoError(t, ring.SetKey(trust))
	require.NoError(t, ring.SetAuthority(next))

	info, err := os.Stat(dir)
	require.NoError(t, err)
	assert.Equal(t, "-rwx------", info.Mode().Perm().String(), "permissions of the directory")

	// The private keys, which are encrypted on disk.
	var plain [][]byte
	for _, a := range []*keys.Authority{c.Authority, next} {
		sealed := a.Seal(trust)
		b, err := trust.Unwrap("authority", sealed)
		require.NoError(t, err)
		plain = append(plain, b[4:36])
	}
	found := map[string]bool{}
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		found[d.Name()] = true
		if info, err := d.Info(); assert.NoError(t, err) {
			assert.Equal(t, "-rw-------", info.Mode().Perm().String(), "permissions of %s", path)
		}

		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		content := bytes.Clone(b)
		for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
			content = append(content, block.Bytes...)
		}
		for _, secret := range plain {
			assert.NotContains(t, string(content), string(secret), "%s contains an authority's unencrypted private key", path)
			assert.NotContains(t, string(content), base64.StdEncoding.EncodeToString(secret), "%s contains an authority's private key in base64", path)
		}
		return nil
	})
	require.NoError(t, err)
	for _, name := range []string{"node.key", "node.crt", "authorities.crt", "authority.key", "cluster.key"} {
		if !found[name] {
			t.Errorf("%s is not among the files %v", name, found)
		}
	}
	if len(found) != 5 {
		t.Errorf("got files %v, want 5", found)
	}
}

func TestKeyringRefusesCertificatesOfOthers(t *testing.T) {
	c, other := keystest.New(t), keystest.New(t)
	ring := c.Ring(t, "node-1", false)
	certificate := func(ring *keys.Keyring, a *keys.Authority, id keys.NodeIdentity, now time.Time) []byte {
		csr, err := ring.CSR()
		require.NoError(t, err)
		der, err := a.Sign(csr, id, false, now)
		require.NoError(t, err)
		return der
	}
	own, second := ring.Identity(), c.Ring(t, "node-2", false)
	sameName := second.Identity()
	sameName.ID = "node-1"
	otherCluster := own
	otherCluster.ClusterID = other.Key.ClusterID
	now := time.Now()
	before := ring.Certificate()
	for name, x := range map[string]struct {
		der  []byte
		want error
	}{
		"its own certificate":               {certificate(ring, c.Authority, own, now), nil},
		"another node's certificate":        {certificate(second, c.Authority, second.Identity(), now), keys.ErrIdentity},
		"another key with the same node ID": {certificate(second, c.Authority, sameName, now), keys.ErrIdentity},
		"another cluster":                   {certificate(ring, other.Authority, otherCluster, now), keys.ErrOtherCluster},
		"untrusted authority":               {certificate(ring, other.Authority, own, now), keys.ErrUntrusted},
		"expired":                           {certificate(ring, c.Authority, own, now.Add(-31*24*time.Hour)), keys.ErrExpired},
		"not valid yet":                     {certificate(ring, c.Authority, own, now.Add(25*time.Hour)), keys.ErrExpired},
		"invalid certificate":               {[]byte("certificate"), keys.ErrDamaged},
		"certificate of the authority":      {c.Authority.Certificate(), keys.ErrIdentity},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, ring.SetCertificate(before.Raw))
			err := ring.SetCertificate(x.der)
			if !errors.Is(err, x.want) {
				t.Errorf("error of SetCertificate: got %v, want %v", err, x.want)
			}
			if err != nil && !ring.Certificate().Equal(before) {
				t.Error("a refused certificate replaced the previous one")
			}
		})
	}
	if err := ring.SetCertificate(nil); err == nil {
		t.Error("SetCertificate accepted nil")
	}
	for name, ders := range map[string][][]byte{
		"not pinned by the key":                   {other.Authority.Certificate()},
		"an additional one not pinned by the key": {c.Authority.Certificate(), other.Authority.Certificate()},
		"a node's certificate":                    {before.Raw},
		"nil":                                     nil,
		"invalid certificate":                     {[]byte("authority")},
	} {
		if err := ring.SetAuthorities(ders); err == nil {
			t.Errorf("SetAuthorities accepted this: %s", name)
		}
		if len(ring.Authorities()) != 1 {
			t.Errorf("refused authorities replaced the previous ones: %s", name)
		}
	}
	if err := ring.SetKey(other.Key); !errors.Is(err, keys.ErrOtherCluster) {
		t.Errorf("SetKey with another cluster's key: %v", err)
	}
	if err := ring.SetKey(&keys.Key{ClusterID: c.Key.ClusterID}); !errors.Is(err, keys.ErrKeyFile) {
		t.Errorf("SetKey with a key without generations: %v", err)
	}
}

func TestOpenKeyringRefusesWrongFiles(t *testing.T) {
	c := keystest.New(t)
	for name, x := range map[string]struct {
		damage  func(dir string) error
		id      string
		key     *keys.Key
		want    error
		message string
	}{
		"files of another node":    {id: "node-2", key: c.Key, want: keys.ErrIdentity, message: "own data directory"},
		"files of another cluster": {id: "node-1", key: keystest.New(t).Key, want: keys.ErrOtherCluster, message: "key file"},
		"damaged node key": {
			damage: func(dir string) error { return os.WriteFile(dir+"/keys/node.key", []byte("x"), 0o600) },
			id:     "node-1", key: c.Key, want: keys.ErrDamaged, message: "restore the file",
		},
		"empty node key": {
			damage: func(dir string) error { return os.WriteFile(dir+"/keys/node.key", nil, 0o600) },
			id:     "node-1", key: c.Key, want: keys.ErrDamaged, message: "restore the file",
		},
		"missing node key": {
			damage: func(dir string) error { return os.Remove(dir + "/keys/node.key") },
			id:     "node-1", key: c.Key, want: keys.ErrIdentity, message: "own data directory",
		},
		"node key readable by others": {
			damage: func(dir string) error { return os.Chmod(dir+"/keys/node.key", 0o644) },
			id:     "node-1", key: c.Key, want: keys.ErrFileMode, message: "chmod 600",
		},
		"cluster key readable by others": {
			damage: func(dir string) error {
				return errors.Join(c.Key.Write(dir+"/cluster.key"), os.Chmod(dir+"/cluster.key", 0o604))
			},
			id: "node-1", key: c.Key, want: keys.ErrFileMode, message: "chmod 600",
		},
		"no cluster key":  {id: "node-1", want: fs.ErrNotExist, message: "cluster.key"},
		"invalid node ID": {id: "a/b", key: c.Key, want: keys.ErrIdentity, message: "node ID"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			openVoter(t, dir, c)
			if x.damage != nil {
				require.NoError(t, x.damage(dir))
			}

			_, err := keys.OpenKeyring(dir, x.id, x.key, nil)
			assert.ErrorIs(t, err, x.want)
			assert.ErrorContains(t, err, x.message)
		})
	}
}

func TestDamagedCertificatesDontPreventAStart(t *testing.T) {
	c := keystest.New(t)
	for _, name := range []string{"node.crt", "authorities.crt", "authority.key"} {
		dir := t.TempDir()
		openVoter(t, dir, c)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "keys", name), []byte("damaged"), 0o600))
		ring := open(t, dir, c.Key)
		if missing := map[string]bool{
			"node.crt": ring.Certificate() == nil, "authorities.crt": len(ring.Authorities()) == 0, "authority.key": ring.Authority() == nil,
		}; !missing[name] {
			t.Errorf("%s was read though it is damaged", name)
		}
	}
}

func TestNewerClusterKeyIsUsed(t *testing.T) {
	c := keystest.New(t)
	trust, use, only, _ := rotated(t, c.Key)
	_, _, third, _ := rotated(t, only)
	conflicting, _, _, _ := rotated(t, c.Key)
	for name, x := range map[string]struct {
		kept, given *keys.Key
		generation  int
		want        error
	}{
		"no stored key": {given: c.Key, generation: 1},
		"stored in the first stage of a rotation":      {kept: trust, given: c.Key, generation: 1},
		"stored in the second stage of a rotation":     {kept: use, given: c.Key, generation: 2},
		"stored after a rotation":                      {kept: only, given: c.Key, generation: 2},
		"stored, and no file given":                    {kept: only, generation: 2},
		"file of a member that uses the new key":       {kept: trust, given: use, generation: 2},
		"new file after missing the end of a rotation": {kept: trust, given: only, generation: 2},
		"file of a later rotation":                     {kept: only, given: third, generation: 3},
		"file of another rotation":                     {kept: use, given: conflicting, want: keys.ErrOtherKey},
		"file of another cluster":                      {kept: use, given: keystest.New(t).Key, want: keys.ErrOtherCluster},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if ring := open(t, dir, c.Key); x.kept != nil {
				require.NoError(t, ring.SetKey(x.kept))
			}
			ring, err := keys.OpenKeyring(dir, "node-1", x.given, nil)
			if !errors.Is(err, x.want) {
				t.Fatalf("error of OpenKeyring: got %v, want %v", err, x.want)
			}
			if err == nil && ring.Key().Generation() != x.generation {
				t.Errorf("generation %d, want %d", ring.Key().Generation(), x.generation)
			}
		})
	}
	dir := t.TempDir()
	require.NoError(t, open(t, dir, c.Key).SetKey(c.Key))
	if open(t, dir, trust).Key().Newest() != 2 {
		t.Error("the next generation in the operator's file is ignored")
	}
}

// Earlier versions wrote the key to keys/cluster.key first, and could stop before they wrote the
// other file.
func TestKeyFileOfEarlierVersionsIsRead(t *testing.T) {
	c := keystest.New(t)
	dir := t.TempDir()
	ring := openVoter(t, dir, c)
	trust, use, only, next := rotated(t, c.Key)
	require.NoError(t, errors.Join(ring.SetAuthority(next), ring.SetKey(trust)))
	former := filepath.Join(dir, "keys", "cluster.key")
	require.NoError(t, use.Write(former))
	ring = open(t, dir, nil)
	require.Equal(t, 2, ring.Key().Generation(), "generation in use, from the file in the old place")
	require.NotNil(t, ring.Authority(), "signing authority")

	require.NoError(t, ring.SetKey(only))
	if _, err := os.Stat(former); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the old file was not deleted: %v", err)
	}

	ring = open(t, dir, nil)
	assert.Equal(t, 2, ring.Key().Newest(), "newest generation after the rotation")
	assert.NotNil(t, ring.Authority(), "signing authority after the rotation")
}

func TestCertificateRenewal(t *testing.T) {
	c := keystest.New(t)
	ring := c.Ring(t, "node-1", true)
	now := time.Now()
	day := 24 * time.Hour
	for after, want := range map[time.Duration]bool{-365 * day: true, 0: false, 19 * day: false, 20*day + time.Hour: true, 40 * day: true} {
		if got := ring.NeedsRenewal(now.Add(after)); got != want {
			t.Errorf("after %v: got %v, want %v", after, got, want)
		}
	}
	for after, want := range map[time.Duration]bool{-25 * time.Hour: true, -23 * time.Hour: false, 29 * day: false, 31 * day: true} {
		if got := ring.Expired(now.Add(after)); got != want {
			t.Errorf("after %v: expired=%v, want %v", after, got, want)
		}
	}

	trust, use, only, next := rotated(t, c.Key)
	require.NoError(t, ring.SetKey(trust))
	require.NoError(t, ring.SetAuthority(next))
	require.NoError(t, ring.SetAuthorities([][]byte{c.Authority.Certificate(), next.Certificate()}))
	assert.False(t, ring.NeedsRenewal(now), "the certificate must not need renewal before the new authority is in use")
	assert.Equal(t, c.Authority.Pin(), ring.Authority().Pin(), "the old authority must sign until the new key is in use")
	assert.NotNil(t, ring.AuthorityOf(2), "authority of the next generation")

	require.NoError(t, ring.SetKey(use))
	assert.True(t, ring.NeedsRenewal(now), "the certificate must need renewal once the new authority is in use")
	assert.Equal(t, next.Pin(), ring.Authority().Pin(), "the new authority must sign once the new key is in use")

	keystest.Certify(t, ring, next, true, now)
	if ring.NeedsRenewal(now) {
		t.Error("a certificate of the new authority needs renewal")
	}

	require.NoError(t, ring.SetKey(only))
	assert.Len(t, ring.Authorities(), 1, "trusted authorities after the rotation")
	assert.Equal(t, 1, ring.Signers(), "signing authorities after the rotation")
	assert.Nil(t, ring.AuthorityOf(1), "old authority after the rotation")
	assert.False(t, ring.NeedsRenewal(now), "the new certificate must not need renewal after the rotation")

	fresh := open(t, t.TempDir(), c.Key)
	assert.True(t, fresh.NeedsRenewal(now), "a node without a certificate must need renewal")
	assert.Nil(t, fresh.Certificate(), "certificate of a new keyring")
}

func TestAuthoritiesOfAbandonedRotationsAreDeleted(t *testing.T) {
	c := keystest.New(t)
	dir := t.TempDir()
	ring := openVoter(t, dir, c)
	for range 3 * keys.MaxGenerations { // abandoned rotations
		_, _, _, next := rotated(t, c.Key)
		require.NoError(t, ring.SetAuthority(next))
	}
	trust, use, only, next := rotated(t, c.Key)
	require.NoError(t, errors.Join(ring.SetAuthority(next), ring.SetKey(trust)))
	again := open(t, dir, c.Key)
	assert.NotNil(t, again.AuthorityOf(1), "authority of the current generation")
	assert.NotNil(t, again.AuthorityOf(2), "authority of the next generation")

	if n := again.Signers(); n > keys.MaxGenerations {
		t.Errorf("%d authorities are kept, want at most %d", n, keys.MaxGenerations)
	}
	require.NoError(t, errors.Join(again.SetKey(use), again.SetKey(only)))
	a := open(t, dir, nil).Authority()
	require.NotNil(t, a, "signing authority after the rotation")
	assert.Equal(t, next.Pin(), a.Pin(), "the new authority must sign after the rotation")
}

// A voter was stopped when a rotation ended, and gets the new key file.
func TestVoterThatMissedARotationKeepsTheNewAuthority(t *testing.T) {
	c := keystest.New(t)
	dir := t.TempDir()
	ring := openVoter(t, dir, c)
	trust, _, only, next := rotated(t, c.Key)
	require.NoError(t, errors.Join(ring.SetAuthority(next), ring.SetKey(trust)))
	back := open(t, dir, only)

	a := back.AuthorityOf(2)
	require.NotNil(t, a, "new authority")
	assert.Equal(t, next.Pin(), a.Pin(), "pin of the new authority")
	assert.Same(t, a, back.Authority(), "the new authority must sign")
	assert.Nil(t, back.AuthorityOf(1), "old authority")

	assert.Empty(t, back.Authorities(), "the voter must no longer trust the old authority")
	assert.True(t, back.NeedsRenewal(time.Now()), "a certificate of the old authority must need renewal")

	require.NoError(t, errors.Join(back.SetAuthorities([][]byte{next.Certificate()}), back.SetKey(only)))
	if open(t, dir, only).Authority() == nil {
		t.Error("the new authority is lost after a restart")
	}
}

func TestValidNodeIDs(t *testing.T) {
	for id, want := range map[string]bool{
		"azAZ09._-": true, strings.Repeat("a", 128): true, strings.Repeat("a", 129): false, "": false, "..": false, "a~": false, "a:": false, "a@": false,
	} {
		if keys.ValidNodeID(id) != want {
			t.Errorf("%q: want %t", id, want)
		}
	}
}
