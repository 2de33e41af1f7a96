package api

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

// PackageRelease is a version of a package with its state.
type PackageRelease struct {
	withdraw.Release
	Withdrawn  string   `json:"withdrawn,omitempty" doc:"Why the version was withdrawn"`
	Advisories []string `json:"advisories,omitempty" doc:"IDs of the advisories that are known to affect it"`
}

// WithdrawalBody is the request body to withdraw a version.
type WithdrawalBody struct {
	Version  string `json:"version"`
	Reason   string `json:"reason,omitempty" doc:"One line that clients show. Required unless dry_run is set"`
	Previous string `json:"previous,omitempty" doc:"Version to which moving tags go back, and latest if the host lists no releases. Default: the one before"`
	DryRun   bool   `json:"dry_run,omitempty" doc:"Only return what would be stopped"`
}

func (a *API) releases() {
	if a.opts.Releases == nil {
		return
	}
	const path, tag = "/v1/releases/{owner}/{package_id}", "Releases"
	register(a, operation{method: http.MethodGet, subject: ofPackage, path: path, id: "getReleases", summary: "List the releases of a package", tag: tag, ours: true}, listReleases)
	register(a, operation{
		method: http.MethodPost, subject: ofPackage, path: path + "/withdrawals", id: "withdrawVersion", tag: tag, ours: true,
		summary: "Withdraw a version. Only a person can undo that, on the package's page or on a node", withoutLeader: notWithdrawn, dryRun: true,
	}, withdrawVersion)
}

func listReleases(c *Call, _ *none) (*output[[]PackageRelease], error) {
	finder, list := c.api.opts.Releases, []PackageRelease{}
	found, err := finder.Releases(c.Context(), c.pkg)
	switch {
	case errors.Is(err, withdraw.ErrReading):
		c.Warn(err.Error() + ", so releases may be missing; try again in a minute")
	case err != nil:
		c.Warn("the releases can't be read from their host, so some may be missing: " + err.Error())
	}
	found = withdraw.WithWithdrawn(c.pkg, found)
	known := finder.Lists.Of(c.pkg)[0]
	if known.List.Full() {
		c.Warn("the repository has more releases than a list holds, so the oldest are missing")
	}
	matcher := finder.Lists.Matchers(c.pkg)[0]
	for _, r := range found {
		shown := PackageRelease{Release: r, Withdrawn: cmp.Or(versioning.Withdrawal(c.pkg, r.Version), new(catalog.Withdrawal)).Reason}
		for _, advisory := range matcher.Security(r.Version).Advisories {
			shown.Advisories = append(shown.Advisories, advisory.ID)
		}
		list = append(list, shown)
	}
	return &output[[]PackageRelease]{Body: list}, nil
}

// Messages about a withdrawal that failed.
const (
	meanwhile    = " Until then, delete the version at its host."
	notWithdrawn = "Nothing was stopped, because the cluster has no leader that this node can reach. Repeat this when it has one." + meanwhile
	unconfirmed  = "The withdrawal isn't confirmed, because the cluster has no leader that this node can reach. It may still take effect: when there is a leader, " +
		"see `tallygate releases`, and repeat this if needed." + meanwhile
)

func withdrawVersion(c *Call, in *struct{ Body WithdrawalBody }) (*output[*withdraw.Plan], error) {
	// Other operations take the dry run from the query, and a token can't undo a withdrawal that was meant as a dry run.
	isDryRun, err := IsDryRun(WithoutEmptyDryRun(c.URL.RawQuery))
	if err != nil {
		return nil, invalidParameter(DryRunParam, err.Error())
	}

	b, finder := in.Body, c.api.opts.Releases
	plan, err := finder.Plan(c.Context(), c.pkg, b.Version, b.Previous)
	if err != nil {
		return nil, invalid("unknown-version", "", err.Error())
	}
	if b.DryRun || isDryRun {
		return &output[*withdraw.Plan]{Body: plan}, nil
	}
	reason := b.Reason
	_, err = packages.edit(c, func(p *catalog.Package) ([]catalog.Op, error) {
		reason = p.Withdraw(plan.Withdrawal(b.Reason))
		return nil, nil
	})
	if reason != b.Reason && reason != strings.TrimSpace(b.Reason) {
		c.Warn(plan.Version + " was withdrawn before, and keeps its reason; to change that, undo the withdrawal and withdraw it again")
	}
	switch refused, _ := errors.AsType[*Error](err); {
	case errors.Is(err, member.ErrNoLeader) && !errors.Is(err, member.ErrNotServed):
		err = &Error{Status: http.StatusServiceUnavailable, Code: "no-leader", Message: unconfirmed}
	case refused != nil && refused.Code == string(catalog.CodeCommandFormat):
		refused.Message = "Nothing was stopped, because some nodes run an older version. Upgrade or remove them, and repeat this; `tallygate members` lists them." + meanwhile
	}
	return &output[*withdraw.Plan]{Body: plan}, err
}

// Installer is the one-line installer of a file package.
type Installer struct {
	Enabled  *bool             `json:"enabled,omitempty" doc:"False removes the installer"`
	Program  string            `json:"program,omitempty" doc:"Name of the installed file. Default: that of the package. Absent or empty: unchanged, even by a rename"`
	Programs []string          `json:"programs,omitempty" doc:"Further programs of the archive to install"`
	Main     *bool             `json:"main,omitempty" doc:"Whether it is also at /install.sh. Absent: unchanged"`
	Files    map[string]string `json:"files,omitempty" doc:"Files for systems such as linux/amd64/musl, with {version}, or none"`
}

// describeReleases sets the installer and the advisories, if a request has them.
func describeReleases(p *catalog.Package, b *PackageBody) {
	if b.Advisories != nil {
		p.Advisories = b.Advisories
	}
	if b.LatestOfHost != nil {
		p.LatestOfHost = *b.LatestOfHost
	}

	if in := b.Installer; in != nil && in.Enabled != nil && !*in.Enabled {
		p.Installer = nil
	} else if in != nil {
		program := in.Program
		if program == "" && p.Installer != nil {
			program = p.Installer.Program
		}
		p.Installer = &catalog.Installer{Program: program, Programs: in.Programs, Main: in.Main, Files: releases.NormalSystems(in.Files)}
	}
}
