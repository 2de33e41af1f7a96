package history

import (
	"cmp"
	"encoding/json"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// FormerNames finds packages by the names that they had before a rename or a transfer, as far as the audit log reaches back. The zero
// value is ready to use. It is safe for concurrent use.
type FormerNames struct {
	mu   sync.Mutex          // guards the fields below
	last *catalog.AuditEntry // of the log from which ids was built
	ids  map[packageName]string
}

type packageName struct {
	owner string // as it is called today
	typ   catalog.PackageType
	name  string
}

// Package returns the package that has a name, or else the one that had it last, or nil. The owner may have been renamed too.
func (f *FormerNames) Package(view *catalog.View, owner string, typ catalog.PackageType, name string) *catalog.Package {
	owner = cmp.Or(view.CurrentName(owner), owner)
	return cmp.Or(view.PackageByName(owner, typ, name), view.Package(f.index(view)[packageName{owner, typ, name}]))
}

// index returns the IDs of the packages that have last given up each name.
func (f *FormerNames) index(view *catalog.View) map[packageName]string {
	var last *catalog.AuditEntry
	for last = range view.AuditBefore(0) {
		break
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if f.last == last {
		return f.ids
	}

	f.last, f.ids = last, map[packageName]string{}
	for e := range view.AuditAfter(0) {
		if name, ok := givenUp(view, e); ok {
			f.ids[name] = e.ID
		}
	}
	return f.ids
}

// givenUp returns the name that a package had before an entry that renames, transfers or deletes it.
func givenUp(view *catalog.View, e *catalog.AuditEntry) (_ packageName, ok bool) {
	mayChangeName := strings.Contains(e.Before, `"name":`) || strings.Contains(e.Before, `"owner":`)
	if e.Kind != catalog.KindPackage || !mayChangeName {
		return packageName{}, false
	}

	var before struct {
		Owner, Name string
		Type        catalog.PackageType
	}
	if json.Unmarshal([]byte(e.Before), &before) != nil || before.Owner+before.Name == "" {
		return packageName{}, false
	}
	if p := view.Package(e.ID); p != nil {
		before.Type = cmp.Or(before.Type, p.Type)
	} else if d := view.Deletion(e.ID); d != nil {
		before.Type = cmp.Or(before.Type, d.Type)
	}

	owner, name, _ := strings.Cut(e.Label, "/")
	owner = cmp.Or(before.Owner, owner)
	return packageName{cmp.Or(view.CurrentName(owner), owner), before.Type, cmp.Or(before.Name, name)}, true
}
