package manage

import (
	"io"
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

func TestRefusalsHaveAStatus(t *testing.T) {
	s := page.New(page.Options{}, nil, nil)
	for want, err := range map[int]error{
		http.StatusConflict:           catalog.Refusal{{Code: catalog.CodeVersionMismatch}},
		http.StatusForbidden:          catalog.Refusal{{Code: catalog.CodeForbidden}},
		http.StatusServiceUnavailable: io.EOF,
	} {
		if got := ChangeRefused(s, err, "").Status; got != want {
			t.Errorf("%v: got %d, want %d", err, got, want)
		}
	}
}
