package monitoring

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// series are a node's metrics, with a value for each minute in promtool's notation: 0+2x3 is 0 2 4 6.
type series map[string]string

const (
	up        = `up{}`
	leader    = `tallygate_cluster_leader{}`
	probes    = `tallygate_routing_requests_total{kind="base",code="2xx"}`
	notReady  = `tallygate_routing_requests_total{kind="base",code="5xx"}`
	downloads = `tallygate_routing_requests_total{kind="file",code="3xx"}`
	failures  = `tallygate_routing_requests_total{kind="file",code="5xx"}`
	warnings  = `tallygate_problems{check="backups",severity="warning"}`
	critical  = `tallygate_problems{check="origins",severity="critical"}`
	dropped   = `tallygate_recorder_dropped_events_total{}`
	lost      = `tallygate_routing_lost_events_total{}`
	waiting   = `tallygate_spool_oldest_unshipped_seconds{}`
	behind    = `tallygate_cluster_catalog_behind_versions{}`
	diverged  = `tallygate_cluster_diverged{}`
	stuck     = `tallygate_cluster_duties_stuck{}`
	unissued  = `tallygate_certificates_failing_names{}`
	expiry    = `tallygate_certificates_expiry_timestamp_seconds{source="own"}`
	refused   = `tallygate_gateway_refused_connections_total{}`
	restarts  = `tallygate_consensus_duty_restarts_total{duty="domains"}`
	exports   = `tallygate_schedule_failures_total{}`
)

// Trouble begins after half an hour.
const (
	calmMinutes = 30

	drops  = "1+0x30 0+0x500"
	rises  = "0+0x30 1+0x500"
	grows  = "0+0x30 1+1x500"
	stalls = "0+1x30 30+0x500"
)

// scenario is what happens to a cluster of three, whose first node leads.
type scenario struct {
	name       string
	first, all series // replace the healthy series on the first node, and on all nodes
	minutes    int    // since the trouble began
	fired      string // SEVERITY:NAME of all alerts until then
}

var scenarios = []scenario{
	{name: "one node is down", first: series{up: drops}, minutes: 15, fired: "warning:NodeDown"},
	{name: "all nodes are down", all: series{up: drops}, minutes: 15, fired: "critical:AllNodesDown warning:NodeDown"},
	{name: "all nodes have vanished", all: series{up: "1+0x30"}, minutes: 15, fired: "critical:AllNodesDown"},
	{name: "most voters are lost", first: series{leader: drops}, minutes: 15, fired: "critical:NoLeader"},
	{name: "one node fails a download a minute", first: series{downloads: stalls, failures: grows}, minutes: 15, fired: "critical:ServerErrors"},
	{
		name: "all nodes together fail a download a minute", minutes: 15, fired: "critical:ServerErrors",
		all: series{downloads: stalls, failures: "0+0x32 1 1 1 2 2 2 3 3 3 4 4 4 5 5 5"},
	},
	{
		name: "a download every ten minutes fails", minutes: 60, fired: "critical:ServerErrors",
		first: series{downloads: stalls, failures: "0+0x30 1+0x9 2+0x9 3+0x9 4+0x9 5+0x9 6+0x9"},
	},
	{name: "a single download fails", first: series{downloads: stalls, failures: rises}, minutes: 60},
	{name: "one client retries ten times", first: series{failures: "0+0x30 5 10+0x60"}, minutes: 60},
	{name: "a balancer probes a drained node", first: series{notReady: "0+0x30 12+12x60"}, minutes: 60},
	{name: "an origin is down", all: series{critical: rises}, minutes: 15, fired: "warning:CriticalProblem"},
	{name: "the archive fails", all: series{warnings: rises}, minutes: 60, fired: "warning:Problem"},
	{name: "a restart doesn't end a problem", all: series{warnings: "0+0x30 1+0x19 stale 1+0x19"}, minutes: 40, fired: "warning:Problem"},
	{name: "the disk is full", first: series{dropped: grows}, minutes: 15, fired: "critical:EventsLost"},
	{name: "an event can't be recorded", first: series{lost: rises}, minutes: 15, fired: "critical:EventsLost"},
	{name: "no analytics node reads", first: series{waiting: "0+0x30 60+60x90"}, minutes: 75, fired: "warning:EventsWait"},
	{name: "a node gets no changes", first: series{behind: rises}, minutes: 15, fired: "warning:CatalogBehind"},
	{name: "a catalog has diverged", first: series{diverged: rises}, minutes: 15, fired: "critical:Diverged"},
	{name: "a duty hangs", first: series{stuck: rises}, minutes: 15, fired: "warning:DutyHangs"},
	{name: "a duty keeps failing", first: series{restarts: grows}, minutes: 15, fired: "warning:DutyFails"},
	{name: "the issuer refuses", all: series{unissued: rises}, minutes: 375, fired: "warning:CertificateFails"},
	{name: "a certificate's last day begins", all: series{expiry: "88200+0x60"}, minutes: 15, fired: "critical:CertificateExpires"},
	{name: "too many clients connect", first: series{refused: grows}, minutes: 15, fired: "warning:ConnectionsRefused"},
	{name: "exports fail", first: series{exports: grows}, minutes: 75, fired: "warning:ExportFails"},
	{
		name: "a healthy week, with a restart and a few hiccups each day", minutes: 7*24*60 - calmMinutes,
		all: series{warnings: daily("0+0x699 1+0x4 0+0x734"), expiry: daily("5000000+0x1439")},
		first: series{
			up:        daily("1+0x699 0 1+0x738"),
			leader:    daily("1+0x699 0 1+0x738"),
			behind:    daily("0+0x700 2 0+0x737"),
			downloads: daily("740+1x699 0+1x739"),
			failures:  daily("2+0x699 0+0x99 1+0x299 2+0x339"),
			unissued:  daily("0+0x99 1+0x59 0+0x1279"),
		},
	},
}

