package backup_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

const passphrase = "correct horse battery"

var (
	then = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
	now  = then.Add(24 * time.Hour)
)

func apply(tb testing.TB, s *catalog.Store, at time.Time, ops ...catalog.Op) {
	tb.Helper()
	r, _ := s.Apply(catalog.NewCommand(at, catalog.Actor{Kind: "local", Operator: true}, ops...))
	require.NoError(tb, r.Err())
}

func hash(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:])
}

// oldCluster is a cluster to back up. Its catalog has secrets, accounts and packages.
type oldCluster struct {
	*keystest.Cluster
	ring   *keys.Keyring
	store  *catalog.Store
	sealer *keys.Sealer
}

// newOldCluster returns a cluster with 10 packages.
func newOldCluster(tb testing.TB) *oldCluster {
	tb.Helper()
	return newOldClusterOf(tb, 10)
}

// newOldClusterOf returns a cluster with n packages.
func newOldClusterOf(tb testing.TB, n int) *oldCluster {
	tb.Helper()
	c := keystest.New(tb)
	o := &oldCluster{Cluster: c, ring: c.Ring(tb, "voter", true), store: catalog.NewStore()}
	o.sealer = keys.NewSealer(o.ring)
	dk := o.sealer.NewDataKey()
	apply(tb, o.store, then,
		catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, Format: catalog.Format, ClusterID: c.Key.ClusterID, KeyGeneration: 1, Authorities: o.ring.Authorities()}},
		catalog.Op{Node: &catalog.Node{ID: "voter", Name: "one", Region: "eu", State: catalog.NodeMember, PublicKey: o.ring.PublicKey(), Voter: true}},
		catalog.Op{DataKey: dk})
	apply(tb, o.store, then,
		catalog.Op{User: &catalog.User{ID: "u", Name: "ada"}},
		catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}},
		catalog.Op{Token: &catalog.Token{ID: "t", Name: "ci", UserID: "u", Hash: hash("token")}},
		catalog.Op{Session: &catalog.Session{ID: "s", UserID: "u", Hash: hash("session"), ExpiresAt: now.Add(time.Hour)}},
		catalog.Op{SignInLink: &catalog.SignInLink{ID: "l", UserID: "u", Hash: hash("link"), ExpiresAt: now.Add(time.Hour)}},
		catalog.Op{Secret: &catalog.Secret{ID: "secret", Name: "acme/certificates/a", Sealed: o.seal(tb, "acme/certificates/a", "certificate")}},
		catalog.Op{Credential: &catalog.Credential{ID: "c", Owner: "acme", Registry: "registry.example.com", Username: "puller", Sealed: o.seal(tb, "credential/c", "password")}},
		catalog.Op{Login: &catalog.Login{ID: "u", Factor: &catalog.Factor{Sealed: o.seal(tb, "second-factor/u", "seed"), Confirmed: true}}})
	var packages []catalog.Op
	for i := range n {
		url := fmt.Sprintf("https://downloads.example.com/rocket-%d/{version}.tar.gz", i)
		packages = append(packages, catalog.Op{Package: &catalog.Package{
			ID: fmt.Sprintf("p%d", i), Owner: "acme", Type: catalog.File, Name: fmt.Sprintf("rocket-%d", i),
			Routes: []catalog.Route{{ID: fmt.Sprintf("r%d", i), IncomingPath: fmt.Sprintf("/rocket-%d/{version}.tar.gz", i), OutgoingURL: &url}},
		}})
	}
	apply(tb, o.store, then, packages...)
	return o
}

func (o *oldCluster) seal(tb testing.TB, name, plain string) []byte {
	tb.Helper()
	sealed, err := o.sealer.Seal(o.store.View(), name, []byte(plain))
	require.NoError(tb, err)
	return sealed
}

// file returns a backup of the cluster.
func (o *oldCluster) file(tb testing.TB, passphrase string) []byte {
	tb.Helper()
	var b bytes.Buffer
	_, err := backup.Write(&b, o.store.View(), o.sealer, backup.Options{
		Passphrase: passphrase, NoPassphrase: passphrase == "", Now: now, Build: "v1.2.3",
	})
	require.NoError(tb, err)
	return b.Bytes()
}

// split returns the parts of a backup file.
func split(tb testing.TB, file []byte) (head, snapshot, seal []byte) {
	tb.Helper()
	at := 9
	block := func() []byte {
		n := int(binary.BigEndian.Uint32(file[at:]))
		b := file[at+4 : at+4+n]
		at += 4 + n
		return b
	}
	head = block()
	for piece := block(); len(piece) > 0; piece = block() {
		snapshot = append(snapshot, piece...)
	}
	seal = block()
	if at+sha256.Size != len(file) {
		tb.Fatalf("the file has %d bytes more than expected", len(file)-at-sha256.Size)
	}
	return head, snapshot, seal
}

// join returns a backup file with the given parts and a valid checksum.
func join(head, snapshot, seal []byte) []byte {
	file := []byte("tgbackup\x01")
	for _, b := range [][]byte{head, snapshot, nil, seal} {
		file = binary.BigEndian.AppendUint32(file, uint32(len(b)))
		file = append(file, b...)
	}
	sum := sha256.Sum256(file)
	return append(file, sum[:]...)
}

// forge replaces text in a snapshot of the catalog, and updates its checksum.
func forge(snapshot []byte, from, to string) []byte {
	body := bytes.Replace(snapshot[:len(snapshot)-sha256.Size], []byte(from), []byte(to), 1)
	sum := sha256.Sum256(body)
	return append(body, sum[:]...)
}
