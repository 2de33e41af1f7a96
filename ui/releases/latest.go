package releases

import (
	"net/http"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
	"github.com/tallygate/tallygate/ui/manage"
)

// latest returns the versions that clients get if they don't ask for a specific one: one for each product. It returns none for
// images, where the tag "latest" decides.
func (s *Pages) latest(p *catalog.Package, all []withdraw.Release) (versions []string) {
	switch p.Type {
	case catalog.Python:
		return []string{withdraw.Latest(p, all, nil)}
	case catalog.File:
		for _, k := range s.Finder.Lists.Of(p) {
			if r := k.Latest(nil); r != nil {
				versions = append(versions, r.Version())
			}
		}
	}
	return versions
}

// latestRule explains the choice of the latest release of a file package.
type latestRule struct {
	Text       string // empty if the package has no list of releases
	Switchable bool   // the other value of latest_of_host may change something
}

func (s *Pages) latestRule(p *catalog.Package) latestRule {
	k := s.Finder.Lists.Of(p)[0]
	if p.Type != catalog.File || k.Latest(nil) == nil {
		return latestRule{}
	}

	switch rule := k.LatestRule(); {
	case rule == releases.NotGoingBack:
		return latestRule{"The host marks " + k.List.Marked + " as the latest, but it is a fix for an older release line, so the higher version remains the latest.", true}
	case rule == releases.StableInstead:
		return latestRule{"The host marks " + k.List.Marked + " as the latest, but it has the name of a pre-release, so the stable version remains the latest.", true}
	case rule == releases.OtherProduct:
		return latestRule{"The host marks " + k.List.Marked + " as the latest, but its files belong to another program, so it is left out.", true}
	case p.LatestOfHost:
		return latestRule{"The latest release always follows the host, even back to an older release line.", true}
	case rule == releases.HostsChoice:
		return latestRule{} // the usual rule needs no explanation
	default:
		return latestRule{Text: "The latest release is the highest stable one, because the host doesn’t mark one as the latest."}
	}
}

func (s *Pages) switchLatestRule(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	p, err := s.EditablePackage(user, r.FormValue("package"))
	if err != nil {
		return "", err
	}

	changed := *p
	changed.LatestOfHost = r.PostFormValue("switch") == "on"
	return display.URL("/releases", [][2]string{{"package", p.ID}}), manage.SaveForm(s.Site, s.Manage.Editor, r, p, &changed)
}
