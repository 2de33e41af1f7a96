package problems

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/protocol/container"
)

// sharedLogin is a host with private pulls for several registries. New ones are refused, but 0.9.0 and older stored them.
type sharedLogin struct {
	owner, host string
	registries  []string
}

func (f *Finder) readLogins(context.Context, []sharedLogin) (found []sharedLogin) {
	view := f.opts.View()
	owners := map[string]bool{}
	for p := range view.Packages() {
		if p.Image != nil && p.Image.AllowPrivatePulls {
			owners[p.Owner] = true
		}
	}
	for c := range view.Collections() {
		if c.AllowPrivatePulls {
			owners[c.Owner] = true
		}
	}

	for _, owner := range slices.Sorted(maps.Keys(owners)) {
		recipients := container.RecipientsOf(view, owner)
		for _, host := range slices.Sorted(maps.Keys(recipients)) {
			if len(recipients[host]) > 1 {
				found = append(found, sharedLogin{owner, host, recipients[host]})
			}
		}
	}
	return found
}

func (v viewer) loginProblems(found []sharedLogin) (list List) {
	for _, l := range found {
		if !v.seesOwner(l.owner) {
			continue
		}

		host := container.HostName(l.owner, l.host)
		list = append(list, Problem{
			Check: Domains, Kind: "several-private-registries", Severity: Warning,
			Title:  "Passwords for " + host + " go to several registries",
			Cause:  "Its images allow private pulls from " + strings.Join(l.registries, " and ") + ", but a client stores one password for all of them.",
			Effect: "Downloads continue, but each registry may get the passwords for the others.",
			Action: Action{Text: "Give the private images of each registry a domain of their own, or set `allow_private_pulls` to false."},
		})
	}
	return list
}
