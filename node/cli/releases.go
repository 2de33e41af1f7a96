package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/routing/protocol/repository"
	"github.com/tallygate/tallygate/routing/releases/refresh"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

// ofPackage are the first arguments of the commands that change releases.
type ofPackage struct {
	remote
	Owner   ownerArgument `arg:"" help:"Organization or user that owns the package, or OWNER/NAME for both."`
	Package string        `arg:"" help:"Name of the package, or TYPE/NAME."`
}

// releases sends a request for a path below the package's releases.
func (c *ofPackage) releases(ctx context.Context, method, below string, in, out any) error {
	owner, name := string(c.Owner), c.Package
	id, err := c.packageID(ctx, owner, name)
	if err == nil {
		err = c.ask(ctx, method, "/v1/releases/"+url.PathEscape(owner)+"/"+url.PathEscape(id)+below, nil, in, out)
	}
	switch e, ok := errors.AsType[*api.Error](err); {
	case ok && e.Code == string(catalog.CodeNotFound):
		return nameError{fmt.Errorf("package %s/%s not found, or you don't have access to it", owner, name)}
	case ok && len(e.Errors) == 0:
		e.Title = "" // only repeats the status
	}
	return err
}

// approve sends an approval, which a node accepts only through its socket.
func (c *ofPackage) approve(ctx context.Context, env *environment, a catalog.Approval, done string) (err error) {
	if c.Addr != "" {
		return errNeedsPerson
	}
	if a.PackageID, err = c.packageID(ctx, string(c.Owner), c.Package); err != nil {
		return err
	}
	if err := c.ask(ctx, http.MethodPost, "/v1/commands", nil, map[string]any{"ops": []catalog.Op{{Approve: &a}}}, new(any)); err != nil {
		return err
	}
	_, err = fmt.Fprintln(env.stdout, done)
	return err
}

type releasesCommand struct {
	remote
	Owner   string  `arg:"" help:"Organization or user that owns the package, OWNER/NAME for both, or only the package's name."`
	Package *string `arg:"" optional:"" help:"Name of the package, or TYPE/NAME."`
	output
	Refresh *string        `env:"-" help:"Read the releases now, and wait until this version or tag is served. For release jobs." placeholder:"VERSION"`
	Timeout *time.Duration `env:"-" help:"How long --refresh waits. Default: 2m." placeholder:"DURATION"`
}

func (c *releasesCommand) Run(ctx context.Context, env *environment) error {
	if c.Refresh == nil && c.Timeout != nil {
		return usage("--timeout needs --refresh VERSION")
	}

	owner, name, err := c.ownerAndName(ctx)
	if err != nil {
		return err
	}
	p := &ofPackage{remote: c.remote, Owner: ownerArgument(owner), Package: name}
	if c.Refresh != nil {
		return c.refresh(ctx, env, p)
	}

	var all []api.PackageRelease
	if err := p.releases(ctx, http.MethodGet, "", nil, &all); err != nil {
		return err
	}

	if c.Output == "table" && isTerminal(env.stdout) && len(all) > 0 {
		if shares := p.shares(ctx, env); shares != nil {
			return writeReleasesWithShares(env.stdout, all, shares)
		}
	}
	return list(c.output, env.stdout, all, "VERSION,DATE,FILES OR TAGS,STATE", releaseCells)
}

// ownerAndName reads the arguments. It looks for the owner of a bare name only for a list, because a refresh changes something.
func (c *releasesCommand) ownerAndName(ctx context.Context) (owner, name string, err error) {
	words := splitOwner(c.Owner)
	if c.Package != nil {
		if len(words) > 1 || *c.Package == "" { // a job's variable may be unset
			return "", "", usage("name the package as OWNER NAME or OWNER/NAME, such as acme/rocket")
		}
		return words[0], *c.Package, nil
	}

	// A bare name can have a slash too, as in @acme/ui. A single word is a package even if an owner has that name.
	mayBeBare := c.Refresh == nil && (len(words) == 1 || c.lacksOwner(ctx, words))
	if mayBeBare {
		if p, err := c.resolvePackage(ctx, anyOwner, c.Owner); err != nil || p.Owner != anyOwner {
			return p.Owner, c.Owner, err
		}
	}

	switch {
	case len(words) == 2:
		return words[0], words[1], nil
	case mayBeBare:
		return "", "", usage("no package that you can see is named %s; name one as NAME or OWNER/NAME", c.Owner)
	default:
		return "", "", usage("--refresh needs the package with its owner, such as acme/rocket")
	}
}

