package publish

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// mistyped returns errors for new values that were pasted with stray quotes or spaces. The catalog accepts such values, because
// commands that Tallygate 0.2.0 and older accepted must still give the same result.
func mistyped(view *catalog.View, cmd *catalog.Command) (errs []*catalog.Error) {
	for op := range cmd.Ops {
		o := cmd.Ops[op].Organization
		if o != nil && hasNewInvalidEmail(view, o) {
			errs = append(errs, &catalog.Error{
				Code: catalog.CodeInvalidBillingEmail, Op: op, Kind: catalog.KindOrganization, Object: o.Name, Field: "billing_email",
				Message: "must be an e-mail address without quotes and spaces, such as billing@example.com",
			})
		}

		p := cmd.Ops[op].Package
		if p == nil {
			continue
		}
		was := view.Package(p.ID)
		for i := range p.Routes {
			version := p.Routes[i].LatestVersion
			known := was != nil && slices.ContainsFunc(was.Routes, func(r catalog.Route) bool { return r.LatestVersion == version })
			if !known && strings.ContainsFunc(version, notInVersion) {
				errs = append(errs, routeError(catalog.CodeTextInvalid, op, p, fmt.Sprintf("routes[%d].latest_version", i),
					"%q must be a version without quotes and spaces, such as 1.3", version))
			}
		}
	}
	return errs
}

func hasNewInvalidEmail(view *catalog.View, o *catalog.Organization) bool {
	if o.BillingEmail == "" || text.IsAddress(o.BillingEmail) {
		return false
	}

	was, _ := view.Object(catalog.KindOrganization, o.ID).(*catalog.Organization)
	return was == nil || was.BillingEmail != o.BillingEmail
}

func notInVersion(r rune) bool {
	return unicode.IsSpace(r) || unicode.In(r, unicode.Pi, unicode.Pf, unicode.Ps, unicode.Cf) || strings.ContainsRune("\"'`", r)
}
