package life

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
)

// Kinds of problems.
const (
	retentionShortens = "retention-shortens"
	monthFilesDamaged = "archive-damaged"
	storeFails        = "store-fails"
	archiveFails      = "archive-fails"
	archiveUnmerged   = "archive-unmerged"
)

// problem is a part of what `tallygate health` prints.
type problem struct {
	Kind, Cause string
	Action      struct{ Text string }
	Nodes       []string
}

func (p problem) String() string { return p.Kind + ": " + p.Cause + " " + p.Action.Text }

// problemsOf returns the problems of a node, as it or another one lists them.
func problemsOf(n, asked *node) ([]problem, error) {
	var health struct {
		Problems   []problem `json:"needs_attention"`
		Incomplete bool
	}
	if err := asked.Call(http.MethodGet, "/v1/health", nil, &health); err != nil {
		return nil, err
	}
	if health.Incomplete {
		return nil, errors.New("some checks haven't ended")
	}
	return filter(health.Problems, func(p problem) bool { return slices.Contains(p.Nodes, n.name) }), nil
}

// awaitProblem waits until any node lists a problem of n whose cause and advice have all of some texts.
func (w *world) awaitProblem(n *node, kind string, texts ...string) (found problem) {
	asked := w.anyNode()
	w.await(fmt.Sprintf("the problem %s of %s, with %q", kind, n.name, texts), func() error {
		list, err := problemsOf(n, asked)
		if err != nil {
			return err
		}

		i := slices.IndexFunc(list, func(p problem) bool { return p.Kind == kind && containsAll(p.String(), texts) })
		if i < 0 {
			return fmt.Errorf("%s lists %q", asked.name, list)
		}
		found = list[i]
		return nil
	})

	w.note("%s has the problem %s", n.name, found)
	return found
}

// awaitSolved waits until a node has no problem of some kinds.
func (w *world) awaitSolved(n *node, kinds ...string) {
	w.await("the problems of "+n.name+" to end", func() error {
		list, err := problemsOf(n, n)
		left := filter(list, func(p problem) bool { return slices.Contains(kinds, p.Kind) })
		if len(left) > 0 {
			return fmt.Errorf("it lists %q", left)
		}
		return err
	})
}

// extract returns the part of a problem's text that the group in a pattern matches.
func (w *world) extract(p problem, pattern string) string {
	match := regexp.MustCompile(pattern).FindStringSubmatch(p.String())
	if match == nil {
		w.t.Fatalf("the problem doesn't match %q: %s", pattern, p)
	}
	return match[1]
}

// mergeAsAdvised expects that a node asks to be merged with its archive, and does that.
func (w *world) mergeAsAdvised(n *node, archived backup) {
	w.awaitProblem(n, archiveUnmerged, "tallygate restore URL --statistics-only")
	w.mergeBackup(n, archived)
	w.awaitSolved(n, archiveUnmerged, archiveFails)
}

// mergeIfAdvised updates the archive of a node that has all events, and merges the archive if the node advises it.
// A node advises a merge when it can't confirm that its store has the events of every file in the archive.
func (w *world) mergeIfAdvised(n *node) {
	if n.archive == nil {
		return
	}

	w.restart(n)
	if w.awaitRoundAfterFault(n) {
		w.mergeAsAdvised(n, w.asBackup(n.archive))
		return
	}

	w.compareTable(n)
	w.awaitSolved(n, archiveFails)
}

// awaitRoundAfterFault is awaitRound for an archive that may have unmerged months. It reports whether it has any.
func (w *world) awaitRoundAfterFault(n *node) bool {
	w.awaitStatus(n, "to update its archive", func(s status) bool { return !s.Recording.Store.Bucket.Updated.IsZero() })
	return len(w.statusOf(n).Recording.Store.Bucket.Unmerged) > 0
}