// releaseCells returns the version, date, number of files or tags, and state of a release.
func releaseCells(r api.PackageRelease) []any {
	date, states := "-", []string{}
	if !r.Published.IsZero() {
		date = r.Published.Format(time.DateOnly)
	}
	if r.Withdrawn != "" {
		states = append(states, "withdrawn: "+r.Withdrawn)
	}
	if len(r.Advisories) > 0 {
		states = append(states, "affected by "+strings.Join(r.Advisories, ", "))
	}
	for _, f := range r.Files {
		if f.Unconfirmed != "" {
			states = append(states, fmt.Sprintf("%q was replaced by %s", f.Name, f.Unconfirmed))
		}
	}
	return []any{r.Version, date, len(r.Files) + len(r.Tags), cmp.Or(strings.Join(states, "; "), "-")}
}

// refresh waits until a version is served.
func (c *releasesCommand) refresh(ctx context.Context, env *environment, p *ofPackage) error {
	in := api.RefreshBody{Version: strings.TrimSpace(*c.Refresh)}
	if in.Version == "" { // a job's variable may be unset
		return usage("--refresh is empty; name the version or tag of the release, such as 2.1.0")
	}
	if c.Timeout != nil {
		if *c.Timeout < time.Second || *c.Timeout > api.MaxRefreshTimeout {
			return usage("--timeout %s: must be between 1s and 1h", *c.Timeout)
		}
		in.TimeoutSeconds = int(c.Timeout.Seconds())
	}

	var served refresh.Served
	if err := p.releases(ctx, http.MethodPost, "/refresh", in, &served); err != nil {
		return err
	}
	if c.Output != "table" {
		return c.encode(env.stdout, served)
	}

	text := p.Package + " " + served.Version + " is served."
	if served.Latest == served.Version {
		text += " It is the latest."
	} else if served.Latest != "" {
		text += " The latest is " + served.Latest + "."
	}
	_, err := fmt.Fprintln(env.stdout, text)
	return err
}

type confirmCommand struct {
	ofPackage
	Version string `arg:"" help:"Version of the release."`
	File    string `arg:"" help:"Name of the replaced file."`
	SHA256  string `arg:"" name:"sha256" help:"SHA-256 of the file that you have uploaded."`
}

func (c *confirmCommand) Run(ctx context.Context, env *environment) error {
	c.changing = true
	var all []api.PackageRelease
	if err := c.releases(ctx, http.MethodGet, "", nil, &all); err != nil {
		return err
	}
	a := catalog.Approval{Version: catalog.BareVersion(c.Version), File: c.File, SHA256: strings.ToLower(c.SHA256)}
	if !slices.ContainsFunc(all, func(r api.PackageRelease) bool {
		return r.Version == a.Version && slices.ContainsFunc(r.Files, func(f withdraw.File) bool { return f.Name == a.File && f.Unconfirmed == a.SHA256 })
	}) {
		return errors.New("no replaced file with this version, name and SHA-256 waits for a confirmation; `tallygate releases` lists those that do")
	}
	return c.approve(ctx, env, a, c.File+" is confirmed.")
}

type withdrawCommand struct {
	ofPackage
	Version  string `arg:"" help:"Version to stop, such as 1.4.2."`
	Reason   string `env:"-" help:"One line that clients show." placeholder:"TEXT"`
	Previous string `env:"-" help:"Version to which moving tags go back, and latest if the host lists no releases. Default: the one before." placeholder:"VERSION"`
	Yes      bool   `env:"-" help:"Don't ask before withdrawing."`
	DryRun   bool   `env:"-" xor:"undo" help:"Only show what would be stopped."`
	Undo     bool   `env:"-" xor:"undo" help:"Serve a withdrawn version again. Works only on a machine with a node, without --addr."`
}

func (c *withdrawCommand) Run(ctx context.Context, env *environment) error {
	name := c.Package + " " + c.Version
	if c.Undo {
		done := name + " is served again"
		if release := versioning.WithoutBuild(c.Version); release != c.Version {
			done += ", unless " + release + " is withdrawn too"
		}
		return c.approve(ctx, env, catalog.Approval{Version: c.Version}, done+".")
	}
	if strings.TrimSpace(c.Reason) == "" && !c.DryRun {
		return usage("missing --reason, which clients show; for example: --reason 'Contains a stolen token'")
	}
	in, plan := api.WithdrawalBody{Version: c.Version, Reason: c.Reason, Previous: c.Previous, DryRun: c.DryRun || !c.Yes}, new(withdraw.Plan)
	if err := c.send(ctx, env, in, plan); err != nil {
		return err
	}
	if _, err := fmt.Fprint(env.stdout, planText(name, plan)); err != nil || c.DryRun {
		return err
	}
	if in.DryRun {
		if !agrees(ctx, env, "Withdraw "+name+"?") {
			return errors.New("nothing was stopped; answer y, or add --yes")
		}
		in.DryRun, in.Previous = false, plan.Previous
		confirmed := new(withdraw.Plan)
		if err := c.send(ctx, env, in, confirmed); err != nil {
			return err
		}
		for _, text := range confirmed.Unanswered {
			if !slices.Contains(plan.Unanswered, text) {
				fmt.Fprintln(env.stderr, "warning:", text)
			}
		}
	}
	_, err := fmt.Fprintln(env.stdout, name, "is withdrawn.")
	return err
}

