package manage

import (
	"crypto/sha256"
	"fmt"
	"net/http"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/ui/page"
)

// maxEnding is how many addresses a warning lists.
const maxEnding = 10

// ending has the addresses that saving a form would end.
type ending struct {
	Addresses []table.EndedAddress // the first ones
	More      int
	Digest    string // of all addresses; the form sends it back to confirm exactly these
}

// endingOf returns what an operation would end, or nil.
func (s *handler) endingOf(r *http.Request, op catalog.Op) *ending {
	id, _ := s.Access.Session(s.Session(r))
	all := s.opts.Editor.EndedAddresses(id, op)
	if len(all) == 0 {
		return nil
	}

	shown := min(len(all), maxEnding)
	return &ending{all[:shown], len(all) - shown, fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, all)))}
}

// unconfirmedEnding is like endingOf, but returns nil if the submitted form has already shown the warning.
func (s *handler) unconfirmedEnding(r *http.Request, op catalog.Op) *ending {
	if page.Outdated(r) != nil {
		return nil // saving reports that
	}

	e := s.endingOf(r, op)
	if e == nil || e.Digest == r.PostFormValue("ending") {
		return nil
	}
	return e
}
