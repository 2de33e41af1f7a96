package keys_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
)

func TestOpenWithPassphrase(t *testing.T) {
	sealed, err := keys.SealForPassphrase("correct horse", "backup", []byte("plain"))
	require.NoError(t, err)
	changed := func(f func(b []byte)) []byte {
		b := bytes.Clone(sealed)
		f(b)
		return b
	}
	for name, x := range map[string]struct {
		passphrase, purpose string
		sealed              []byte
		want                error
	}{
		"unchanged":          {"correct horse", "backup", sealed, nil},
		"another passphrase": {"correct horse ", "backup", sealed, keys.ErrPassphrase},

		"another purpose":   {"correct horse", "other", sealed, keys.ErrPassphrase},
		"changed last byte": {"correct horse", "backup", changed(func(b []byte) { b[len(b)-1] ^= 1 }), keys.ErrPassphrase},
		"changed salt":      {"correct horse", "backup", changed(func(b []byte) { b[12] ^= 1 }), keys.ErrPassphrase},
		"fewer passes":      {"correct horse", "backup", changed(func(b []byte) { binary.BigEndian.PutUint32(b[1:], 1) }), keys.ErrPassphrase},
		"unknown format":    {"correct horse", "backup", changed(func(b []byte) { b[0] = 2 }), keys.ErrSealed},
		"too many passes":   {"correct horse", "backup", changed(func(b []byte) { binary.BigEndian.PutUint32(b[1:], 1<<30) }), keys.ErrSealed},
		"no passes":         {"correct horse", "backup", changed(func(b []byte) { binary.BigEndian.PutUint32(b[1:], 0) }), keys.ErrSealed},
		"too much memory":   {"correct horse", "backup", changed(func(b []byte) { binary.BigEndian.PutUint32(b[5:], 1<<31) }), keys.ErrSealed},
		"no lanes":          {"correct horse", "backup", changed(func(b []byte) { b[9] = 0 }), keys.ErrSealed},
		"truncated":         {"correct horse", "backup", sealed[:30], keys.ErrSealed},
		"empty":             {"correct horse", "backup", nil, keys.ErrSealed},
	} {
		t.Run(name, func(t *testing.T) {
			plain, err := keys.OpenWithPassphrase(x.passphrase, x.purpose, x.sealed)
			assert.ErrorIs(t, err, x.want)
			if err == nil {
				assert.Equal(t, "plain", string(plain), "opened data")
			}
		})
	}

	costs := sealed[1:10]
	assert.Equal(t, []byte{0, 0, 0, 3, 0, 1, 0, 0, 4}, costs, "the costs must be 3 passes over 64 MiB in 4 lanes")

	assert.NoError(t, keys.CheckPassphrase("eight888"), "passphrase of eight characters")
	for _, short := range []string{"", "seven77", "ééééééé"} {
		if _, err := keys.SealForPassphrase(short, "backup", nil); !errors.Is(err, keys.ErrPassphrase) {
			t.Errorf("passphrase %q: %v", short, err)
		}
	}
}
