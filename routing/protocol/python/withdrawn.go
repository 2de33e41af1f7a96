package python

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// withdraw yanks the files of withdrawn versions (PEP 592). Installers then show the reason.
func (v *view) withdraw(pkg *catalog.Package) *view {
	if len(pkg.Withdrawn) == 0 {
		return v
	}
	byVersion := map[string]*catalog.Withdrawal{}
	for i, f := range v.page.Files {
		w, ok := byVersion[f.dist.version]
		if !ok {
			w = versioning.Withdrawal(pkg, f.dist.version)
			byVersion[f.dist.version] = w
		}
		if w != nil {
			f = new(*f)
			f.Yanked, f.withdrawal = flagOr[string]{true, w.Reason}, w
			v.page.Files[i], v.byName[f.Name] = f, f
		}
	}
	return v
}

// File is a file in the index of a package.
type File struct {
	Name, Version string
	Size          int64     // in bytes; 0 if unknown
	Uploaded      time.Time // zero if unknown
	Yanked        bool      // at its index
}

// Files returns the files of a Python package. If its index doesn't answer, it returns the files that the catalog
// lists, and the error.
func (h *Handler) Files(ctx context.Context, pkg *catalog.Package) (list []File, err error) {
	p := new(page)
	found, err := h.lookup((&http.Request{Header: http.Header{}}).WithContext(ctx), pkg, doubtAfter)
	if err == nil {
		p = found.snap.page
	}
	index := *pkg.Index
	index.Files = nil
	for _, f := range pkg.Index.Files {
		f.Domain = "" // include the files of all hosts
		index.Files = append(index.Files, f)
	}
	for _, f := range newView(p, &index, "").page.Files {
		uploaded, _ := time.Parse(time.RFC3339, f.UploadTime)
		list = append(list, File{f.Name, f.dist.version, *cmp.Or(f.Size, new(int64)), uploaded, f.Yanked.set})
	}
	return list, err
}
