package sql

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestErrorsShowThePosition(t *testing.T) {
	long := strings.Repeat("é", 50) + " " + strings.Repeat("b", 60)
	for _, c := range []struct{ query, position, want string }{
		{"select 1 form x", "14", "wrong\n\nLINE 1: select 1 form x\n                      ^"},
		{"select 1,\n  , 2\nfrom x", "12", "wrong\n\nLINE 2:   , 2\n          ^"},
		{long, "101", "wrong\n\nLINE 1: ..." + strings.Repeat("é", 29) + " " + strings.Repeat("b", 40) + "...\n" + strings.Repeat(" ", 8+3+30) + "^"},
		{"", "0", "wrong\n\nLINE 1: \n        ^"},
		{"select", "7", "wrong"},
		{"select", "", "wrong"},
	} {
		assert.Equal(t, c.want, withPosition("wrong", c.query, c.position), "%q at %s", c.query, c.position)
	}
}
