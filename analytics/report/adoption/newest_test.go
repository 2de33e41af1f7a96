package adoption

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestNewestIgnoresStrayVersions(t *testing.T) {
	for rare, want := range map[string]string{
		"1.9": "1.9", "1.8.1": "1.8.1", "v2.0.0": "v2.0.0",
		"1.99": "1.8", "9.9.9": "1.8", "1.9.0-rc.1": "1.8", "4f2a9c1": "1.8", "1.8-alpine": "1.8",
	} {
		rows := []report.Row{{Key: "latest", Count: 9000}, {Key: "1.2", Count: 5000}, {Key: "1.8", Count: 900}, {Key: rare, Count: 1}}
		assert.Equal(t, want, Newest(rows), "with one download of %s", rare)
	}
}
