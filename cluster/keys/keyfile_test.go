package keys_test

import (
	"encoding/base64"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

func TestKeyFileRoundTrip(t *testing.T) {
	first := keystest.New(t).Key
	rotating, _, err := first.Rotate()
	require.NoError(t, err)
	using, err := rotating.Using(2)
	require.NoError(t, err)
	only, err := using.Only(2)
	require.NoError(t, err)
	for name, c := range map[string]struct {
		key *keys.Key
		use int
	}{
		"new cluster":                {first, 1},
		"first stage of a rotation":  {rotating, 1},
		"second stage of a rotation": {using, 2},
		"after a rotation":           {only, 2},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "cluster.key")
			require.NoError(t, os.WriteFile(path, []byte("an older key"), 0o600))
			require.NoError(t, c.key.Write(path))
			info, err := os.Stat(path)
			require.NoError(t, err)
			assert.Equal(t, "-rw-------", info.Mode().Perm().String(), "mode of the key file")

			got, err := keys.ReadKey(path)
			require.NoError(t, err)
			assert.Equal(t, c.key.ClusterID, got.ClusterID, "cluster ID")
			assert.Equal(t, c.key.Generations, got.Generations, "generations")
			assert.Equal(t, c.use, got.Generation(), "generation in use")

			if left, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "*")); len(left) != 1 {
				t.Errorf("files left behind: %v", left)
			}
		})
	}
}

func TestInvalidKeyFilesAreRefusedWithARemedy(t *testing.T) {
	k := keystest.New(t).Key
	text := string(k.Encode())
	lines := text[strings.Index(text, "tallygate-cluster-key"):]
	secret := base64.StdEncoding.EncodeToString(k.Generations[0].Secret[:])
	replaced := func(old, new string) string { return strings.Replace(lines, old, new, 1) }
	for name, c := range map[string]struct {
		text    string
		want    error
		message string
	}{
		"empty file":                 {"", keys.ErrKeyFile, "copy the file again"},
		"only comments":              {"# nothing\n", keys.ErrKeyFile, "only comments"},
		"a private key in PEM":       {"-----BEGIN PRIVATE KEY-----\n", keys.ErrKeyFile, "must start with"},
		"binary data":                {"\xff\xfe\x00", keys.ErrKeyFile, "not text"},
		"newer format":               {replaced("key 1", "key 2"), keys.ErrKeyFormat, "upgrade this node"},
		"truncated file":             {lines[:strings.Index(lines, "check")], keys.ErrKeyFile, "it is incomplete"},
		"secret with a wrong letter": {replaced(secret, swapped(secret)), keys.ErrKeyFile, "checksum is wrong"},
		"truncated secret":           {replaced(secret, secret[:20]), keys.ErrKeyFile, "line 3: the secret must be 32 bytes"},
		"pin that isn't hexadecimal": {replaced("sha256:", "sha256:zz"), keys.ErrKeyFile, "line 3: the authority must be"},
		"unknown word":               {replaced("use ", "gossip "), keys.ErrKeyFile, "line 4: starts with an unknown word"},
		"two cluster IDs":            {replaced("use 1", "cluster "+k.ClusterID+"\nuse 1"), keys.ErrKeyFile, "must appear once"},
		"another cluster ID":         {replaced(k.ClusterID, strings.Repeat("0", 36)), keys.ErrKeyFile, "checksum is wrong"},
		"two files in one":           {lines + lines, keys.ErrKeyFile, "unexpected text after the checksum"},
		"missing generation in use":  {replaced("use 1", "use 2"), keys.ErrKeyFile, "checksum is wrong"},
		"generation 0":               {replaced("generation 1", "generation 0"), keys.ErrKeyFile, "a number of at least 1"},
		"format 0":                   {replaced("key 1", "key 0"), keys.ErrKeyFile, "not a number"},
		"no format":                  {replaced("key 1", "key"), keys.ErrKeyFile, "must start with"},
		"file cut after check":       {lines[:strings.Index(lines, "check")+5], keys.ErrKeyFile, "check CHECKSUM"},
		"cluster without an ID":      {replaced(k.ClusterID, ""), keys.ErrKeyFile, "cluster ID"},
		"no cluster":                 {replaced("cluster "+k.ClusterID, ""), keys.ErrKeyFile, `"cluster ID" is missing`},
		"use without a number":       {replaced("use 1", "use"), keys.ErrKeyFile, "use GENERATION"},
		"use twice":                  {replaced("use 1", "use 1\nuse 1"), keys.ErrKeyFile, "must appear once"},
		"no use":                     {replaced("use 1", ""), keys.ErrKeyFile, `"use GENERATION" is missing`},
		"wrapped line":               {replaced(" sha256:", "\nsha256:"), keys.ErrKeyFile, "line 3: must have the form"},
		"pin that is too long":       {replaced("sha256:", "sha256:00"), keys.ErrKeyFile, "the authority must be"},
		"pin without its prefix":     {replaced("sha256:", ""), keys.ErrKeyFile, "the authority must be"},
		"file that is too large":     {text + strings.Repeat("#", 10_000), keys.ErrKeyFile, "larger than"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := keys.ParseKey([]byte(c.text))
			require.ErrorIs(t, err, c.want)
			require.ErrorContains(t, err, c.message)

			if strings.Contains(err.Error(), secret[:20]) {
				t.Errorf("the error contains the secret: %v", err)
			}
		})
	}
	for name, spaced := range map[string]string{
		"Windows line ends":            strings.ReplaceAll(text, "\n", "\r\n"),
		"byte order mark":              "\uFEFF" + text,
		"no comments":                  lines,
		"extra spaces and empty lines": strings.ReplaceAll(strings.ReplaceAll(lines, " ", "  "), "\n", "\n\n"),
	} {
		if _, err := keys.ParseKey([]byte(spaced)); err != nil {
			t.Errorf("%s: the key file was refused: %v", name, err)
		}
	}
}

