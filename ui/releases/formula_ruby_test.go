package releases

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTextIsWrittenWithRubysEscapes(t *testing.T) {
	assert.Equal(t, `"\"\#{1}\" \\ é🚀\u{e0067}\u{a}"`, formula{}.Ruby("\"#{1}\" \\ é🚀\U000e0067\n"))
}
