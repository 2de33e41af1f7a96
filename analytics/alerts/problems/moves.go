package problems

import (
	"slices"

	"github.com/tallygate/tallygate/analytics/alerts/filecheck"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// moveProblems returns a problem for each host at which changes of packages have broken downloads. It takes these failures from
// the list, together with the other failures of the same packages at that host, which have the same cause.
func (v viewer) moveProblems(failed *failures) (list List) {
	moved := failed.take(func(f report.Failure) bool { return f.Moved })
	for len(moved) > 0 {
		host := moved[0].Origin
		broken := moved.take(func(f report.Failure) bool { return f.Origin == host })
		p := v.moveProblem(broken)

		failed.take(func(f report.Failure) bool {
			return hostOf(f.Origin) == hostOf(host) && slices.Contains(p.Packages, f.PackageID)
		})
		list = append(list, p)
	}
	return list
}

// moveProblem describes the broken downloads at one host.
func (v viewer) moveProblem(broken failures) Problem {
	first := broken[0]
	p := about("broken-destination", first.Origin, broken)

	alike := slices.DeleteFunc(slices.Clone(broken), func(f report.Failure) bool { return f.Status != first.Status })
	names := slicesx.Map(alike, func(f report.Failure) string {
		return filecheck.NameOf(v.view.Package(f.PackageID), f.Path, f.Platform)
	})

	p.Title = "A change at " + v.moment(p.Since) + " has broken downloads of " + v.what(p.Packages)
	p.Cause = filecheck.Cause(first.Origin, first.Status) + " " + some(names) + ", which the previous destination served." + askedFor(first)
	p.Effect = "These downloads fail, and others may fail too."
	if n := broken.requests(); n > 0 {
		p.Effect = display.Plural(n, "download", "downloads") + " failed in the last 24 hours, and others may have failed too."
	}

	p.Action = v.edit(p.Packages, "Edit package", "Undo the change in the package’s History, correct the destination, or copy what is missing there.")
	if isMissing(first) && v.view.Package(first.PackageID).Type == catalog.File {
		p.Action.Text += remedyForPrivateHost
	}
	mayUndo := v.mayAll() || v.view.Role(v.User.ID, v.view.Package(first.PackageID).Owner).Includes(catalog.RoleAdmin)
	if mayUndo && len(p.Packages) == 1 {
		p.Action.Label, p.Action.Path = "Open History", display.URL("/history", [][2]string{{"package", first.PackageID}})
	}
	return p
}
