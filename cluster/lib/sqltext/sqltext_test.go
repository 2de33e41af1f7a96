package sqltext

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestQuoteKeepsTextInsideTheLiteral(t *testing.T) {
	for text, want := range map[string]string{
		"":             `''`,
		"O'Reilly":     `'O''Reilly'`,
		`C:\data\`:     `'C:\data\'`,
		"'); DROP --'": `'''); DROP --'''`,
	} {
		assert.Equal(t, want, Quote(text), "literal of %q", text)
	}
}
