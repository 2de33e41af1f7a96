package operations

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/trust"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/routing/address"
	"github.com/tallygate/tallygate/ui/figures/firststeps"
)

const pathFetchNetworks = "/v1/networks/fetch" // asks a node to download its missing network databases

// networks is the state of a node's network databases.
type networks struct {
	Missing  []string `json:"missing,omitempty"`     // paths of files
	Fetching string   `json:"fetching,omitempty"`    // progress of a download; empty: none
	Problem  string   `json:"fetch_error,omitempty"` // why the last download failed
}

func (o *Operations) networks() networks {
	s := networks{Missing: o.opts.Analytics.Networks().Missing()}
	switch d := o.opts.Analytics.NetworksUpdater().State(); {
	case d.File != "" && d.Total > 0:
		s.Fetching = fmt.Sprintf("%s, %.1f of %.1f MB", d.File, float64(d.Received)/1e6, float64(d.Total)/1e6)
	case d.File != "":
		s.Fetching = fmt.Sprintf("%s, %.1f MB", d.File, float64(d.Received)/1e6)
	case d.Err != nil:
		s.Problem = trust.Explain(strings.ReplaceAll(d.Err.Error(), "\n", "; "))
	}
	return s
}

// FetchNetworks implements [operate.Steps].
func (o *Operations) FetchNetworks(ctx context.Context) {
	o.opts.Analytics.NetworksUpdater().Fetch()
	_, client := o.opts.Cluster.RPC()
	for _, m := range o.opts.Cluster.Roster() {
		if m.Self || !m.State.Present() {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, operationsTimeout)
		if err := client.Call(ctx, rpc.Peer{ID: m.ID}, pathFetchNetworks, nil, nil); err != nil {
			o.opts.Logger.With("component", "geo").Warn("cannot ask a node to download network databases", "peer", m.ID, "err", err)
		}
		cancel()
	}
}

// RecentSteps returns the steps, at most a second old.
func (o *Operations) RecentSteps(ctx context.Context) []firststeps.Step {
	return o.recentSteps.get(stepsAge, func() []firststeps.Step { return o.Steps(ctx) })
}

// Steps checks the first steps. It returns nil once all were done or dismissed.
func (o *Operations) Steps(ctx context.Context) []firststeps.Step {
	if o.complete.Load() {
		return nil
	}
	domain, https := o.reachSteps(ctx)
	list := []firststeps.Step{domain, https, o.networksStep(ctx), o.packageStep(), o.downloadStep(ctx), o.backupStep(ctx)}

	dismissed := o.opts.Cluster.View().Setup().DismissedSteps
	for i := range list {
		list[i].Dismissed = slices.Contains(dismissed, list[i].Name)
	}
	if slices.ContainsFunc(list, firststeps.Step.IsOpen) {
		return list
	}
	o.complete.Store(true)
	return nil
}

// Step implements [operate.Steps].
func (o *Operations) Step(ctx context.Context, name string) firststeps.Step {
	switch name {
	case firststeps.Networks:
		return o.networksStep(ctx)
	case firststeps.Package:
		return o.packageStep()
	case firststeps.Download:
		return o.downloadStep(ctx)
	case firststeps.Backup:
		return o.backupStep(ctx)
	}
	return firststeps.Step{Name: name}
}

// reachSteps returns the steps for the domain and for HTTPS: from the checks of the gateway's address, if it has one.
func (o *Operations) reachSteps(ctx context.Context) (domain, https firststeps.Step) {
	if o.opts.Cluster.View().Address().Host() == "" {
		domain, host := o.domainStep(ctx)
		return domain, o.httpsStep(ctx, host)
	}
	domain = firststeps.Step{Name: firststeps.Domain, Title: "Domain", Detail: "The check took too long."}
	https = firststeps.Step{Name: firststeps.HTTPS, Title: "HTTPS", Detail: "Certificates are checked once a domain points to this gateway.", Todo: "Set up the domain first."}
	status, _ := o.opts.Address.Status(ctx) // only fails if ctx has ended
	for _, c := range status.Checks {
		step := &https
		if c.Name == "name" || c.Name == "hosts" {
			step = &domain
		}
		// A step shows its first check that failed, or else its last one.
		if c.Name == "name" || c.Name == "port-80" || step.Done {
			step.Done, step.Detail, step.Todo = c.State == address.Done, c.Text, c.Todo
			if step == &https {
				step.Detail = c.Title + ": " + c.Text
			}
		}
	}
	return domain, https
}

