package archive

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestABucketInTheHostMovesIntoThePath(t *testing.T) {
	for typed, want := range map[string]string{
		"https://logs.fsn1.your-objectstorage.com":       "https://fsn1.your-objectstorage.com/logs",
		"https://my.logs.s3.eu-west-1.amazonaws.com/a/b": "https://s3.eu-west-1.amazonaws.com/my.logs/a/b",
		"https://logs.s3.us-west-004.backblazeb2.com/a":  "https://s3.us-west-004.backblazeb2.com/logs/a",
		"https://account.r2.cloudflarestorage.com/logs":  "https://account.r2.cloudflarestorage.com/logs",
	} {
		assert.Equal(t, want, PathStyle(typed), "path style of %s", typed)
		assert.Equal(t, want, PathStyle(want), "a URL in path style must not change")
	}
}
