package problems

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/routing/domains"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/releases"
)

var now = time.Date(2026, 11, 10, 12, 0, 0, 0, time.UTC)

const day = 24 * time.Hour

// world is a healthy cluster of three nodes. acme has two images and a file, and orbit an image. ann is a member of
// acme, and kim may only see acme/server.
type world struct {
	t            *testing.T
	store        *catalog.Store
	cluster      Cluster
	failures     []report.Failure
	err          error
	nowhere      bool // no node reaches an origin
	downloads    []report.Row
	redirects    []report.Redirect
	certificates []Certificate
	domain       *domains.Status // nil: as the catalog says
	tried        atomic.Int64    // how often a node sent a request to an origin
	asked        atomic.Int64    // how often the nodes were asked
	hang         chan struct{}   // they answer when it is closed; nil: at once
}

// storeOn makes a node an analytics node with statistics of some time.
func (w *world) storeOn(i int, age time.Duration) {
	n := w.node(i)
	n.Analytics, n.FirstDay, n.LastEvent = true, now.Add(-age), now
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, store: catalog.NewStore()}
	image := func(owner, name string, failover ...string) catalog.Op {
		return catalog.Op{Package: &catalog.Package{
			ID: name, Owner: owner, Name: name, Type: catalog.Docker, Image: &catalog.Image{Registry: "ghcr.io", Repository: owner + "/" + name, FailoverRegistries: failover},
		}}
	}
	w.apply(-day, catalog.Op{User: &catalog.User{ID: "ann", Name: "ann"}}, catalog.Op{User: &catalog.User{ID: "kim", Name: "kim"}},
		catalog.Op{Organization: &catalog.Organization{ID: "acme", Name: "acme"}}, catalog.Op{Organization: &catalog.Organization{ID: "orbit", Name: "orbit"}},
		catalog.Op{Membership: &catalog.Membership{ID: "m", OrganizationID: "acme", UserID: "ann", Role: catalog.RoleOwner}},
		catalog.Op{Domain: &catalog.Domain{ID: "get", Owner: "acme", Name: "get.acme.test", State: catalog.Verified}},
		image("acme", "server"), image("acme", "worker", "quay.io"), image("orbit", "moon"),
		catalog.Op{Package: &catalog.Package{ID: "cli", Owner: "acme", Name: "cli", Type: catalog.File, Domains: []catalog.PackageDomain{{ID: "d", Name: "get.acme.test"}}}},
		catalog.Op{Permission: &catalog.Permission{ID: "p", OrganizationID: "acme", PackageID: "server", UserID: "kim", Level: catalog.RoleMember}})
	for _, name := range []string{"eu1", "eu2", "us1"} {
		w.cluster.Nodes = append(w.cluster.Nodes, Node{Member: member.Member{
			Name: name, Region: name[:2], Role: member.RoleVoter, State: member.StateAlive, Self: name == "eu1", Since: new(now.Add(-day)),
			Report: &member.Report{Time: now, Vitals: member.Vitals{DiskFree: 50e9, DiskTotal: 4e12}},
		}})
	}
	return w
}

func (w *world) apply(ago time.Duration, ops ...catalog.Op) {
	w.t.Helper()
	result, _ := w.store.Apply(catalog.NewCommand(now.Add(ago), catalog.Actor{Kind: "local", Operator: true}, ops...))
	require.NoError(w.t, result.Err())
}

func (w *world) reports() *report.Client {
	return report.New(nil).
		Override(report.FailuresKind, w.readFailures).
		Override(report.RedirectsKind, w.readRedirects).
		Override(report.TopKind, w.readTop).
		Override(report.TotalsKind, w.readTotals)
}

func (w *world) readFailures(_ context.Context, q report.Query, args report.LimitArgs) ([]report.Failure, error) {
	for i := range w.failures {
		w.failures[i].Last = cmp.Or(w.failures[i].Last, now)
	}
	list := slices.DeleteFunc(slices.Clone(w.failures), func(f report.Failure) bool {
		return q.Owner != "" && w.store.View().Package(f.PackageID).Owner != q.Owner
	})
	return list[:min(len(list), args.Limit)], w.err
}

func (w *world) readRedirects(context.Context, report.Query, report.LimitArgs) ([]report.Redirect, error) {
	return w.redirects, w.err
}

func (w *world) readTop(_ context.Context, q report.Query, _ report.ListArgs) ([]report.Row, error) {
	if q.To.Sub(q.From) != 7*day {
		w.t.Errorf("downloads are read for %s, want 7 days", q.To.Sub(q.From))
	}
	return w.downloads, w.err
}

func (w *world) readTotals(_ context.Context, q report.Query, _ report.NoArgs) (report.Totals, error) {
	const query = "companies must be counted for the vulnerable downloads of acme/server"
	assert.Equal(w.t, "acme", q.Owner, query)
	assert.Equal(w.t, "server", q.PackageID, query)
	assert.Equal(w.t, report.Downloads, q.Measure, query)
	if assert.Len(w.t, q.Filters, 1, query) {
		assert.NotContains(w.t, q.Filters[0].Values, "2.4.0", query)
	}

	return report.Totals{Companies: 31}, nil
}

func (w *world) finder() *Finder {
	f := New(Options{
		View: w.store.View, Reports: w.reports(),
		Domain: func(view *catalog.View, d *catalog.Domain) domains.Status {
			return *cmp.Or(w.domain, new(domains.New(domains.Options{View: w.store.View, Base: "gate.test"}).Status(view, d)))
		},
		Cluster: func(context.Context) Cluster {
			if w.asked.Add(1); w.hang != nil {
				<-w.hang
			}
			return Cluster{Nodes: slices.Clone(w.cluster.Nodes), Leaderless: w.cluster.Leaderless}
		},
		Reaches:      func(context.Context, string, string) bool { w.tried.Add(1); return !w.nowhere },
		Certificates: func() CertificateState { return CertificateState{Troubled: w.certificates} },
		Logger:       slog.Default(), Now: func() time.Time { return now },
	})
	w.t.Cleanup(func() { _ = f.Close(context.Background()) })
	return f
}