// waitNoticeDelay is how long a withdrawal may take before the command says what it is waiting for.
const waitNoticeDelay = 2 * time.Second

// send requests a withdrawal or its preview. If that takes long, it tells the user why.
func (c *withdrawCommand) send(ctx context.Context, env *environment, in api.WithdrawalBody, plan *withdraw.Plan) error {
	done := make(chan error, 1)
	go func() { done <- c.releases(ctx, http.MethodPost, "/withdrawals", in, plan) }()

	select {
	case err := <-done:
		return err
	case <-time.After(waitNoticeDelay):
		fmt.Fprintln(env.stderr, "Waiting for the list of releases. An image's list of tags can take up to 30 seconds...")
		return <-done
	}
}

// planText describes what withdrawing a version does.
func planText(name string, plan *withdraw.Plan) string {
	var stops []string
	if plan.StopsOtherVersions() {
		stops = append(stops, "versions: "+strings.Join(plan.Versions, ", "))
	}
	if len(plan.Names) > 0 {
		stops = append(stops, "charts or packages: "+strings.Join(plan.Names, ", "))
	}

	stops = slices.Concat(stops, plan.Files, plan.Tags)
	for i, s := range stops {
		stops[i] = strings.Trim(fmt.Sprintf("%q", s), `"`) // hosts and clients choose the names
	}
	if plan.WeeklyDownloads >= 0 {
		stops = append(stops, count(int(plan.WeeklyDownloads), "download")+" in the last seven days")
	}
	lines := slices.Concat([]string{"Withdrawing " + name + " stops:"}, stops)
	text := strings.Join(lines, "\n  ") + "\nIt can't stop:\n  " + strings.Join(plan.Continues, "\n  ") + "\n"
	previous := "The version before it is " + cmp.Or(plan.Previous, "unknown") + "."
	if len(plan.MovingTags) > 0 {
		previous += " These tags will serve that version: " + strings.Join(plan.MovingTags, ", ") + "."
	}
	return text + strings.Join(slices.Concat(plan.Warnings, plan.Unanswered, []string{previous}), "\n") + "\n"
}

type (
	aptKeysCommand struct{ keysCommand }
	rpmKeysCommand struct{ keysCommand }
)

func (c *aptKeysCommand) Run(ctx context.Context, env *environment) error {
	return c.change(ctx, env, "/v1/apt-keys")
}

func (c *rpmKeysCommand) Run(ctx context.Context, env *environment) error {
	return c.change(ctx, env, "/v1/rpm-keys")
}

type keysCommand struct {
	remote
	Owner    string `arg:"" help:"Organization or user that owns the packages."`
	NewSpare string `env:"-" required:"" help:"New file for the private half of a new spare key." placeholder:"FILE"`
	SignWith string `env:"-" help:"File with the private key that signs from now on: the spare one or, the first time, your own." placeholder:"FILE"`
	Force    bool   `env:"-" help:"Change existing keys without the spare one. Clients learn of new keys only if they add the repository again."`
}

func (c *keysCommand) change(ctx context.Context, env *environment, path string) error {
	key, err := os.ReadFile(c.SignWith)
	if err != nil && c.SignWith != "" {
		return err
	}
	out, err := os.OpenFile(c.NewSpare, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // before the change, because the spare key is sent only once
	if err != nil {
		return err
	}
	var spare string
	if err := c.ask(ctx, http.MethodPost, path, nil, repository.KeyChange{Owner: c.Owner, Key: string(key), Force: c.Force}, &spare); err != nil {
		return errors.Join(err, out.Close(), os.Remove(c.NewSpare))
	}
	if _, err := fmt.Fprintln(out, spare); errors.Join(err, out.Sync(), out.Close()) != nil {
		return fmt.Errorf("the keys were changed, but %s can't be written; make another spare key with --force", c.NewSpare)
	}
	_, err = fmt.Fprintf(env.stdout, "The only copy of the new spare key is in %s. Move it off this machine.\n", c.NewSpare)
	return err
}
