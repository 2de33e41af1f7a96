package repository

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sassoftware/go-rpmutils"
)

// An .rpm file begins with a lead, a header with its signatures, and the header that describes the package. Each header begins with
// an "intro" that states the header's size.
const (
	rpmMagic  = "\xed\xab\xee\xdb"
	leadSize  = 96
	introSize = 16
)

// Limits on a package's entry in the index.
const (
	maxRPMStanza = 256 << 10 // bytes
	maxRelations = 4000      // of one kind
	fewFiles     = 100       // a package with at most this many files has all of them listed
)

// Why a file can't be listed.
var (
	errNoRPM          = errors.New("it is not an rpm package")
	errSourceRPM      = errors.New("it is a source package")
	errHeaderTooLarge = errors.New("its header is larger than 4 MiB")
	errStanzaTooLarge = errors.New("its dependencies and programs need more than 256 KiB in the index")
	errListsDiffer    = errors.New("its header is damaged: its lists don't match each other")
)

func (rpm) headEnd(h *head) int {
	if !bytes.HasPrefix(h.data, []byte(rpmMagic)) {
		return 0
	}

	signaturesEnd := headerEnd(h.data, leadSize)
	return headerEnd(h.data, (signaturesEnd+7)/8*8)
}

// headerEnd returns the end offset of the header that begins at start, capped at maxHead. It also returns maxHead if data is too
// short to contain the header's intro.
func headerEnd(data []byte, start int) int {
	if len(data) < start+introSize {
		return maxHead
	}

	const tagSize = 16
	tags, values := binary.BigEndian.Uint32(data[start+8:]), binary.BigEndian.Uint32(data[start+12:])
	return int(min(int64(start+introSize)+int64(tags)*tagSize+int64(values), maxHead))
}

func (f rpm) read(h *head, sha256 string) (c Content) {
	header, err := rpmutils.ReadHeader(bytes.NewReader(h.data))
	switch {
	case f.headEnd(h) == 0:
		err = errNoRPM
	case f.headEnd(h) == maxHead && len(h.data) == maxHead:
		err = errHeaderTooLarge
	case err != nil:
		err = fmt.Errorf("its header is damaged: %w", err)
	case header.IsSource():
		err = errSourceRPM
	default:
		c, err = rpmHeader{header}.describe(sha256, h.size)
	}

	if err != nil {
		return Content{SHA256: sha256, Invalid: err.Error()}
	}
	return c
}

// rpmHeader reads the tags of a package. A missing tag is read as the zero value.
type rpmHeader struct{ *rpmutils.RpmHeader }

func (h rpmHeader) texts(tag int) []string {
	list, _ := h.GetStrings(tag)
	return list
}

// text returns the first text of a tag. Further ones are translations.
func (h rpmHeader) text(tag int) string {
	if list := h.texts(tag); len(list) > 0 {
		return list[0]
	}
	return ""
}

func (h rpmHeader) number(tag int) uint32 {
	n, _ := h.GetUint32(tag)
	return n
}

// relationKind holds the header tags and the primary.xml element for one kind of relation, such as "requires".
type relationKind struct {
	element                string
	names, flags, versions int
}

var relationKinds = []relationKind{
	{"rpm:provides", rpmutils.PROVIDENAME, rpmutils.PROVIDEFLAGS, rpmutils.PROVIDEVERSION},
	{"rpm:requires", rpmutils.REQUIRENAME, rpmutils.REQUIREFLAGS, rpmutils.REQUIREVERSION},
	{"rpm:conflicts", rpmutils.CONFLICTNAME, rpmutils.CONFLICTFLAGS, rpmutils.CONFLICTVERSION},
	{"rpm:obsoletes", rpmutils.OBSOLETENAME, rpmutils.OBSOLETEFLAGS, rpmutils.OBSOLETEVERSION},
	{"rpm:recommends", rpmutils.RECOMMENDNAME, rpmutils.RECOMMENDFLAGS, rpmutils.RECOMMENDVERSION},
	{"rpm:suggests", rpmutils.SUGGESTNAME, rpmutils.SUGGESTFLAGS, rpmutils.SUGGESTVERSION},
	{"rpm:supplements", rpmutils.SUPPLEMENTNAME, rpmutils.SUPPLEMENTFLAGS, rpmutils.SUPPLEMENTVERSION},
	{"rpm:enhances", rpmutils.ENHANCENAME, rpmutils.ENHANCEFLAGS, rpmutils.ENHANCEVERSION},
}

// Flags of a relation.
const (
	less, greater, equal = rpmutils.RPMSENSE_LESS, rpmutils.RPMSENSE_GREATER, rpmutils.RPMSENSE_EQUAL

	neededByScripts = rpmutils.RPMSENSE_PREREQ | rpmutils.RPMSENSE_SCRIPT_PRE | rpmutils.RPMSENSE_SCRIPT_POST |
		rpmutils.RPMSENSE_PRETRANS | rpmutils.RPMSENSE_POSTTRANS
)

var comparisons = map[uint32]string{less: "LT", less | equal: "LE", equal: "EQ", greater | equal: "GE", greater: "GT"}

// relations returns the package's relations of one kind, such as its requirements. It omits rpmlib() features, which rpm itself
// provides rather than a package.
func (h rpmHeader) relations(kind relationKind) (list []rpmRelation, err error) {
	names, versions := h.texts(kind.names), h.texts(kind.versions)
	flags, _ := h.GetUint32s(kind.flags)
	switch {
	case len(versions) != len(names) || len(flags) != len(names):
		return nil, errListsDiffer
	case len(names) > maxRelations:
		return nil, errStanzaTooLarge
	}

	for i, name := range names {
		if name == "" || strings.HasPrefix(name, "rpmlib(") {
			continue
		}

		r := rpmRelation{Name: name}
		if comparison := comparisons[flags[i]&(less|greater|equal)]; comparison != "" && versions[i] != "" {
			r.Flags, r.rpmVersion = comparison, parseRPMVersion(versions[i])
		}
		if flags[i]&neededByScripts != 0 {
			r.Pre = 1
		}
		list = append(list, r)
	}
	return list, nil
}

// files returns the paths in the package that dependencies may refer to. If the package contains many files, it returns only
// programs, configuration files, and the paths that the package itself requires.
func (h rpmHeader) files() (paths []string, err error) {
	folders, names := h.texts(rpmutils.DIRNAMES), h.texts(rpmutils.BASENAMES)
	indexes, _ := h.GetUint32s(rpmutils.DIRINDEXES)

	const maxPath = 4096
	lacksFolder := func(i uint32) bool { return int(i) >= len(folders) || len(folders[i]) > maxPath }
	if len(indexes) != len(names) || slices.ContainsFunc(indexes, lacksFolder) {
		return nil, errListsDiffer
	}

	isRequired := map[string]bool{}
	for _, name := range h.texts(rpmutils.REQUIRENAME) {
		isRequired[name] = true
	}

	size := 0
	for i, name := range names {
		path := folders[indexes[i]] + name
		isUsual := strings.HasPrefix(path, "/etc/") || strings.Contains(path, "bin/") || strings.HasPrefix(path, "/usr/libexec/")
		if len(names) <= fewFiles || isUsual || isRequired[path] {
			paths, size = append(paths, path), size+len(path)
		}
		if size > maxRPMStanza {
			return nil, errStanzaTooLarge
		}
	}
	return paths, nil
}
