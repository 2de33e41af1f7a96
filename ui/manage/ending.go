package manage

import (
	"net/http"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/ui/page"
)

// ending lists the public addresses that would stop working if a form were submitted.
type ending struct {
	First effects.List
	More  int
}

// deletion is what deleting a package would do.
type deletion struct {
	Ends     *ending // may be nil
	Warnings []string
}

func (s *handler) deletionOf(r *http.Request, p *catalog.Package) deletion {
	list := s.previewEffects(r, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: p.ID}})
	return deletion{
		Ends:     endingOf(list),
		Warnings: slicesx.Map(list.Only(effects.EndedWithdrawals), page.EffectSentence),
	}
}

func (s *handler) previewEffects(r *http.Request, op catalog.Op) effects.List {
	id, _ := s.Access.Session(s.Session(r))
	return s.opts.Editor.Preview(id, op)
}

// endingOf returns the addresses that would stop working according to a list of effects, or nil if there are none.
func endingOf(list effects.List) *ending {
	all := list.Only(effects.EndedAddress)
	if len(all) == 0 {
		return nil
	}

	shown := min(len(all), page.MaxEffects)
	return &ending{all[:shown], len(all) - shown}
}
