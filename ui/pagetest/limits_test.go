package pagetest

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/ui/page"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func TestLargeFormNamesItsLimit(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	answer := s.post("/notes", url.Values{"text": {strings.Repeat("x", page.MaxForm)}})
	assert.Contains(t, parsed(t, answer).text("main"), "The limit is 16 KiB")
}
