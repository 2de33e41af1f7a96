package document

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/syntax"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// largeBytes is the size above which a file is first judged by its top-level keys. Parsing takes over 30 times a file's size in memory.
const largeBytes = 256 << 10

// Screen returns why a file must not be applied at all, or nil. Such a file is empty, has no list of entries although prune is set,
// or is large and has a key that no catalog has. Screen takes little memory, and leaves the errors of small files to [ParseFiles].
func (f File) Screen(prune bool) *Problem {
	if len(f.Data) > largeBytes {
		hasEntries := false
		for key := range syntax.TopKeys(f.Data) {
			if problem := f.checkTopKey(key); problem != nil {
				return problem
			}
			hasEntries = hasEntries || key != "owner" && !strings.HasPrefix(key, "x-")
		}
		if hasEntries {
			return nil
		}
	}

	doc := ParseFiles(f)
	if len(doc.sections) > 0 || len(doc.Problems) > 0 {
		return nil
	}

	content, _ := text.Decode(f.Data, "") // parsing has decoded it
	switch {
	case len(bytes.TrimSpace(content)) == 0:
		return &Problem{File: f.Name, Message: "the file is empty", Fix: "check the command or editor that wrote it"}
	case prune: // a generator may have failed after its header
		return &Problem{File: f.Name, Message: "the file has no entries, or only comments", Fix: "to delete its former entries with --prune, remove the file"}
	}
	return nil
}

func (f File) checkTopKey(key string) *Problem {
	const moveAway = "if it doesn't belong to the catalog, move it away"
	switch {
	case slices.Contains(sections, key), strings.HasPrefix(key, "x-"):
		return nil
	case key == "":
		return &Problem{File: f.Name, Message: "this is not a catalog file, which begins with a key such as packages", Fix: moveAway}
	case key == "rules":
		return &Problem{File: f.Name, Message: isManifest, Fix: applyAsManifest}
	}

	problem := &Problem{File: f.Name, Message: fmt.Sprintf("this is not a catalog file, because it has the unknown key %q", key), Fix: moveAway}
	if syntax.Nearest(key, sections) != "" {
		problem.Fix = syntax.DidYouMean(key, sections)
	}
	return problem
}

// ScreenManifest is [File.Screen] for a gateway manifest, which may have any keys besides rules.
func (f File) ScreenManifest() *Problem {
	if len(f.Data) <= largeBytes {
		return nil
	}

	for key := range syntax.TopKeys(f.Data) {
		if key == "rules" {
			return nil
		}
	}
	return &Problem{File: f.Name, Message: "the file has no rules", Fix: `a manifest must have the key "rules"`}
}
