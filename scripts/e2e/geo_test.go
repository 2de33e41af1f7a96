package e2e

import (
	"bytes"
	"encoding/hex"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestCountryIsRecordedButNotTheAddress(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t, "--trusted-proxies", "127.0.0.1", "--geo-country", harness.CountryDatabase(t, map[string]string{"203.0.113.0/24": "DE"}), "--log-level", "debug")
	n.Apply(filesCatalog("https://origin.example"))
	const address = "203.0.113.77"
	forwarded := []string{"X-Forwarded-For", address, "Forwarded", "for=" + address}
	for range 3 {
		n.Get("GET", "get.acme.test", "/dl/1.2/linux.tgz", forwarded...)
	}
	n.Get("GET", "get.acme.test", "/ping", forwarded...)
	n.Get("GET", "get.acme.test", "/nothing", forwarded...)
	n.Get("GET", "get.acme.test", "/ping", "X-Forwarded-For", address+", not an address")
	n.AwaitEvents()
	rows := n.SQL("select distinct country from events where path like '/dl/%%'")
	require.Len(t, rows, 1, "countries of the downloads")
	assert.Equal(t, "DE", rows[0]["country"], "country")

	n.Stop()

	addr := netip.MustParseAddr(address)
	four := addr.As4()
	number := uint64(four[0])<<24 | uint64(four[1])<<16 | uint64(four[2])<<8 | uint64(four[3])
	encodings := map[string][]byte{
		"text": []byte(address), "truncated text": []byte("203.0.113."), "hex": []byte(hex.EncodeToString(four[:])),
		"4 bytes": four[:], "integer": []byte(strconv.FormatUint(number, 10)),
	}
	files := 0
	err := filepath.WalkDir(n.Dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		files++
		for form, b := range encodings {
			if bytes.Contains(data, b) {
				t.Errorf("%s has the address as %s", path, form)
			}
		}
		return nil
	})
	require.NoError(t, err)
	if files < 5 {
		t.Errorf("searched only %d files, want at least 5", files)
	}
	for form, b := range encodings {
		if bytes.Contains([]byte(n.Log()), b) {
			t.Errorf("the log has the address as %s", form)
		}
	}
}