// list returns a line for each problem.
func (w *world) list(scope Scope) string {
	w.t.Helper()
	list, complete := w.finder().List(w.t.Context(), scope, Fresh)
	var lines []string
	for _, p := range list {
		assert.True(w.t, complete, "the list with %q is incomplete", p.Title)
		assert.NotEmpty(w.t, p.Kind, "kind of %q", p.Title)
		assert.NotEmpty(w.t, p.Cause, "cause of %q", p.Title)
		assert.NotEmpty(w.t, p.Effect, "effect of %q", p.Title)
		assert.NotEmpty(w.t, p.Action.Text, "remedy of %q", p.Title)
		assert.Equal(w.t, p.Action.Label == "", p.Action.Path == "", "the link of %q needs both label and path, or neither: %+v", p.Title, p.Action)

		lines = append(lines, fmt.Sprintf("%s %s: %s | %s | %s", p.Severity, p.Kind, p.Title, p.Effect, p.Action.Label))
	}
	return strings.Join(lines, "\n")
}

func (w *world) away(i int, ago time.Duration) {
	n := &w.cluster.Nodes[i]
	n.State, n.Since, n.Report = member.StateDead, new(now.Add(-ago)), nil
}

func (w *world) down(last time.Duration, nodes ...int) {
	for _, i := range nodes {
		w.cluster.Nodes[i].Origins = []origin.Health{{Host: "ghcr.io", Failures: 9, Since: now.Add(-time.Hour), Last: now.Add(-last), Error: "10.0.0.53 doesn't know it"}}
	}
}

func (w *world) fail(id string, requests int64) {
	w.failures = append(w.failures, report.Failure{PackageID: id, Origin: "ghcr.io", Status: 502, Requests: requests, Since: now.Add(-time.Hour), Last: now.Add(-time.Minute)})
}

func (w *world) node(i int) *Node { return &w.cluster.Nodes[i] }

// claim gives the domain of acme/cli a state that needs a person's action.
func (w *world) claim(state catalog.DomainState, serves bool, until time.Duration) {
	w.domain = &domains.Status{ID: "get", State: state, Serves: serves, Summary: "Its record is missing.", Todo: "Add it.", ServesUntil: new(now.Add(until))}
}

func (w *world) refusePassword(set time.Duration) {
	w.apply(set, catalog.Op{Credential: &catalog.Credential{ID: "cr", Owner: "acme", Registry: "ghcr.io", Username: "bot", Sealed: []byte("sealed")}})
	w.node(2).Faults = []Fault{{Kind: PasswordRefused, Host: "ghcr.io", Owner: "acme", Detail: "refused", At: now.Add(-time.Minute)}}
	w.fail("server", 214)
}

