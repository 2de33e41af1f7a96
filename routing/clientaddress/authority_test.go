package clientaddress

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAuthority(t *testing.T) {
	for host, want := range map[string][2]string{
		"get.acme.org":       {"get.acme.org", "get.acme.org"},
		"Get.Acme.org.":      {"get.acme.org", "get.acme.org"},
		"get.acme.org:8443":  {"get.acme.org", "get.acme.org:8443"},
		"Get.acme.org.:8443": {"get.acme.org", "get.acme.org:8443"},
		"get.acme.org:":      {"get.acme.org", "get.acme.org"},
		"[::1]":              {"::1", "[::1]"},
		"[::1]:5000":         {"::1", "[::1]:5000"},
		"a b":                {"", ""},
		"":                   {"", ""},
		`x",realm="y`:        {"", ""},
	} {
		name, withPort := authority(host)
		assert.Equal(t, want[0], name, "name of %q", host)
		assert.Equal(t, want[1], withPort, "name and port of %q", host)
	}
}
