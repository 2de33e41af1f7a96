package versioning

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestVersionsCompareAsByPEP440(t *testing.T) {
	groups := []string{
		"1.4 v1.4 1.4.0 01.04.0.0 0!1.4", "1.40", "1.0.4", "1!1.4", "1.4.2", "1.4.20", "0.1.4",
		"1.4rc1 1.4.0-RC.1 1.4c1 1.4_pre1 1.4preview01", "1.4rc10", "1.4a 1.4alpha0", "1.4b0 1.4-beta",
		"1.4.post1 1.4-1 1.4r1 1.4rev1", "1.4.post", "1.4.dev1 1.4dev1", "1.4rc1.dev1", "1.5+cu-12 1.5+CU.12", "1.5+cpu",
	}
	for i, one := range groups {
		for j, other := range groups {
			for a := range strings.FieldsSeq(one) {
				for b := range strings.FieldsSeq(other) {
					if coversPython(a, b) != (i == j) {
						t.Errorf("coversPython(%q, %q) is %v", a, b, i != j)
					}
				}
			}
		}
	}
	assert.True(t, coversPython("1.5", "1.5+cpu"), "1.5 must cover its local version 1.5+cpu")
	assert.False(t, coversPython("1.5+cpu", "1.5"), "the local version 1.5+cpu must not cover 1.5")
}