func TestProblems(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world)
		want   string
	}{
		"all well":        {func(*world) {}, ""},
		"a node restarts": {func(w *world) { w.away(1, 59*time.Second) }, ""},
		"a node is down": {
			func(w *world) { w.away(1, time.Minute) },
			"warning node-down: eu2 isn’t responding | eu1 answers its downloads. Changes are possible until 1 more voter fails. | How to restart it",
		},
		"a node doesn't answer the check": {func(w *world) { w.node(1).Report = nil }, "warning node-slow: eu2 can’t be checked | Its downloads may be slow. | Show eu2"},
		"the asking node has the wrong clock": {
			func(w *world) {
				w.node(1).Report.ClockOffset, w.node(2).Report.ClockOffset = 5000, 5001
			},
			"warning clock-offset: The clock of eu1 is wrong | Downloads continue, but are recorded with the wrong time. | Show eu1",
		},
		"the last node that serves is stopped": {
			func(w *world) {
				w.away(0, time.Hour)
				w.node(1).State, w.node(2).State, w.node(2).Report = member.StateDraining, member.StateLeft, nil
			},
			"critical node-down: eu1 isn’t responding | No other node takes new clients. | How to restart it",
		},
		"a replica is down, and another region answers": {
			func(w *world) { w.away(2, time.Hour); w.node(2).Role = member.RoleReplica },
			"warning node-down: us1 isn’t responding | eu1 and eu2 answer its downloads. | How to restart it",
		},
		"a gateway restarts, and a drained node's gateway is down": {
			func(w *world) {
				w.node(0).Gateway, w.node(0).GatewaySince = errors.New("refused"), now.Add(-59*time.Second)
				w.node(1).Gateway, w.node(1).State = errors.New("refused"), member.StateDraining
			},
			"warning gateway-down: The gateway of eu2 isn’t responding | It is drained, so new clients use other nodes. | Show eu2",
		},
		"there is no leader": {
			func(w *world) { w.away(1, 0); w.cluster.Leaderless = remedy.Add(member.ErrNoLeader, "start eu2") },
			"warning no-leader: The configuration can’t be changed | Downloads continue. | Show eu2",
		},
		"figures just within their limits": {
			func(w *world) {
				w.node(0).Report.Vitals = member.Vitals{DiskFree: 1e9, DiskTotal: 10e9, Unshipped: 1, OldestUnshipped: now.Add(-time.Minute)}
				w.node(1).Report.Vitals = member.Vitals{DiskFree: 20e9, DiskTotal: 4e12, OldestUnshipped: now.Add(-time.Hour)}
				w.node(0).Report.ClockOffset, w.node(2).Report.ClockOffset, w.node(2).RoundTrip = -1000, 3000, 3000
				w.node(0).Report.CertificateExpires, w.node(0).Backup = now.Add(7*day), now.Add(-7*day)
			}, "",
		},
		"figures beyond them": {
			func(w *world) {
				w.node(0).Report.Vitals = member.Vitals{Unshipped: 1, OldestUnshipped: now.Add(-61 * time.Second)}
				w.node(1).Report.CertificateExpires, w.node(2).Report.Diverged = now.Add(7*day-1), true
			},
			"warning node-certificate: The cluster certificate of eu2 wasn’t renewed | Downloads continue, but the node needs it to talk to the others. | Show eu2\n" +
				"warning diverged: The configuration of us1 has diverged | It may serve different routes than the other nodes. | Show us1\n" +
				"warning events-wait: Events of eu1 aren’t stored | Downloads continue, and are counted later. | Show eu1",
		},
		"faults explain waiting events and unreadable statistics": {
			func(w *world) {
				w.node(0).Report.Vitals, w.err = member.Vitals{Unshipped: 1, OldestUnshipped: now.Add(-time.Hour)}, errors.New("unavailable")
				w.node(0).Faults = []Fault{{Kind: RecordingStopped, Detail: "full"}, {Kind: StoreFails, Detail: "full"}, {Kind: NotReady, Detail: "no catalog"}}
			},
			"critical not-ready: Downloads can’t be served by eu1 | They fail for clients that are still sent there. | Show eu1\n" +
				"warning recording-stopped: Recording stopped on eu1 | Downloads continue, but new events are lost until this is fixed. | Show eu1\n" +
				"warning store-fails: Events are not being stored on eu1 | Downloads and recording continue. | Show eu1",
		},
		"the node with the backups may be restarting": {func(w *world) { w.node(0).Backup = now.Add(-8 * day); w.away(1, 0) }, ""},
		"a domain is pending": {
			func(w *world) { w.claim(catalog.Pending, false, 0) },
			"warning domain-pending: get.acme.test isn’t verified yet | Downloads from it don’t work yet. | Show correct record",
		},
		"a domain is ready": {
			func(w *world) { w.claim(catalog.Ready, true, 0) },
			"warning domain-pending: get.acme.test doesn’t point to this gateway yet | Its downloads arrive here after you switch its DNS record. | Show correct record",
		},
		"a domain is lost": {
			func(w *world) { w.claim(catalog.Lost, false, 0) },
			"critical domain-not-served: get.acme.test isn’t served | Downloads from it fail. | Show correct record",
		},
		"a domain fails in two weeks": {
			func(w *world) { w.claim(catalog.Failing, true, 14*day) },
			"warning domain-failing: get.acme.test is about to stop working | Its downloads fail unless the records are fixed. | Show correct record",
		},
		"a domain fails sooner": {
			func(w *world) { w.claim(catalog.Failing, true, 14*day-1) },
			"critical domain-failing: get.acme.test is about to stop working | Its downloads fail unless the records are fixed. | Show correct record",
		},
		"a domain points elsewhere": {
			func(w *world) { w.claim(catalog.Asserted, true, 0) },
			"warning domain-elsewhere: get.acme.test doesn’t point to this gateway | Its downloads don’t arrive here. | Show correct record",
		},
		"a shared certificate is listed once": {
			func(w *world) {
				w.certificates = []Certificate{{Name: "get.acme.test", Shared: true, Expires: now}, {Name: "*.acme.test", Expires: now}}
			},
			"critical certificate-not-renewed: The certificate of *.acme.test has expired | Downloads over HTTPS fail. | ",
		},
		"credentials are wrong before any pull": {
			func(w *world) {
				w.node(0).Faults = []Fault{{Kind: RegistrySetup, Host: "ghcr.io", Owner: "acme", Detail: "no key"}}
			},
			"warning registry-setup: The gateway can’t sign in to ghcr.io | Pulls that need credentials fail. | ",
		},
		"a registry's limit is near": {
			func(w *world) {
				w.node(0).Faults = []Fault{{Kind: RegistryLimit, Host: "quay.io", Owner: "acme", Detail: "nearly used up", At: now}}
			},
			"warning registry-limit: Pulls from quay.io are close to its rate limit | Once it is reached, pulls of acme/worker fail unless they are cached. | ",
		},
		"a registry's limit is reached despite an account": {
			func(w *world) {
				const detail = "its limit for anonymous pulls is used up, and the stored account doesn't help"
				w.node(0).Faults = []Fault{{Kind: RegistryLimit, Host: "quay.io", Owner: "acme", Detail: detail, At: now}}
			},
			"warning registry-limit: Pulls from quay.io have reached its rate limit | " +
				"Pulls of acme/worker fail unless they are cached, or a failover registry has them. | Edit package",
		},
		"a failover registry is down": {
			func(w *world) { w.down(0, 0); w.node(0).Origins[0].Host = "quay.io"; w.nowhere = true },
			"warning origin-down: quay.io has been unavailable since 11:00 UTC | Downloads of acme/worker go to the next origin, if there is one. | Edit package",
		},
		"one request failed, and an unused origin is down": {
			func(w *world) {
				w.down(10*time.Minute, 0, 1)
				w.node(0).Origins[0].Up, w.node(1).Origins[0].Host = true, "unused.test"
			},
			"warning origin-down: The last request to ghcr.io failed | Downloads of 3 packages may fail. | Edit moon",
		},
		"registries refuse pulls": {
			func(w *world) {
				w.failures = []report.Failure{
					{PackageID: "server", Origin: "ghcr.io", Status: 403, Requests: 2, Since: now},
					{PackageID: "worker", Origin: "quay.io", Status: 429, Requests: 1, Since: now},
					{PackageID: "cli", Origin: "dl.test", Answer: "answered 429", Since: now},
				}
			},
			"critical origin-fails: ghcr.io has denied access since 12:00 UTC | 2 requests for acme/server failed. | Edit package\n" +
				"critical origin-fails: quay.io has rate-limited requests since 12:00 UTC | 1 request for acme/worker failed. | Edit package\n" +
				"critical origin-refuses: dl.test has refused files since 12:00 UTC | Downloads of acme/cli fail. | Edit package",
		},
		"a node has just returned": {func(w *world) { w.node(1).Report, w.node(1).Since = nil, new(now.Add(-59*time.Second)) }, ""},
		"a domain that nothing uses is lost": {
			func(w *world) {
				w.apply(0, catalog.Op{Package: &catalog.Package{ID: "cli", Owner: "acme", Name: "cli", Type: catalog.File}})
				w.claim(catalog.Lost, false, 0)
				w.domain.Todo = ""
			},
			"warning domain-not-served: get.acme.test isn’t served | No package uses it. | Show correct record",
		},
		"faults differ in their cause": {
			func(w *world) {
				w.node(0).Faults, w.node(1).Faults = []Fault{{Kind: DutyHangs, Detail: "a"}}, []Fault{{Kind: DutyHangs, Detail: "b"}}
			},
			"warning duty-hangs: A task of the leader hangs on eu1 | Downloads continue. | Show eu1\n" +
				"warning duty-hangs: A task of the leader hangs on eu2 | Downloads continue. | Show eu2",
		},
		"a password explains only its owner's pulls from its registry": {
			func(w *world) {
				w.refusePassword(-day)
				w.fail("moon", 4)
				w.fail("worker", 2)
				w.failures[2].Origin = "quay.io"
			},
			"critical password-refused: Pulls of acme/server fail | 214 pulls failed since 11:00 UTC. | Enter new password\n" +
				"critical origin-fails: ghcr.io has been unavailable since 11:00 UTC | 4 requests for orbit/moon failed. | Edit package\n" +
				"critical origin-fails: quay.io has been unavailable since 11:00 UTC | 2 requests for acme/worker failed. | Edit package",
		},
		"another node was refused the new password, too": {
			func(w *world) {
				w.refusePassword(-30 * time.Second)
				w.node(0).Faults = slices.Clone(w.node(2).Faults)
				w.node(2).Faults[0].At = now
			},
			"warning password-refused: The gateway can’t sign in to ghcr.io | Pulls that need credentials fail. | Enter new password",
		},
		"the refused password was deleted, and one for another registry is new": {
			func(w *world) {
				w.apply(0, catalog.Op{Credential: &catalog.Credential{ID: "cr", Owner: "acme", Registry: "quay.io", Username: "bot", Sealed: []byte("sealed")}})
				w.node(2).Faults = []Fault{{Kind: PasswordRefused, Host: "ghcr.io", Owner: "acme", At: now}}
				w.fail("server", 2)
			},
			"critical origin-fails: ghcr.io has been unavailable since 11:00 UTC | 2 requests for acme/server failed. | Edit package",
		},
		"an outage explains no missing or refused files, and no other origin": {
			func(w *world) {
				w.down(0, 0, 1, 2)
				w.fail("server", 2)
				w.failures = append(w.failures,
					report.Failure{PackageID: "cli", Origin: "ghcr.io", Path: "/a", Status: 404, Since: now},
					report.Failure{PackageID: "cli", Origin: "ghcr.io", Answer: "answered 429", Since: now},
					report.Failure{PackageID: "worker", Origin: "quay.io", Status: 404, Requests: 1, Since: now})
			},
			"critical origin-down: ghcr.io has been unavailable since 11:00 UTC | 2 requests for acme/server failed. | Edit package\n" +
				"critical missing-files: /a has been missing at ghcr.io since 12:00 UTC | Downloads of acme/cli fail. | Correct the route\n" +
				"critical origin-refuses: ghcr.io has refused files since 12:00 UTC | Downloads of acme/cli fail. | Edit package\n" +
				"critical origin-fails: quay.io has been unavailable since 12:00 UTC | 1 request for acme/worker failed. | Edit package",
		},
		"one origin fails in three ways": {
			func(w *world) {
				w.failures = []report.Failure{
					{PackageID: "cli", Origin: "dl.test", Answer: "answered 429", Failover: true, Since: now},
					{PackageID: "server", Origin: "dl.test", Answer: "answered 429", Since: now},
					{PackageID: "worker", Origin: "dl.test", Status: 401, Requests: 1, Since: now},
				}
			},
			"critical origin-refuses: dl.test has refused files since 12:00 UTC | Downloads of acme/server fail. | Edit package\n" +
				"critical origin-fails: dl.test has denied access since 12:00 UTC | 1 request for acme/worker failed. | Edit package\n" +
				"warning origin-refuses: dl.test has refused files since 12:00 UTC | Downloads of acme/cli go to the next origin. | Edit package",
		},
		"a failover registry is down from one node": {
			func(w *world) { w.down(0, 0); w.node(0).Origins[0].Host = "quay.io" },
			"warning origin-down-from-nodes: quay.io is down from eu1 | Downloads of acme/worker go to the next origin, if there is one. | Show eu1",
		},
		"other nodes check only other origins": {
			func(w *world) {
				w.down(0, 0)
				w.node(1).Origins, w.nowhere = []origin.Health{{Host: "quay.io", Up: true, Checked: true}, {Host: "ghcr.io", Up: true}}, true
			},
			"critical origin-down: ghcr.io has been unavailable since 11:00 UTC | Downloads of 2 packages fail unless they are cached. | Edit moon",
		},
		"red comes first": {
			func(w *world) {
				w.node(0).Report.Vitals.DiskFree = 1e9
				w.node(2).Gateway, w.node(2).GatewaySince = errors.New("refused"), now.Add(-time.Hour)
			},
			"critical gateway-down: The gateway of us1 isn’t responding | Downloads fail for clients that are sent to it. | Show us1\n" +
				"warning disk-low: The disk of eu1 is almost full | Downloads continue, but aren’t counted once it is full. | Show eu1",
		},
		"nodes share a fault, and a newer one has another": {
			func(w *world) {
				w.node(0).Faults = []Fault{{Kind: ArchiveFails, Detail: "denied"}}
				w.node(2).Faults = []Fault{{Kind: ArchiveFails, Detail: "denied"}, {Kind: "new", Detail: "x"}}
			},
			"warning new: There is a problem on us1 | Its effect on downloads is unknown. | Show us1\n" +
				"warning archive-fails: The archive of eu1 and us1 can’t be updated | Downloads continue, but a restore would be missing the latest events. | Show eu1",
		},
		"a change is on its way": {
			func(w *world) {
				w.node(1).CatalogLag, w.node(1).CatalogVersion = 1, w.store.View().Version()
				w.apply(-time.Second, catalog.Op{User: &catalog.User{ID: "new", Name: "new"}})
			}, "",
		},
		"a change hasn't arrived": {
			func(w *world) {
				w.node(1).CatalogLag, w.node(1).CatalogVersion = 1, w.store.View().Version()-1
			},
			"warning catalog-behind: eu2 serves an outdated configuration | Its downloads still use the old routes. | Show eu2",
		},
		"another node makes the backups": {func(w *world) { w.node(0).Backup, w.node(1).Backup = now.Add(-30*day), now }, ""},
		"backups have stopped": {
			func(w *world) { w.node(0).Backup = now.Add(-8 * day) },
			"warning backup-old: The last backup is 8 days old | Downloads continue, but later changes can’t be restored. | ",
		},
		"a backup couldn't have the statistics": {
			func(w *world) {
				w.storeOn(0, day)
				w.node(1).HalfBackup.Time, w.node(1).HalfBackup.Cause = now, "the disk is full"
			},
			"warning backup-lacks-statistics: The last backup is missing statistics | Downloads continue, but that backup can’t restore all statistics. | ",
		},
		"a later one of another node has them": {
			func(w *world) {
				w.storeOn(0, day)
				w.node(1).HalfBackup.Time, w.node(0).StatisticsBackup = now.Add(-time.Minute), now
			}, "",
		},
		"a week of statistics is on one disk": {func(w *world) { w.storeOn(0, 7*day) }, ""},
		"more than a week is": {
			func(w *world) { w.storeOn(0, 8*day) },
			"warning statistics-on-one-disk: Your statistics aren’t backed up | Downloads continue, but these statistics are lost if that disk fails. | ",
		},
		"backups have only the catalog": {
			func(w *world) {
				w.storeOn(0, 90*day)
				w.node(0).Backup, w.node(0).StatisticsBackup = now, now.Add(-9*day)
			},
			"warning statistics-on-one-disk: Your latest statistics aren’t backed up | Downloads continue, but these statistics are lost if that disk fails. | ",
		},
		"another node backs the statistics up": {func(w *world) { w.storeOn(0, 90*day); w.node(1).StatisticsBackup = now.Add(-day) }, ""},
		"another node has the statistics":      {func(w *world) { w.storeOn(0, 90*day); w.storeOn(1, 90*day) }, ""},
		"no event is newer than their backup": {
			func(w *world) {
				w.storeOn(0, 90*day)
				w.node(0).LastEvent, w.node(0).StatisticsBackup = now.Add(-20*day), now.Add(-9*day)
			}, "",
		},
		"a password is refused": {
			func(w *world) { w.refusePassword(-day) },
			"critical password-refused: Pulls of acme/server fail | 214 pulls failed since 11:00 UTC. | Enter new password",
		},
		"the password was replaced": {func(w *world) { w.refusePassword(0) }, ""},
		"an origin is down from some nodes": {
			func(w *world) { w.down(0, 0, 1); w.fail("server", 1200); w.fail("moon", 4) },
			"critical origin-down-from-nodes: ghcr.io is down from eu1 and eu2 | 1,204 requests for 2 packages failed. | Drain these nodes",
		},
		"they are drained": {
			func(w *world) { w.down(0, 1); w.fail("server", 1); w.node(1).State = member.StateDraining },
			"warning origin-down-from-nodes: ghcr.io is down from eu2 | It is drained, so new clients use other nodes. | Show eu2",
		},
		"an origin is down from all nodes": {
			func(w *world) { w.down(0, 0, 1, 2) },
			"critical origin-down: ghcr.io has been unavailable since 11:00 UTC | Downloads of 2 packages fail unless they are cached. | Edit moon",
		},
		"the other nodes just haven't tried": {
			func(w *world) { w.down(0, 1); w.fail("server", 6); w.nowhere = true },
			"critical origin-down: ghcr.io has been unavailable since 11:00 UTC | 6 requests for acme/server failed. | Edit package",
		},
		"no recent request to the origin": {func(w *world) { w.down(time.Hour, 0) }, ""},
		"files are missing, and others refused": {
			func(w *world) {
				w.failures = []report.Failure{
					{PackageID: "cli", Origin: "dl.test", Answer: "answered 429", Failover: true, Since: now},
					{PackageID: "cli", Origin: "dl.test", Path: "/a", Status: 404, Requests: 30, Since: now},
					{PackageID: "cli", Origin: "dl.test", Path: "/b", Status: 410, Requests: 1, Since: now.Add(-day)},
					{PackageID: "deleted", Origin: "dl.test", Status: 502},
				}
			},
			"critical missing-files: 2 files have been missing at dl.test since 9 Nov, 12:00 UTC | 31 downloads of acme/cli failed in the last 24 hours. | Correct the route\n" +
				"warning origin-refuses: dl.test has refused files since 12:00 UTC | Downloads of acme/cli go to the next origin. | Edit package",
		},
		"failed downloads can't be read": {
			func(w *world) { w.err = errors.New("no analytics node") },
			"warning statistics-unreadable: Statistics can’t be read | Downloads continue, but failed or vulnerable downloads go undetected. | ",
		},
		"certificates": {
			func(w *world) {
				w.certificates = []Certificate{{Name: "get.acme.test", Expires: now.Add(20 * day), Problem: "no AAAA record"}, {Name: "gate.test", Uploaded: true, Expires: now.Add(4 * day)}}
			},
			"critical certificate-uploaded: The certificate of gate.test expires in 4 days | Downloads over HTTPS fail from 14 Nov, 12:00 UTC. | \n" +
				"warning certificate-not-renewed: The certificate of get.acme.test expires in 20 days | Downloads over HTTPS fail from 30 Nov, 12:00 UTC. | Show correct record",
		},
		"too many repositories": {
			func(w *world) {
				p := *w.store.View().Package("cli")
				for i := range releases.MaxProjects + 1 {
					name := fmt.Sprint("r", i)
					p.Routes = append(p.Routes, catalog.Route{ID: name, IncomingPath: "/" + name + "/{version}", OutgoingURL: new("https://git.test/a/" + name + "/releases/download/{version}/x")})
				}
				w.apply(0, catalog.Op{Package: &p})
			},
			"warning repositories-left-out: Some releases of acme/cli aren’t being read | The gateway doesn’t warn about their advisories or replaced files. | ",
		},
		"vulnerable versions": {
			func(w *world) {
				p := *w.store.View().Package("server")
				p.Advisories = []catalog.Advisory{{ID: "GHSA-1", Affected: ">= 2.2.0, < 2.2.2"}}
				w.apply(0, catalog.Op{Package: &p})
				w.downloads = []report.Row{{Key: "2.4.0", Count: 9}, {Key: "2.2.0", Count: 1900}, {Key: "2.2", Count: 5}, {Key: "2.2.1", Count: 40}, {Key: "v2.2.1"}}
			},
			"warning vulnerable-downloads: acme/server 2.2.0 and 2.2.1 have a known vulnerability | They were downloaded 1,940 times in the last 7 days, also by 31 companies. | See who uses them",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			c.change(w)
			assert.Equal(t, c.want, w.list(Scope{Cluster: true}), "problems")
		})
	}
}