func daily(values string) string { return strings.TrimSpace(strings.Repeat(values+" ", 7)) }

// node returns the series of a node in a scenario.
func (s scenario) node(isFirst bool) series {
	throughout := fmt.Sprintf("x%d", calmMinutes+s.minutes)
	node := series{up: "1+0" + throughout, probes: "0+180" + throughout, downloads: "0+1" + throughout}
	for _, name := range []string{leader, failures, warnings, critical, dropped, lost, waiting, behind, diverged, stuck, unissued, expiry, refused, restarts, exports} {
		node[name] = "0+0" + throughout
	}

	maps.Copy(node, s.all)
	if isFirst {
		node[leader] = "1+0" + throughout
		maps.Copy(node, s.first)
	}
	return node
}

// promtoolTest returns the scenario as a file for `promtool test rules`.
func (s scenario) promtoolTest(rules string) string {
	var file strings.Builder
	fmt.Fprintf(&file, "rule_files: [%q]\ntests:\n- interval: 1m\n  input_series:\n", rules)
	for i, instance := range []string{"eu1", "us1", "ap1"} {
		for name, values := range s.node(i == 0) {
			name = strings.Replace(name, "{", `{job="tallygate",instance="`+instance+`",`, 1)
			fmt.Fprintf(&file, "  - {series: %q, values: %q}\n", name, values)
		}
	}

	const everFired = `max by (alertname, severity) (max_over_time(ALERTS{alertstate="firing"}[8d]))`
	fmt.Fprintf(&file, "  promql_expr_test:\n  - expr: %q\n    eval_time: %dm\n    exp_samples:\n", everFired, calmMinutes+s.minutes)
	for alert := range strings.FieldsSeq(s.fired) {
		severity, name, _ := strings.Cut(alert, ":")
		fmt.Fprintf(&file, "    - {labels: '{alertname=%q,severity=%q}', value: 1}\n", "Tallygate"+name, severity)
	}
	return file.String()
}

func TestOutagesFireTheirAlerts(t *testing.T) {
	harness.Long(t, "needs promtool")
	harness.Needs(t, "promtool")
	rules := filepath.Join(harness.Root(), "scripts", "monitoring", "alerts.yaml")

	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "test.yaml")
			require.NoError(t, os.WriteFile(file, []byte(s.promtoolTest(rules)), 0o600))
			harness.Command(t, "promtool", "test", "rules", file)
		})
	}
}

func TestEachAlertHasAScenario(t *testing.T) {
	for _, r := range readRules(t) {
		name := ":" + strings.TrimPrefix(r.Alert, "Tallygate") + " "
		if !slices.ContainsFunc(scenarios, func(s scenario) bool { return strings.Contains(s.fired+" ", name) }) {
			t.Errorf("no scenario fires %s", r.Alert)
		}
	}
}