// domainStep checks the step for the domain. It also returns a host that points to the gateway, or "".
func (o *Operations) domainStep(ctx context.Context) (s firststeps.Step, host string) {
	s = firststeps.Step{Name: firststeps.Domain, Title: "Domain"}
	view, base := o.opts.Cluster.View(), o.opts.BaseDomain
	var open *catalog.Domain
	for d := range view.Domains() {
		if address.ReachOf(d.Name) == address.OwnMachine {
			continue // points here for this machine only
		}
		if seen := view.DomainCheck(d.ID); d.State.Serves() && seen != nil && seen.Target.Outcome == catalog.RecordRight {
			s.Done, s.Detail = true, d.Name+" points to this gateway."
			return s, d.Name
		}
		open = cmp.Or(open, d)
	}
	local := base == "localhost" || strings.HasSuffix(base, ".localhost")
	found := catalog.DomainFinding{Text: base + " only works on this machine"}
	if !local {
		found = o.opts.Domains.CheckBase(ctx, o.someOwner())
	}
	switch {
	case found.Outcome == catalog.RecordRight:
		s.Done, s.Detail = true, base+" points to this gateway."
		return s, base
	case open != nil:
		status := o.opts.Domains.Status(view, open)
		s.Detail, s.Todo = open.Name+": "+status.Summary, status.Todo
		if open.State.Serves() {
			s.Detail = "The gateway serves " + open.Name + ", but no DNS record is known to lead here."
			s.Todo = "Run `tallygate domain check " + open.Name + "` to see the record to create."
		}
	case local:
		s.Detail, s.Todo = found.Text+".", "Set the gateway’s address, on its page or with `tallygate setup`."
	default:
		s.Detail = found.Text + "."
		s.Todo = fmt.Sprintf("Point %[1]s, *.docker.%[1]s, *.gateway.%[1]s and static.%[1]s to the gateway. If clients reach it at other addresses, set --public-address.", base)
	}
	return s, ""
}

// someOwner returns the owner of a package, or "" if none exists.
func (o *Operations) someOwner() string {
	for p := range o.opts.Cluster.View().Packages() {
		return p.Owner
	}
	return ""
}

// servesImages reports whether the catalog has an image or a collection of images.
func servesImages(view *catalog.View) bool {
	for range view.Collections() {
		return true
	}
	for p := range view.Packages() {
		if p.Type == catalog.Docker {
			return true
		}
	}
	return false
}

func (o *Operations) httpsStep(ctx context.Context, host string) firststeps.Step {
	s := firststeps.Step{Name: firststeps.HTTPS, Title: "HTTPS"}
	if owner := o.someOwner(); owner != "" && host == o.opts.BaseDomain {
		host = owner + ".docker." + host
	}
	switch {
	case !o.opts.HTTPS && (host == "" || !o.opts.BehindProxy):
		s.Detail = "Downloads aren’t encrypted yet."
		if servesImages(o.opts.Cluster.View()) {
			s.Detail = "Docker can’t pull images without HTTPS."
		}
		s.Todo = "Set the gateway’s address with `tallygate setup`, or start it with --gateway-tls-listen :443 and a certificate."
		return s
	case host == "":
		s.Detail, s.Todo = "Certificates are checked once a domain points to this gateway.", "Set up the domain first."
		return s
	}
	err := o.checkTLS(ctx, host)
	if s.Done = err == nil; s.Done {
		s.Detail = host + " has a valid certificate."
		return s
	}
	s.Detail = fmt.Sprintf("%s has no valid certificate: %v.", host, err)
	if o.opts.HTTPS {
		s.Detail += " " + o.opts.Certificate(host).Text
		s.Todo = "Set --acme-directory letsencrypt on each server, or upload a certificate with `tallygate certificate set`."
		if o.opts.Issues {
			s.Todo = fmt.Sprintf("Open https://%s: the first visit requests a certificate. The issuer must reach this gateway on port 80 or 443.", host)
		}
	}
	return s
}

// checkTLS reports why clients get no valid certificate for a host. It never causes a certificate to be ordered. Without an HTTPS
// listener, it asks the proxy in front of the gateway.
func (o *Operations) checkTLS(ctx context.Context, host string) error {
	config := &tls.Config{ServerName: host, RootCAs: o.opts.Authorities}
	if !o.opts.HTTPS {
		conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", net.JoinHostPort(host, "443"))
		if err != nil {
			return err
		}
		return conn.Close()
	}
	near, far := net.Pipe()
	var serving sync.WaitGroup
	serving.Go(func() {
		defer far.Close()
		_ = tls.Server(far, &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return o.opts.Certificates.Present(host), nil }}).HandshakeContext(ctx) // the client's error tells more
	})
	defer serving.Wait()
	defer near.Close()
	return tls.Client(near, config).HandshakeContext(ctx)
}