func TestPeopleSeeOnlyProblemsOfWhatTheyMaySee(t *testing.T) {
	w := newWorld(t)
	w.down(0, 0)
	w.away(1, time.Hour)
	w.fail("server", 1)
	w.fail("worker", 20)
	w.fail("moon", 300)
	w.node(2).Faults = []Fault{{Kind: RecordingStopped, Detail: "/var/lib is full"}, {Kind: DutyHangs, Detail: "hangs"}, {Kind: ReportsLack, Detail: "copying"}}
	w.node(0).Faults = []Fault{{Kind: RegistrySetup, Host: "ghcr.io", Detail: "/var/lib has no key"}}
	w.certificates = []Certificate{{Name: "get.acme.test", Uploaded: true}, {Name: "gate.test"}}
	w.apply(0, catalog.Op{Domain: &catalog.Domain{ID: "rival", Owner: "orbit", Name: "get.acme.test", State: catalog.Pending}})
	const (
		certificate = "critical certificate-uploaded: get.acme.test has no certificate | Downloads over HTTPS fail. | \n"
		down        = "critical origin-down: ghcr.io has been unavailable since 11:00 UTC | "
		recording   = "warning recording-stopped: Some downloads aren’t counted | Downloads continue, but new events are lost until this is fixed. | "
	)
	ann, kim := w.store.View().User("ann"), w.store.View().User("kim")
	for name, c := range map[string]struct {
		scope Scope
		want  string
	}{
		"owner":                {Scope{User: ann, Cluster: true}, certificate + down + "21 requests for 2 packages failed. | Edit server\n" + recording},
		"one package":          {Scope{User: kim, Cluster: true}, down + "1 request for acme/server failed. | \n" + recording},
		"another package":      {Scope{User: kim, PackageID: "cli"}, ""},
		"another organization": {Scope{User: ann, Owner: "orbit"}, ""},
		"a package's domain":   {Scope{User: ann, PackageID: "cli"}, strings.TrimSuffix(certificate, "\n")},
		"an operator's package page": {Scope{PackageID: "cli", Cluster: true}, certificate + "critical certificate-missing: gate.test has no certificate | Downloads over HTTPS fail. | \n" +
			"warning registry-setup: The gateway can’t sign in to ghcr.io | Pulls that need credentials fail. | \n" +
			strings.Replace(recording, "Some downloads aren’t counted", "Recording stopped on us1", 1) + "Show us1\nwarning reports-incomplete: Statistics are incomplete on us1 | Downloads continue. | Show us1"},
		"no owners": {Scope{User: ann, NoOwners: true, Cluster: true}, recording},
		"a message": {Scope{Owner: "orbit", Public: true}, down + "300 requests for orbit/moon failed. | Edit package\n" +
			"warning domain-pending: get.acme.test isn’t verified yet | Downloads from it don’t work yet. | Show correct record"},
	} {
		assert.Equal(t, c.want, w.list(c.scope), "%s: problems", name)
		list, _ := w.finder().List(t.Context(), c.scope, Fresh)
		for _, secret := range []string{"eu1", "eu2", "us1", "10.0.0.53", "/var/lib"} {
			if (c.scope.User != nil || c.scope.Public) && strings.Contains(fmt.Sprint(list), secret) {
				t.Errorf("%s: the list reveals %s: %v", name, secret, list)
			}
		}
	}
}

