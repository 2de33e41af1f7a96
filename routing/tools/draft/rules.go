package draft

import (
	"context"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

// Table returns the table that would serve requests if the operations were applied to the view. routed is the current table.
// Unverified domains are treated as verified, because the caller is preparing for that. Errors: [catalog.Refusal].
func Table(view *catalog.View, routed *table.Table, ops ...catalog.Op) (*table.Table, error) {
	// Organizations must exist before their domains, and domains before packages.
	founded := 0
	for founded < len(ops) && ops[founded].Organization != nil {
		founded++
	}
	all := slices.Concat(ops[:founded], markAsserted(view, ops), ops[founded:])
	next, changes, errs := view.Try(catalog.NewCommand(time.Now(), operator, all...))
	if len(errs) > 0 {
		return nil, catalog.Refusal(errs)
	}
	return routed.Update(next, changes), nil
}

// operator is the actor of temporary commands. Permissions are checked elsewhere.
var operator = catalog.Actor{Kind: "node", Operator: true}

// markAsserted marks the domains of the edited objects as asserted, unless another owner is served
// there.
func markAsserted(view *catalog.View, ops []catalog.Op) []catalog.Op {
	var out []catalog.Op
	seen := map[string]bool{}
	assert := func(owner, name string) {
		if canonical, err := catalog.CanonicalDomain(name); err != nil || canonical != name || seen[name] || view.ServingDomain(name) != nil {
			return
		}
		seen[name] = true
		claim := catalog.Domain{ID: catalog.NewID(), Owner: owner, Name: name}
		if was := view.Claim(owner, name); was != nil {
			claim = *was
		}
		claim.State = catalog.Asserted
		out = append(out, catalog.Op{Domain: &claim})
	}
	for i := range ops {
		if p := ops[i].Package; p != nil {
			for _, d := range p.Domains {
				assert(p.Owner, d.Name)
			}
		}
		if c := ops[i].Collection; c != nil && c.Domain != "" {
			assert(c.Owner, c.Domain)
		}
	}
	return out
}

// isolated returns the table and the host of a package in a catalog without other objects, so that there are
// no conflicts with names or domains.
func isolated(p *catalog.Package) (*table.Table, *table.Host, error) {
	only := *p
	only.ID, only.Domains, only.Meta = "draft", nil, catalog.Meta{}
	only.Routes = append([]catalog.Route(nil), p.Routes...)
	for i := range only.Routes {
		only.Routes[i].Domain = ""
	}
	if p.Image != nil {
		image := *p.Image
		image.AlwaysProxy = true // otherwise the response may only be a redirect
		only.Image = &image
	}
	if p.Index != nil {
		index := *p.Index
		index.Files = nil // these don't use the origin's index
		only.Index = &index
	}
	store := catalog.NewStore()
	result, _ := store.Apply(catalog.NewCommand(time.Now(), operator,
		catalog.Op{Organization: &catalog.Organization{ID: "draft", Name: only.Owner}}, catalog.Op{Package: &only}))
	if err := result.Err(); err != nil {
		return nil, nil, err
	}
	built, err := table.Build(store.View(), table.Options{BaseDomain: base})
	if err != nil {
		return nil, nil, err
	}
	kind := ".gateway."
	if p.Type == catalog.Docker {
		kind = ".docker."
	}
	return built, built.Host(only.Owner + kind + base), nil
}

// base is a reserved domain (RFC 2606), so it doesn't conflict with real ones.
const base = "draft.invalid"

// timeout is the maximum duration of all requests to origins together.
const timeout = 15 * time.Second

func bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, timeout)
}
