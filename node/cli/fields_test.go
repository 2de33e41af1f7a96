package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestARepeatedKeyInFieldsIsRefused(t *testing.T) {
	for _, file := range []string{
		"website: a\n---\nwebsite: b\n",
		"domains: [a]\n---\ndomains: [b]\n",
		"routes:\n- incoming_path: /a\n  incoming_path: /b\n",
	} {
		_, _, err := readFields(nil, "-", strings.NewReader(file))
		assert.ErrorContains(t, err, "is given twice", file)
	}

	_, _, err := readFields([]string{`routes:=[{"incoming_path": "/a", "incoming_path": "/b"}]`}, "", nil)
	assert.ErrorContains(t, err, "routes: the key incoming_path is given twice")
}