func TestWhatMembersAreShown(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world)
		want   string // for kim
	}{
		"unreadable statistics": {func(w *world) { w.err = errors.New("10.0.0.53 is down") }, ""},
		"no leader": {
			func(w *world) { w.away(1, 0); w.cluster.Leaderless = remedy.Add(member.ErrNoLeader, "start eu2") },
			"warning no-leader: The configuration can’t be changed | Downloads continue. | ",
		},
		"a fault of their node, once": {
			func(w *world) {
				w.node(0).Faults = []Fault{{Kind: ReportsLack, Detail: "a"}, {Kind: ReportsLack, Detail: "b"}}
				w.node(1).Faults = w.node(0).Faults
			},
			"warning reports-incomplete: Statistics are incomplete | Downloads continue. | ",
		},
		"a refused password": {
			func(w *world) { w.refusePassword(-day) },
			"critical password-refused: Pulls of acme/server fail | 214 pulls failed since 11:00 UTC. | ",
		},
		"the same fault for other owners and registries": {
			func(w *world) {
				w.node(0).Faults = []Fault{
					{Kind: RegistrySetup, Host: "ghcr.io", Owner: "orbit"},
					{Kind: RegistrySetup, Host: "quay.io", Owner: "acme"},
					{Kind: RegistrySetup, Host: "ghcr.io", Owner: "acme"},
				}
			},
			"warning registry-setup: The gateway can’t sign in to ghcr.io | Pulls that need credentials fail. | ",
		},
		"the domain of a shared package": {
			func(w *world) {
				w.apply(0, catalog.Op{Permission: &catalog.Permission{ID: "q", OrganizationID: "acme", PackageID: "cli", UserID: "kim", Level: catalog.RoleMember}})
				w.certificates = []Certificate{{Name: "get.acme.test", Shared: true, Expires: now}}
				w.claim(catalog.Lost, false, 0)
			},
			"critical certificate-not-renewed: The certificate of get.acme.test has expired | Downloads over HTTPS fail. | \n" +
				"critical domain-not-served: get.acme.test isn’t served | Downloads from it fail. | ",
		},
	} {
		w := newWorld(t)
		c.change(w)
		assert.Equal(t, c.want, w.list(Scope{User: w.store.View().User("kim"), Cluster: true}), "%s: problems", name)
	}
}

