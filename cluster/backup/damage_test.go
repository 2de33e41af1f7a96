package backup_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
)

func TestModifiedBackupIsRefused(t *testing.T) {
	o := newOldCluster(t)
	sealed, open := o.file(t, passphrase), o.file(t, "")
	head, snapshot, seal := split(t, sealed)
	openHead, _, _ := split(t, open)
	if !bytes.Equal(join(head, snapshot, seal), sealed) {
		t.Fatal("split and join don't match the file format")
	}
	newer := bytes.Clone(sealed)
	newer[8] = 4
	newerSnapshot := bytes.Clone(snapshot)
	newerSnapshot[8] = 99
	longHead := append([]byte("tgbackup\x01"), binary.BigEndian.AppendUint32(nil, 1<<31)...)
	another := newOldCluster(t)
	_, anotherSnapshot, anotherSeal := split(t, another.file(t, passphrase))
	for name, x := range map[string]struct {
		file       []byte
		passphrase string
		want       error
		text       string
	}{
		"unchanged":                            {sealed, passphrase, nil, ""},
		"empty file":                           {nil, passphrase, backup.ErrDamaged, "the file is incomplete"},
		"ZIP file":                             {[]byte("PK\x03\x04 and more"), passphrase, backup.ErrDamaged, "not a backup file"},
		"newer format":                         {newer, passphrase, backup.ErrFormat, "install a newer version"},
		"newer catalog format":                 {join(head, newerSnapshot, seal), passphrase, catalog.ErrSnapshotFormat, ""},
		"header that is too long":              {longHead, passphrase, backup.ErrDamaged, "a part of"},
		"data after the end":                   {append(bytes.Clone(sealed), 0), passphrase, backup.ErrDamaged, "data after the end"},
		"wrong passphrase":                     {sealed, passphrase + "!", keys.ErrPassphrase, "wrong"},
		"no passphrase":                        {sealed, "", keys.ErrPassphrase, "passphrase required"},
		"passphrase for an unencrypted backup": {open, passphrase, backup.ErrUnsealed, ""},
		"seal removed":                         {join(openHead, snapshot, nil), passphrase, backup.ErrUnsealed, ""},
		"seal removed, but not in the header":  {join(head, snapshot, nil), passphrase, keys.ErrSealed, ""},
		"seal that the header doesn't mention": {join(openHead, snapshot, seal), "", backup.ErrDamaged, "has a seal"},
		"seal of another backup":               {join(head, snapshot, anotherSeal), passphrase, keys.ErrPassphrase, ""},
		"catalog of another backup":            {join(head, anotherSnapshot, seal), passphrase, backup.ErrDamaged, "doesn't match its header"},
		"data after the catalog":               {join(head, append(bytes.Clone(snapshot), 1), seal), passphrase, backup.ErrDamaged, "doesn't match its header"},
		"catalog changed with its checksums":   {join(head, forge(snapshot, hash("token"), hash("mine!")), seal), passphrase, backup.ErrDamaged, "modified after it was made"},
		"invalid header":                       {join([]byte("x"), snapshot, seal), passphrase, backup.ErrDamaged, "header"},
		"escape in the header":                 {join(bytes.Replace(openHead, []byte("v1.2"), []byte("\x1b[2J"), 1), snapshot, nil), "", backup.ErrDamaged, "is not text"},
		"escape in the cluster ID":             {join(bytes.Replace(openHead, []byte(o.Key.ClusterID[:9]), []byte("\x1b[2J     "), 1), snapshot, nil), "", backup.ErrDamaged, "is not text"},
		"another version in the header":        {join(bytes.Replace(openHead, []byte("version\x03"), []byte("version\x04"), 1), snapshot, nil), "", backup.ErrDamaged, "doesn't match its header"},
		"format 0":                             {[]byte("tgbackup\x00"), "", backup.ErrDamaged, "format 0"},
		"empty header":                         {join([]byte{0xa0}, snapshot, nil), "", backup.ErrDamaged, "digest"},
	} {
		t.Run(name, func(t *testing.T) {
			b, err := backup.Read(bytes.NewReader(x.file), x.passphrase)
			assert.ErrorIs(t, err, x.want)
			if err != nil {
				assert.ErrorContains(t, err, x.text)
			}
			if (b == nil) != (err != nil) {
				t.Error("Read must return either a backup or an error")
			}
		})
	}
}

func TestTruncationAndBitFlipsAreDetected(t *testing.T) {
	file := newOldCluster(t).file(t, "")
	step := max(len(file)/200, 1)
	for at := 0; at < len(file); at += step {
		_, err := backup.Read(bytes.NewReader(file[:at]), "")
		assert.ErrorIs(t, err, backup.ErrDamaged, "truncated to %d of %d bytes", at, len(file))

		flipped := bytes.Clone(file)
		flipped[at] ^= 1 << (at % 8)
		if _, err := backup.Read(bytes.NewReader(flipped), ""); err == nil {
			t.Errorf("no error after changing a bit of byte %d", at)
		}
	}
}

// A short file that claims to be long must not use much memory.
func TestWrongLengthsUseLittleMemory(t *testing.T) {
	head, _, _ := split(t, newOldCluster(t).file(t, ""))
	file := append([]byte("tgbackup\x01"), binary.BigEndian.AppendUint32(nil, uint32(len(head)))...)
	file = append(file, head...)
	for name, tail := range map[string][]byte{
		"piece": {0x00, 0x04, 0, 0}, "piece above the limit": {0xff, 0xff, 0xff, 0xff},
		"record": append([]byte{0, 0, 0, 20, 't', 'g', 'c', 'a', 't', 'l', 'o', 'g', 1, 1}, 0xff, 0xff, 0xff, 0x07),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := backup.Read(bytes.NewReader(append(bytes.Clone(file), tail...)), "")
		runtime.ReadMemStats(&after)
		assert.ErrorIs(t, err, backup.ErrDamaged, name)
		if took := after.TotalAlloc - before.TotalAlloc; took > 8<<20 {
			t.Errorf("%s: allocated %d bytes, want at most 8 MiB", name, took)
		}
	}
}

// FuzzRead checks that Read doesn't panic, even if the checksum is right, and that every accepted
// backup can be restored.
func FuzzRead(f *testing.F) {
	o := newOldClusterOf(f, 1)
	sealed, open := o.file(f, passphrase), o.file(f, "")
	_, snapshot, _ := split(f, open)
	for _, b := range [][]byte{sealed, open, open[:100], join(nil, snapshot, nil), join([]byte{0xa0}, nil, nil)} {
		f.Add(b)
		f.Add(b[:len(b)-sha256.Size])
	}
	sealer := o.sealer
	f.Fuzz(func(t *testing.T, file []byte) {
		sum := sha256.Sum256(file)
		for _, file := range [][]byte{file, append(bytes.Clone(file), sum[:]...)} {
			b, err := backup.Read(bytes.NewReader(file), "")
			if err != nil {
				continue
			}
			r, err := b.Restore(sealer)
			require.NoError(t, err, "restore of %+v", b.Header)
			assert.Equal(t, b.Version, r.View.Version(), "catalog version after the restore of %+v", b.Header)
		}
	})
}
