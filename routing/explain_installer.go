package routing

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/protocol/install"
)

// describeInstallation describes the result of a request for an install script, or from one. Both get status 200, even if the user
// then only sees an error.
func (x *explainer) describeInstallation() {
	const printsError = "The install script can only print an error: "

	rq := x.rq
	if query, _ := url.ParseQuery(rq.query); query.Has("system") {
		if refusal := rq.steps.installErr; refusal != nil {
			fail(x.Explanation, printsError+refusal.Error())
		}
		return
	}

	known, refusal := rq.gateway.awaitReleases(rq, x.Package)
	if refusal != nil {
		fail(x.Explanation, printsError+refusal.Error())
		return
	}

	var systems []string
	shell, _ := shellOf(rq.path)
	for _, system := range install.Systems {
		if shell == install.PowerShell && system.OS != "windows" {
			continue
		}
		if _, err := rq.gateway.pickFromList(known, "", system); err != nil {
			refusal = cmp.Or(refusal, err)
		} else {
			systems = append(systems, system.OS+"/"+system.Arch)
		}
	}

	if len(systems) == 0 {
		fail(x.Explanation, printsError+refusal.Error())
		return
	}
	x.Caveat = "It has files for " + strings.Join(slices.Compact(systems), ", ") + ". " +
		"The gateway can’t know the user’s system, or which version they ask for."
	x.Summary += " " + x.Caveat
}