func TestCollectionsCountOnlyForTheirOwner(t *testing.T) {
	view := newWorld(t).store.View()
	use := &Use{Collections: []*catalog.Collection{{Owner: "acme"}, {Owner: "orbit"}, {Owner: "orbit"}}}
	for _, c := range []struct {
		scope Scope
		owner string
		want  int
	}{
		{Scope{}, "", 3},
		{Scope{}, "orbit", 2},
		{Scope{Owner: "acme"}, "", 1},
		{Scope{User: view.User("ann")}, "", 1},
		{Scope{User: view.User("kim")}, "", 0},
		{Scope{PackageID: "server"}, "", 0},
		{Scope{NoOwners: true}, "", 0},
	} {
		if _, got := (viewer{Scope: c.scope, view: view, now: now}).users(use, c.owner); got != c.want {
			t.Errorf("%+v, owner %q: got %d collections, want %d", c.scope, c.owner, got, c.want)
		}
	}
}

func TestFailuresOfOthersHideNone(t *testing.T) {
	w := newWorld(t)
	for range maxFailures {
		w.fail("moon", 1)
	}
	w.fail("server", 1)
	for _, scope := range []Scope{{Owner: "acme"}, {PackageID: "server"}} {
		if got := w.list(scope); !strings.Contains(got, "1 request for acme/server") {
			t.Errorf("%+v: got %q, want the failure of acme/server", scope, got)
		}
	}
}

func TestChecksRunOnDemandAndOnceForAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		f := w.finder()
		expect := func(what string, asked int64) {
			t.Helper()
			if synctest.Wait(); w.asked.Load() != asked {
				t.Fatalf("%s: the nodes were asked %d times, want %d", what, w.asked.Load(), asked)
			}
		}
		_, err := f.FindOrigins(t.Context())
		require.NoError(t, err)
		require.True(t, f.FindDomains(t.Context()).Complete, "the findings about domains are incomplete")

		time.Sleep(time.Hour)
		expect("an idle node with notifications", 0)

		w.hang = make(chan struct{})
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			if f.Find(ctx, Recent).Complete {
				t.Error("the findings are complete although the nodes haven't answered")
			}
			if _, err := f.FindCluster(ctx); !errors.Is(err, errNotChecked) {
				t.Errorf("before the nodes have answered: got %v, want %v", err, errNotChecked)
			}
			cancel()
		}
		close(w.hang)
		if !f.Find(t.Context(), Recent).Complete {
			t.Error("the findings are incomplete")
		}
		expect("pages", 1)
		time.Sleep(time.Second)
		f.Find(t.Context(), Fresh)
		expect("a command", 2)
		time.Sleep(Recent)
		f.Find(t.Context(), Recent)
		expect("a page soon after it", 2)

		// Pages don't wait long for newer findings, and a slow check rests five times as long.
		w.hang = make(chan struct{})
		time.Sleep(time.Second)
		asked := time.Now()
		assert.True(t, f.Find(t.Context(), Recent).Complete, "a page got incomplete findings")
		assert.Equal(t, refreshTimeout, time.Since(asked), "time that the page waited")

		time.Sleep(2 * time.Second)
		close(w.hang)
		time.Sleep(5 * time.Second)
		f.Find(t.Context(), Recent)
		expect("after a slow check", 3)
	})
}

func TestFindingsFollowTheCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		f := w.finder()
		expect := func(when string, want int) {
			t.Helper()
			time.Sleep(time.Second)
			if list, _ := f.List(t.Context(), Scope{}, Fresh); len(list) != want {
				t.Errorf("%s: %+v, want %d problems", when, list, want)
			}
		}
		expect("at first", 0)
		w.claim(catalog.Pending, false, 0)
		expect("without a change of the catalog", 0)
		p := *w.store.View().Package("server")
		p.Advisories, w.downloads = []catalog.Advisory{{ID: "GHSA-1", Affected: "< 2.0.0"}}, []report.Row{{Key: "1.0.0", Count: 1}}
		w.apply(0, catalog.Op{Package: &p})
		expect("after a change", 2)
		if list, _ := f.List(t.Context(), Scope{Owner: "orbit"}, Fresh); len(list) > 0 {
			t.Errorf("another owner: %+v", list)
		}
		w.domain, w.downloads = nil, nil
		time.Sleep(slowAge)
		expect("a minute later", 1)
		time.Sleep(countsAge)
		expect("when downloads are counted again", 0)
	})
}

func TestOtherNodesTryAnOriginOnlyNowAndThen(t *testing.T) {
	w := newWorld(t)
	w.down(0, 0)
	f := w.finder()
	for range 2 {
		f.Find(t.Context(), Fresh)
	}
	w.node(1).Origins = []origin.Health{{Host: "ghcr.io", Up: true, Checked: true}}
	got := w.list(Scope{})
	assert.EqualValues(t, 1, w.tried.Load(), "requests to the origin")
	assert.Contains(t, got, "ghcr.io is down from eu1", "problems")
}

func TestWhatSubscribersAreToldAbout(t *testing.T) {
	w := newWorld(t)
	w.away(1, time.Hour)
	w.fail("server", 1)
	w.claim(catalog.Failing, true, day)
	w.certificates = []Certificate{{Name: "due.test", Expires: now.Add(day), WarnAt: now}, {Name: "later.test", Expires: now.Add(day), WarnAt: now.Add(1)}}
	f := w.finder()
	keys := func(s *Findings, err error) (got []string) {
		list, err2 := s.List(t.Context(), Scope{Cluster: true})
		for _, p := range list {
			got = append(got, fmt.Sprint(p.Key(), " ", p.Notify, " ", list.Failing("server"), " ", list.Failing("worker")))
		}
		assert.NoError(t, err, "finding problems")
		assert.NoError(t, err2, "listing problems")

		return got
	}
	if got, want := keys(f.FindOrigins(t.Context())), []string{"origin-fails of ghcr.io true true false", "node-down on eu2 false true false"}; !slices.Equal(got, want) {
		t.Errorf("origins: %q, want %q", got, want)
	}
	if got, want := keys(f.FindCluster(t.Context())), []string{
		"certificate-not-renewed of due.test true false false", "certificate-not-renewed of later.test false false false",
		"domain-failing of get.acme.test true false false", "node-down on eu2 false false false",
	}; !slices.Equal(got, want) {
		t.Errorf("cluster: %q, want %q", got, want)
	}
	w.err = errors.New("no analytics node") // that is no recovery
	if _, err := w.finder().FindOrigins(t.Context()); !errors.Is(err, w.err) {
		t.Errorf("without reports: %v", err)
	}
}

