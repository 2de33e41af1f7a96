package disk

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAmong(t *testing.T) {
	node := []string{encode("8", "boot", "image")}
	for name, c := range map[string]struct {
		id   string
		want bool
	}{
		"outside the node's container":         {encode("8", "boot", "host"), true},
		"another device":                       {encode("9", "boot", "image"), false},
		"another server from the same image":   {encode("8", "other", "image"), false},
		"a service that can't see the boot ID": {encode("8", "", "image"), true},
		"such a service on another server":     {encode("8", "", "other"), false},
		"an unknown disk":                      {"", false},
	} {
		assert.Equal(t, c.want, Among(node, c.id), "%s: whether it is the node's disk", name)
		assert.Equal(t, c.want, Among([]string{c.id}, node[0]), "%s: whether it is the node's disk, with the arguments swapped", name)
	}
}
