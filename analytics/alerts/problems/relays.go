package problems

import (
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/collect"
)

// relayProblems returns a problem for each package whose events arrive through a relay that isn't trusted.
func (v viewer) relayProblems(nodes []Node) (list List) {
	listed := map[string]bool{}
	for i := range nodes {
		for _, relay := range nodes[i].Relays {
			if v.sees(relay.PackageID) && !listed[relay.PackageID] {
				listed[relay.PackageID] = true
				list = append(list, v.relayProblem(relay))
			}
		}
	}
	return list
}

func (v viewer) relayProblem(relay collect.Relay) Problem {
	p := v.view.Package(relay.PackageID)

	remedy := "Have an operator add the server’s address to `--trusted-proxies` on all nodes."
	if p.Type == catalog.Event {
		remedy = "Give the package a token, and let the server send it as `Authorization: Bearer TOKEN`. All senders then need a token. " +
			"If some can’t have one, have an operator add the server’s address to `--trusted-proxies` instead."
	}

	return Problem{
		Check: Statistics, Kind: "untrusted-relay", Severity: Warning, Packages: []string{p.ID},

		Title:  "The clients behind a relay of " + display.PackageName(p) + " count as one source",
		Cause:  "A server names its clients in " + relay.Field + ", most recently at " + v.moment(relay.Last) + ". The gateway ignores that, because it doesn’t trust the server.",
		Effect: "Their events count, but have the server’s country and company.",
		Action: Action{Text: remedy, Label: "Read about relays", Path: "/manual/reference/telemetry#relays"},
	}
}
