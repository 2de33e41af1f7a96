package importexport

import (
	"net/netip"
	"path/filepath"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/routing/clientaddress"
)

// networkWarning tells the sender of an import that its addresses can't be looked up. The addresses aren't stored, so
// installing the databases later doesn't repair the events. The zero value never warns.
type networkWarning struct {
	lack   string // what the node lacks; empty: nothing
	lost   string // what lines don't get because of that
	dryRun bool
	warn   func(message string) // may be nil

	affected bool // a line had a public address
}

func (h *Handler) newNetworkWarning(q *imports.Request) networkWarning {
	if h.opts.MissingNetworks == nil {
		return networkWarning{}
	}

	w := networkWarning{dryRun: q.DryRun, warn: q.Warn}
	switch missing := h.opts.MissingNetworks(); {
	case len(missing) == 1:
		w.lack, w.lost = "node "+h.opts.Node+" lacks the network database "+filepath.Base(missing[0]), "country or no company"
	case len(missing) > 1:
		w.lack, w.lost = "node "+h.opts.Node+" has no network databases", "country and no company"
	}
	return w
}

// add notes the address of a line that isn't stored yet, and warns at the first one that needs a lookup.
func (w *networkWarning) add(addr netip.Addr) {
	if w.lack == "" || w.affected || !clientaddress.IsPublic(addr) {
		return
	}

	w.affected = true
	if w.warn != nil {
		w.warn(w.lack + ", so the lines get no " + w.lost + "; run `tallygate geo update` there before you import")
	}
}

// summary returns the warning for the import's log, if one is needed.
func (w *networkWarning) summary() []imports.Log {
	if !w.affected {
		return nil
	}

	message := w.lack + ", so the lines got no " + w.lost + "; to add them, run `tallygate geo update` there, undo the import, and repeat it"
	if w.dryRun {
		message = w.lack + ", so the lines would get no " + w.lost + "; run `tallygate geo update` there before you import"
	}
	return []imports.Log{{Type: imports.Ignored, Class: imports.Warning, Message: message}}
}