// swapped changes one letter of a base64 text.
func swapped(s string) string {
	c := byte('A')
	if s[5] == c {
		c = 'B'
	}
	return s[:5] + string(c) + s[6:]
}

func TestKeyFileReadableByOthersIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cluster.key")
	_, err := keys.ReadKey(path)
	assert.ErrorIs(t, err, fs.ErrNotExist, "missing file")
	assert.ErrorContains(t, err, "copy the file cluster.key", "missing file")

	require.NoError(t, keystest.New(t).Key.Write(path))
	for mode, ok := range map[os.FileMode]bool{0o600: true, 0o400: true, 0o440: true, 0o644: false, 0o660: false, 0o604: false} {
		require.NoError(t, os.Chmod(path, mode))
		_, err := keys.ReadKey(path)
		if ok {
			assert.NoError(t, err, "mode %o", mode)
		} else {
			assert.ErrorIs(t, err, keys.ErrFileMode, "mode %o", mode)
			assert.ErrorContains(t, err, "chmod 600 "+path, "mode %o", mode)
		}
	}
}

func TestKeysAreNotPrinted(t *testing.T) {
	k := keystest.New(t).Key
	var log strings.Builder
	slog.New(slog.NewJSONHandler(&log, nil)).Info("x", "key", k, "value", *k, "generation", k.Generations[0])
	text := log.String() + fmt.Sprintf("%v %+v %s %v %+v", k, k, *k, k.Generations, k.Generations[0])
	for _, secret := range []string{
		base64.StdEncoding.EncodeToString(k.Generations[0].Secret[:]),
		strings.Trim(fmt.Sprintf("%d", k.Generations[0].Secret[:4]), "[]"),
	} {
		if strings.Contains(text, secret) {
			t.Errorf("the secret was printed: %s", text)
		}
	}
}

// The node could not read the file at its next start.
func TestInvalidKeysAreNotWritten(t *testing.T) {
	one, two := keys.Generation{Number: 1, Secret: [32]byte{1}}, keys.Generation{Number: 2, Secret: [32]byte{2}}
	for name, key := range map[string]keys.Key{
		"invalid cluster ID":        {ClusterID: "a b", Generations: []keys.Generation{one}},
		"no generation":             {ClusterID: "c"},
		"wrong order":               {ClusterID: "c", Generations: []keys.Generation{two, one}},
		"a generation twice":        {ClusterID: "c", Generations: []keys.Generation{one, one}},
		"no secret":                 {ClusterID: "c", Generations: []keys.Generation{{Number: 1}}},
		"missing generation in use": {ClusterID: "c", Generations: []keys.Generation{one}, Use: 2},
	} {
		if err := key.Write(filepath.Join(t.TempDir(), "key")); err == nil {
			t.Errorf("%s was written", name)
		}
	}
}
