package manage

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/history"
	"github.com/tallygate/tallygate/ui/page"
)

// undone is the value of the URL parameter "saved" after an undo.
const undone = "undone"

// undoChange undoes a change in the History of a package, and leads to the package's page.
func (s *handler) undoChange(_ http.ResponseWriter, r *http.Request, user *catalog.User) (then string, err error) {
	id, key := r.PostFormValue("package"), r.PostFormValue("change")
	p, err := s.EditablePackage(user, id)
	if err != nil {
		return "", err
	}

	// An admin of only this package may not read its History, and would learn the earlier values.
	if !s.MayEdit(user, p.Owner) {
		return "", &page.Refused{Status: http.StatusForbidden, Message: "Only admins of " + p.Owner + " can undo changes. Ask one of them, or edit the package."}
	}

	err = s.saveUndo(r, p, key)

	view := s.Catalog()
	saved := view.Package(id)
	if saved == nil {
		return "", page.ErrNotFound
	}

	// After a double click, the browser shows the answer to the second request.
	sentTwice := err != nil && history.IsUndone(view, saved, key)
	if err != nil && !sentTwice {
		return "", err
	}
	return display.URL(display.PackagePath(saved), [][2]string{{"saved", undone}}), nil
}

// saveUndo stores p without the change that has the given key, unless p has changed since it was read.
func (s *handler) saveUndo(r *http.Request, p *catalog.Package, key string) error {
	const failureText = "Nothing was changed."
	if err := page.Outdated(r); err != nil {
		return ChangeRefused(s.Site, err, failureText) // this node may not know the change yet
	}

	undos := history.Undos(s.Catalog(), p)
	i := slices.IndexFunc(undos, func(u history.Undo) bool { return history.Key(u.Change) == key })
	if i < 0 {
		return &page.Refused{
			Status:  http.StatusConflict,
			Message: failureText + " The package or its domains have changed since you opened its History. Reload that page, or edit the package.",
		}
	}
	return SavePackage(s.Site, s.opts.Editor, r, undos[i].Package, failureText)
}

// undoRefused shows why a change wasn't undone.
func undoRefused(_ http.ResponseWriter, _ *http.Request, _ *catalog.User, no *page.Refused) error {
	title := "The change wasn’t undone"
	if no.Status == http.StatusServiceUnavailable {
		title = "The cluster hasn’t confirmed the undo"
	}
	return &page.Error{Status: cmp.Or(no.Status, http.StatusUnprocessableEntity), Title: title, Detail: no.Message}
}
