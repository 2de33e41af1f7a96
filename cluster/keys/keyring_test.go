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
	if ring.Signers() != 1 || len(ring.Authorities()) != 1 || !keys.WasMember(dir) || keys.WasMember(t.TempDir()) {
		t.Errorf("%d signers and %d authorities, want one each; member: %t", ring.Signers(), len(ring.Authorities()), keys.WasMember(dir))
	}
	// A copy of the directory has other modes.
	for name, mode := range map[string]fs.FileMode{"node.key": 0o660, "node.crt": 0o644, "authorities.crt": 0o644, "authority.key": 0o644} {
		require.NoError(t, os.Chmod(filepath.Join(dir, "keys", name), mode))
	}
	again := open(t, dir, c.Key)
	if !again.PublicKey().Equal(ring.PublicKey()) || !again.Certificate().Equal(ring.Certificate()) ||
		again.Authority() == nil || again.Authority().Pin() != c.Authority.Pin() ||
		len(again.Authorities()) != 1 || !again.Identity().Voter {
		t.Errorf("the keyring has changed; identity %+v", again.Identity())
	}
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
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the directory has mode %v", info.Mode())
	}
	// The private keys, which are encrypted on disk.
	var plain [][]byte
	for _, a := range []*keys.Authority{c.Authority, next} {
		sealed := a.Seal(trust)
		b, err := trust.Unwrap("authority", sealed)
		require.NoError(t, err)
		plain = append(plain, b[4:36])
	}
	found := map[string]bool{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		found[d.Name()] = true
		if info, err := d.Info(); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s has mode %v", path, info.Mode())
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
			if bytes.Contains(content, secret) || bytes.Contains(content, []byte(base64.StdEncoding.EncodeToString(secret))) {
				t.Errorf("%s contains an unencrypted private key of an authority", path)
			}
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
				t.Errorf("got %v, want %v", err, x.want)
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
		"files of another node":       {func(string) error { return nil }, "node-2", c.Key, keys.ErrIdentity, "own data directory"},
		"files of another cluster":    {func(string) error { return nil }, "node-1", keystest.New(t).Key, keys.ErrOtherCluster, "key file"},
		"damaged node key":            {func(dir string) error { return os.WriteFile(dir+"/keys/node.key", []byte("x"), 0o600) }, "node-1", c.Key, keys.ErrDamaged, "restore the file"},
		"empty node key":              {func(dir string) error { return os.WriteFile(dir+"/keys/node.key", nil, 0o600) }, "node-1", c.Key, keys.ErrDamaged, "restore the file"},
		"missing node key":            {func(dir string) error { return os.Remove(dir + "/keys/node.key") }, "node-1", c.Key, keys.ErrIdentity, "own data directory"},
		"node key readable by others": {func(dir string) error { return os.Chmod(dir+"/keys/node.key", 0o644) }, "node-1", c.Key, keys.ErrFileMode, "chmod 600"},
		"cluster key readable by others": {func(dir string) error {
			return errors.Join(c.Key.Write(dir+"/cluster.key"), os.Chmod(dir+"/cluster.key", 0o604))
		}, "node-1", c.Key, keys.ErrFileMode, "chmod 600"},
		"no cluster key":  {func(string) error { return nil }, "node-1", nil, fs.ErrNotExist, "cluster.key"},
		"invalid node ID": {func(string) error { return nil }, "a/b", c.Key, keys.ErrIdentity, "node ID"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			openVoter(t, dir, c)
			require.NoError(t, x.damage(dir))
			_, err := keys.OpenKeyring(dir, x.id, x.key, nil)
			if !errors.Is(err, x.want) || !strings.Contains(err.Error(), x.message) {
				t.Errorf("got %v, want %v with %q", err, x.want, x.message)
			}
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
		"no stored key": {nil, c.Key, 1, nil},
		"stored in the first stage of a rotation":      {trust, c.Key, 1, nil},
		"stored in the second stage of a rotation":     {use, c.Key, 2, nil},
		"stored after a rotation":                      {only, c.Key, 2, nil},
		"stored, and no file given":                    {only, nil, 2, nil},
		"file of a member that uses the new key":       {trust, use, 2, nil},
		"new file after missing the end of a rotation": {trust, only, 2, nil},
		"file of a later rotation":                     {only, third, 3, nil},
		"file of another rotation":                     {use, conflicting, 0, keys.ErrOtherKey},
		"file of another cluster":                      {use, keystest.New(t).Key, 0, keys.ErrOtherCluster},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if ring := open(t, dir, c.Key); x.kept != nil {
				require.NoError(t, ring.SetKey(x.kept))
			}
			ring, err := keys.OpenKeyring(dir, "node-1", x.given, nil)
			if !errors.Is(err, x.want) {
				t.Fatalf("got %v, want %v", err, x.want)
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
	if ring.Key().Generation() != 2 || ring.Authority() == nil {
		t.Fatalf("generation %d, authority %v", ring.Key().Generation(), ring.Authority())
	}
	require.NoError(t, ring.SetKey(only))
	if _, err := os.Stat(former); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the old file was not deleted: %v", err)
	}
	if ring = open(t, dir, nil); ring.Key().Newest() != 2 || ring.Authority() == nil {
		t.Errorf("after the rotation: generation %d, authority %v", ring.Key().Newest(), ring.Authority())
	}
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
	if err := errors.Join(ring.SetKey(trust), ring.SetAuthority(next),
		ring.SetAuthorities([][]byte{c.Authority.Certificate(), next.Certificate()})); err != nil || ring.NeedsRenewal(now) {
		t.Errorf("the certificate needs renewal before the new authority is in use: %v", err)
	}
	if ring.Authority().Pin() != c.Authority.Pin() || ring.AuthorityOf(2) == nil {
		t.Error("the new authority signs before the new key is in use")
	}
	if err := ring.SetKey(use); err != nil || !ring.NeedsRenewal(now) || ring.Authority().Pin() != next.Pin() {
		t.Errorf("the certificate doesn't need renewal though the new authority is in use: %v", err)
	}
	keystest.Certify(t, ring, next, true, now)
	if ring.NeedsRenewal(now) {
		t.Error("a certificate of the new authority needs renewal")
	}
	if err := ring.SetKey(only); err != nil || len(ring.Authorities()) != 1 || ring.Signers() != 1 || ring.AuthorityOf(1) != nil || ring.NeedsRenewal(now) {
		t.Errorf("the old authority remains after the rotation: %v", err)
	}
	fresh := open(t, t.TempDir(), c.Key)
	if !fresh.NeedsRenewal(now) || fresh.Certificate() != nil {
		t.Error("a node without a certificate needs no renewal")
	}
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
	if again.AuthorityOf(1) == nil || again.AuthorityOf(2) == nil {
		t.Error("an authority was lost")
	}
	if n := again.Signers(); n > keys.MaxGenerations {
		t.Errorf("%d authorities are kept, want at most %d", n, keys.MaxGenerations)
	}
	require.NoError(t, errors.Join(again.SetKey(use), again.SetKey(only)))
	if a := open(t, dir, nil).Authority(); a == nil || a.Pin() != next.Pin() {
		t.Error("the new authority is lost after the rotation")
	}
}

// A voter was stopped when a rotation ended, and gets the new key file.
func TestVoterThatMissedARotationKeepsTheNewAuthority(t *testing.T) {
	c := keystest.New(t)
	dir := t.TempDir()
	ring := openVoter(t, dir, c)
	trust, _, only, next := rotated(t, c.Key)
	require.NoError(t, errors.Join(ring.SetAuthority(next), ring.SetKey(trust)))
	back := open(t, dir, only)
	if a := back.AuthorityOf(2); a == nil || a.Pin() != next.Pin() || back.Authority() != a || back.AuthorityOf(1) != nil {
		t.Error("the new authority is lost, or the old one remains")
	}
	if len(back.Authorities()) != 0 || !back.NeedsRenewal(time.Now()) {
		t.Error("the voter still trusts the old authority")
	}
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