func (o *Operations) networksStep(ctx context.Context) firststeps.Step {
	s := firststeps.Step{Name: firststeps.Networks, Title: "Network databases"}

	lacking := map[string]networks{}
	for id, insight := range o.insights(ctx) {
		name := o.opts.Name
		if node := o.opts.Cluster.View().NodeByID(id); node != nil {
			name = node.Name
		}
		if state := insight.Networks; len(state.Missing) > 0 {
			lacking[name] = state
			s.Busy = s.Busy || state.Fetching != ""
		}
	}

	if len(lacking) == 0 {
		s.Done, s.Detail = true, "Countries and companies are recognized."
		return s
	}
	s.Detail = describeLacking(lacking) + " Without the databases, the country and company of a download stay unknown forever, because addresses aren’t stored."
	if !s.Busy {
		s.Todo = "Download them on the Overview page, or with `tallygate geo update`."
	}
	return s
}

// describeLacking returns one sentence that names all servers without network databases, followed by the progress or the
// failure of their downloads. lacking has the states of these servers by name.
func describeLacking(lacking map[string]networks) string {
	names := slices.Sorted(maps.Keys(lacking))
	var files, progress, failures []string
	for _, name := range names {
		state := lacking[name]
		files = append(files, slicesx.Map(state.Missing, filepath.Base)...)

		switch {
		case state.Fetching != "":
			progress = append(progress, " Server "+name+" is downloading "+state.Fetching+".")
		case state.Problem != "" && !slices.Contains(failures, state.Problem):
			failures = append(failures, state.Problem)
		}
	}

	text := "Server " + names[0] + " lacks "
	if len(names) > 1 {
		text = "Servers " + display.Enumerate(names, "and") + " lack "
	}

	lackSameFile := len(slices.Compact(files)) == 1
	if lackSameFile {
		text += "one of the two databases, the file " + files[0]
	} else {
		text += "the databases of countries and networks"
	}
	if len(failures) > 0 {
		text += " (" + strings.Join(failures, "; ") + ")"
	}
	return text + "." + strings.Join(progress, "")
}

func (o *Operations) packageStep() firststeps.Step {
	s := firststeps.Step{Name: firststeps.Package, Title: "First package", Done: o.someOwner() != "", Detail: "The catalog has packages."}
	if !s.Done {
		s.Detail, s.Todo = "The catalog has no packages.", "Create one on the Overview page, or with `tallygate apply`."
	}
	return s
}

func (o *Operations) downloadStep(ctx context.Context) firststeps.Step {
	s := firststeps.Step{Name: firststeps.Download, Title: "First download", Done: o.downloaded.Load(), Detail: "Downloads are counted."}
	if s.Done {
		return s
	}

	// Use a short timeout. Reports wait while the store is catching up, but the status and the first page must not wait.
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	// Query by month and in UTC, so that the store can answer from its daily totals.
	points, err := o.opts.Analytics.Reports().Series(ctx, report.Query{To: time.Now().Add(time.Hour), Zone: time.UTC, Measure: report.Downloads}, report.Month)
	switch {
	case err != nil && ctx.Err() != nil:
		s.Detail = "Statistics aren’t ready yet."
	case err != nil:
		s.Detail = "Statistics can’t be read: " + err.Error() + "."
	case len(points) > 0:
		s.Done = true
		o.downloaded.Store(true)
	default:
		s.Detail, s.Todo = "No downloads have been counted.", "Run the install command that a package's page shows."
	}
	return s
}

func (o *Operations) backupStep(ctx context.Context) firststeps.Step {
	return backupStepOf(problems.BackupStateOf(o.Nodes(ctx)))
}

func backupStepOf(state problems.BackupState) firststeps.Step {
	last, silence := state.Complete(), state.Silence()
	made := last.UTC().Format("2 Jan 2006, 15:04") + " UTC"

	s := firststeps.Step{Name: firststeps.Backup, Title: "Backup", Done: !last.IsZero()}
	switch {
	case s.Done && silence != "":
		s.Detail = "The last known backup is from " + made + ". There may be a later one, because " + silence + "."
	case s.Done:
		s.Detail = "The last backup is from " + made + "."
	case silence != "":
		s.Detail = "The last backup is unknown while " + silence + ". Only the node that made a backup has a record of it."
		s.Todo = "Look for one where you keep your backups, or run `tallygate backup FILE`."
	case state.Flaw() != "":
		s.Detail = "The last backup is " + state.Flaw() + "."
		s.Todo = "Download a complete one on the Backup page, or run `tallygate backup FILE` with a file on another disk."
	default:
		s.Detail, s.Todo = "There is no backup yet.", "Download one on the Backup page, or run `tallygate backup FILE`."
	}
	return s
}
