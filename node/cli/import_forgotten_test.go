package cli

import (
	"testing"

	"github.com/tallygate/tallygate/node/api/wire"
)

func TestAFollowerNoticesThatLinesWereForgotten(t *testing.T) {
	before, sent := wire.Import{ID: "a", Total: 10}, []byte("#Version: 1.0\nGET /a\nGET /b\n")
	for name, c := range map[string]struct {
		after wire.Import
		want  bool
	}{
		"all are there":              {wire.Import{ID: "a", Total: 12}, false},
		"a restore":                  {wire.Import{ID: "a", Total: 11}, true},
		"a new import after an undo": {wire.Import{ID: "b", Total: 2}, false},
	} {
		if got := hasForgottenLines(before, c.after, sent); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
