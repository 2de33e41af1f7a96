package python

import (
	"cmp"
	"context"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
)

// versionParts splits a version in lower case by PEP 440: epoch, release, then the word and number of a pre-release,
// a post-release (or its number alone) and a development release, and the local version.
var versionParts = regexp.MustCompile(`^v?(?:(\d+)!)?(\d+(?:\.\d+)*?)(?:\.0+)*(?:[-_.]?(alpha|beta|preview|pre|rc|a|b|c)[-_.]?(\d*))?` +
	`(?:[-_.]?(post|rev|r)[-_.]?(\d*)|[-_](\d+))?(?:[-_.]?(dev)[-_.]?(\d*))?(\+.+)?$`)

var (
	spellings    = strings.NewReplacer("alpha", "a", "beta", "b", "preview", "c", "pre", "c", "rc", "c", "rev", "post", "r", "post", "-", ".", "_", ".")
	leadingZeros = regexp.MustCompile(`\b0+`)
)

// comparable440 normalizes a version for comparison under PEP 440. The first result is the same for all spellings of the public
// version. The second is the local version, such as "+cpu", or "".
func comparable440(version string) (public, local string) {
	version = strings.ToLower(version)
	m := versionParts.FindStringSubmatch(version)
	if m == nil {
		return catalog.BareVersion(version), ""
	}
	if m[7] != "" {
		m[5], m[6] = "post", m[7]
	}
	public = strings.Join([]string{m[1], m[2], m[3], m[4], m[5], m[6], m[8], m[9]}, " ")
	return leadingZeros.ReplaceAllString(spellings.Replace(public), ""), spellings.Replace(m[10])
}

// Covers reports whether the requirement "==version" matches the other version under PEP 440: 1.4 covers 1.4.0 and 1.4+cpu.
func Covers(version, other string) bool {
	a, local := comparable440(version)
	b, otherLocal := comparable440(other)
	return a == b && cmp.Or(local, otherLocal) == otherLocal
}

// withdraw yanks the files of withdrawn versions (PEP 592). Installers then show the reason.
func (v *view) withdraw(pkg *catalog.Package) *view {
	if len(pkg.Withdrawn) == 0 {
		return v
	}
	byVersion := map[string]*catalog.Withdrawal{}
	for i, f := range v.page.Files {
		w, ok := byVersion[f.dist.version]
		if !ok {
			w = releases.WithdrawalOf(pkg, Covers, f.dist.version)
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