func TestSummariesAndEffects(t *testing.T) {
	const rest = "none yet; 1 served; %s; vulnerabilities not checked; %d of 3 voters, 2 needed; all events stored; 30 GB free, or more; within 8 ms; last at 11:00 UTC"
	for name, c := range map[string]struct {
		change  func(*world)
		summary string // empty: not checked
		effect  string
	}{
		"no problem": {
			change:  func(*world) {},
			summary: "3 of 3 nodes answer; " + fmt.Sprintf(rest, "no failed downloads", 3),
			effect:  "Downloads continue.",
		},
		"absent nodes and failing packages": {
			change: func(w *world) {
				w.away(1, time.Hour)
				w.node(2).State = member.StateDraining
				w.fail("server", 1)
				w.fail("moon", 1)
			},
			summary: "2 of 3 nodes answer, 1 drained; " + fmt.Sprintf(rest, "1 problem", 2),
			effect:  "Downloads continue, except for 2 packages.",
		},
		"a failing domain": {
			change: func(w *world) { w.claim(catalog.Failing, true, day) },
			effect: "Downloads continue, but some will fail within 14 days.",
		},
		"a lost domain and a gateway that is down": {
			change: func(w *world) {
				w.claim(catalog.Lost, false, 0)
				w.node(1).Gateway, w.node(1).Faults = errors.New("refused"), []Fault{{Kind: NotReady}}
			},
			effect: "Downloads continue, except for those from eu2 and those from get.acme.test.",
		},
	} {
		w := newWorld(t)
		w.node(2).Report.Vitals.DiskFree, w.node(2).Report.ClockOffset, w.node(2).Backup = 30e9, -7, now.Add(-time.Hour)
		c.change(w)
		findings := w.finder().Find(t.Context(), Fresh)
		list, err := findings.List(t.Context(), Scope{Cluster: true})
		require.NoError(t, err, name)

		var texts []string
		for _, s := range findings.Summaries(list) {
			texts = append(texts, s.Text)
		}
		if c.summary != "" {
			assert.Equal(t, c.summary, strings.Join(texts, "; "), "%s: summary", name)
		}
		assert.Equal(t, c.effect, list.Effect(), "%s: effect", name)
	}
}

func TestTheSummaryOfReleasesSaysWhatWasChecked(t *testing.T) {
	w := newWorld(t)
	expect := func(want string, wantUnused bool) {
		t.Helper()
		text, unused := w.finder().Find(t.Context(), Fresh).describe(Releases)
		assert.Equal(t, want, text, "summary")
		assert.Equal(t, wantUnused, unused, "whether the check counts as unused, with the summary %q", text)
	}
	advise := func(p catalog.Package) {
		p.Advisories = []catalog.Advisory{{ID: "GHSA-1", Affected: "< 2.0.0"}}
		w.apply(0, catalog.Op{Package: &p})
	}
	expect("vulnerabilities not checked", true)

	advise(*w.store.View().Package("server"))
	expect("advisories checked for 1 of 4 packages", true)

	for p := range w.store.View().Packages() {
		advise(*p)
	}
	expect("advisories checked for 4 packages", false)

	w.err = errors.New("no analytics node")
	expect("vulnerabilities not checked", true)
}

func TestReplacedFilesAreProblemsUntilAPersonDecides(t *testing.T) {
	w := newWorld(t)
	p := *w.store.View().Package("server")
	p.Withdrawn = []catalog.Withdrawal{{Version: "1.1"}}
	list := &releases.List{}
	for _, tag := range []string{"v1.1", "v1.2"} {
		list.Releases = append(list.Releases, releases.Release{Tag: tag, Files: []releases.File{{Name: "a.tgz", SHA256: "ab", Replaced: now}}})
	}
	known := w.finder().opts.Releases.Of(&p)[0]
	known.List = list
	facts := releaseFacts{packages: []packageFacts{{p: &p, replaced: Unconfirmed(&p, []releases.Known{known, known})}}}
	for user, want := range map[string]string{"ann": "Confirm…", "kim": "Details"} {
		t.Run(user, func(t *testing.T) {
			got := viewer{Scope: Scope{User: w.store.View().User(user)}, view: w.store.View(), now: now}.releaseProblems(facts)
			require.Len(t, got, 1, "problems")
			assert.True(t, got.Critical(), "the problem must be critical")
			assert.Equal(t, "a.tgz of 1.2 was replaced after its release", got[0].Title, "title")
			assert.Equal(t, want, got[0].Action.Label, "label of the action")
			assert.NotContains(t, got[0].Cause, " other", "cause")
		})
	}
}

func TestMonthsStaySealedWhileTheirNodeIsDown(t *testing.T) {
	w := newWorld(t)
	for i := range w.cluster.Nodes {
		w.node(i).ID = w.node(i).Name
	}
	f := w.finder()
	expect := func(when string, want ...string) {
		t.Helper()
		if got := f.SealedMonths(t.Context()); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}

	w.node(1).Sealed = []string{"2026-03"}
	expect("while the node runs", "2026-03")

	answer := w.node(1).Report
	w.node(1).Sealed, w.node(1).Report = nil, nil
	expect("without its answer", "2026-03")
	expect("without it again", "2026-03")

	w.node(1).Report = answer
	expect("after the archive's retention")
}

func TestLimitedLayersAreToldAsPullsWithAFittingRemedy(t *testing.T) {
	v := viewer{view: catalog.NewStore().View(), now: now}
	p := v.failureProblem(failures{{PackageID: "server", Origin: "quay.io", Status: 429, Requests: 40, Pulls: 3, Layer: true, Since: now}})

	if !strings.HasPrefix(p.Effect, "3 pulls of ") {
		t.Errorf("the effect is %q, want 3 pulls", p.Effect)
	}
	if !strings.Contains(p.Action.Text, "failover registry") {
		t.Errorf("the remedy is %q, want a failover registry", p.Action.Text)
	}
}
