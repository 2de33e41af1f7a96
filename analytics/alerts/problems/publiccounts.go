package problems

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// countFacts lists the sources of public counts that aren't read.
type countFacts struct {
	unread     []unreadSource
	oldMembers []string // that keep the leader from storing readings
}

type unreadSource struct {
	publiccounts.Counter
	packageID string
}

func (f *Finder) readCounts(context.Context, countFacts) (facts countFacts) {
	if f.opts.Counters == nil {
		return facts
	}

	for p := range f.opts.View().Packages() {
		for _, c := range f.opts.Counters.Shown(p) {
			if c.IsMissing || c.IsOverdue {
				facts.unread = append(facts.unread, unreadSource{c, p.ID})
			}
		}
	}
	facts.oldMembers = f.opts.OldMembers()
	return facts
}

// countProblems returns a problem for the unknown names at each service, and one for its overdue sources.
func (v viewer) countProblems(facts countFacts) (list List) {
	unread := slices.DeleteFunc(slices.Clone(facts.unread), func(u unreadSource) bool { return !v.sees(u.packageID) })
	for len(unread) > 0 {
		first := unread[0]
		isAlike := func(u unreadSource) bool { return u.Channel == first.Channel && u.IsMissing == first.IsMissing }

		alike := slices.DeleteFunc(slices.Clone(unread), func(u unreadSource) bool { return !isAlike(u) })
		list, unread = append(list, v.countProblem(alike, facts.oldMembers)), slices.DeleteFunc(unread, isAlike)
	}
	return list
}

func (v viewer) countProblem(sources []unreadSource, oldMembers []string) Problem {
	first := sources[0]
	names := slices.Compact(slices.Sorted(slices.Values(slicesx.Map(sources, func(u unreadSource) string { return u.Of }))))
	p := Problem{
		Check: Statistics, Kind: "public-counts-unread", Severity: Warning, Since: first.Read,
		Host:     hostOf(schemeAndHost(first.Page())),
		Packages: slices.Compact(slicesx.Map(sources, func(u unreadSource) string { return u.packageID })),
		Title:    "The public counts of " + some(names) + " at " + first.Name + " haven’t been read for two days or more",
		Cause:    cmp.Or(first.Notice(), "Not read yet."),
		Effect:   "The figures are out of date, and the days since are unknown.",
	}

	remedy := "The gateway keeps trying. If the source is no longer yours, remove it."
	switch {
	case first.IsMissing:
		p.Kind, p.Title = "public-counts-not-found", first.Name+" has no public counts of "+some(names)
		p.Effect = "No new counts are shown."
		remedy = "If the name is wrong or private, remove the source. If it exists by now, add it again."
	case len(oldMembers) > 0 && v.operator():
		p.Cause, p.Nodes = some(oldMembers)+verb(oldMembers, " runs", " run")+" the previous release, which can’t read the new format of public counts.", oldMembers
		p.Action.Text = "Upgrade or remove " + verb(oldMembers, "that node.", "these nodes.")
		return p
	case len(oldMembers) > 0:
		p.Cause, p.Action.Text = "The gateway’s upgrade isn’t finished.", "Ask an operator to upgrade the remaining nodes."
		return p
	case !first.Waits.IsZero() && strings.HasPrefix(first.ID(), "github:"):
		remedy = "An operator can raise the limit with a token for GitHub."
	}

	p.Action.Text = remedy
	for _, id := range p.Packages {
		if v.mayEdit(v.view.Package(id)) {
			p.Action.Label, p.Action.Path = "Edit channels", display.URL("/public-counts", [][2]string{{"in", id}})
			break
		}
	}
	return p
}
