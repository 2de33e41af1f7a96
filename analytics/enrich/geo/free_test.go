package geo

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestFreeDatabasesReplaceNoOthers(t *testing.T) {
	for installed, replaced := range map[string]bool{"": true, "DBIP-Country-Lite": true, "DBIP-City-Lite": false, "GeoIP2-Enterprise": false} {
		dir := t.TempDir()
		country, asn := filepath.Join(dir, "country.mmdb"), filepath.Join(dir, "asn.mmdb")
		if installed != "" {
			write(t, country, build(t, installed, time.Now(), object{"country_code": text("DE")}))
		}

		want := []Origin{{freeCountry, country}, {freeASN, asn}}
		if !replaced {
			want = want[1:]
		}
		got, err := FreeOrigins(country, asn)
		assert.Equal(t, want, got, "origins with %q installed", installed)
		if replaced {
			assert.NoError(t, err, "with %q installed", installed)
		} else {
			assert.Error(t, err, "with %q installed", installed)
		}
	}

	got, err := FreeOrigins("both.mmdb", "both.mmdb")
	assert.Nil(t, got, "with one file for both")
	assert.Error(t, err, "with one file for both")
}
