package join

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/member"
)

func testNode() *Node {
	return &Node{
		Self: member.Member{Name: "oslo", Region: "eu", Version: "v1.2.0", Self: true, Gossip: "192.0.2.1:7946", Report: &member.Report{}},
		Others: []member.Member{
			{Name: "lima", Gossip: "[2001:db8::2]:8946", Report: &member.Report{}},
			{Name: "lost", Gossip: "192.0.2.3:7946", State: member.StateDead},
		},
		Settings: []Setting{
			{Name: "smtp-from", Value: "\"It's #1: $(false) `false` \\\"\nEND_OF_PLAN\n}"},
			{Name: "oidc-client-id", Value: "null"},
			{Name: "origin-ca", Value: "/etc/ca.pem", File: true},
			{Name: "hsts"},
		},
	}
}

func testPlan(t testing.TB) (*Plan, string) {
	t.Helper()
	p, err := NewPlan(testNode(), Server{Name: "007", Region: "no", Address: netip.MustParseAddr("2001:db8::")}, "# the key\nsecret\n")
	require.NoError(t, err)

	var text strings.Builder
	require.NoError(t, p.WriteScript(&text))
	return p, text.String()
}

// runScript runs the script text with a fake tallygate that runs the shell commands in program. If program is empty,
// tallygate isn't installed.
func runScript(t *testing.T, text, program string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	if program != "" {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "tallygate"), []byte("#!/bin/sh\n"+program), 0o700))
	}

	cmd := exec.CommandContext(t.Context(), "sh")
	cmd.Stdin, cmd.Env = strings.NewReader(text), []string{"PATH=" + dir}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestScriptPassesValuesUnchanged(t *testing.T) {
	want, text := testPlan(t)
	out, err := runScript(t, text, `[ "$2" = --help ] || /bin/cat`)
	require.NoError(t, err)

	got, err := ReadPlan(strings.NewReader(out))
	require.NoError(t, err)
	assert.Equal(t, want, got, "plan that the script passes on")
}

func TestScriptThatWasCutOffFailsAndRunsNothing(t *testing.T) {
	_, text := testPlan(t)
	lines := slices.Collect(strings.Lines(text))
	for n := 2; n < len(lines); n++ {
		out, err := runScript(t, strings.Join(lines[:n], ""), "echo started")
		assert.Error(t, err, "script cut off after %d lines; output: %q", n, out)
		assert.NotContains(t, out, "started", "script cut off after %d lines", n)
	}
}

func TestScriptNamesTheVersionToInstall(t *testing.T) {
	_, text := testPlan(t)
	for program, want := range map[string]string{"": "not installed", `[ $1 = version ] && echo v0.6.0`: "v0.6.0 is too old"} {
		out, err := runScript(t, text, program)
		assert.Error(t, err, "the script must fail with %q; output: %q", want, out)
		assert.Contains(t, out, want+". Install the package of v1.2.0", "output of the script")
	}
}

func TestOnlyALostMemberCanBeReplaced(t *testing.T) {
	for _, c := range []struct{ name, address, want string }{
		{"oslo", "192.0.2.1", "choose another name"},
		{"lima", "192.0.2.9", "choose another name"},
		{"new", "192.0.2.1", "address of the node oslo"},
		{"new", "127.0.1.1", "can't reach 127.0.1.1"},
		{"lost", "192.0.2.9", "[192.0.2.1:7946 [2001:db8::2]:8946]"},
		{"lima", "2001:db8::2", "[192.0.2.1:7946 192.0.2.3:7946]"},
	} {
		p, err := NewPlan(testNode(), Server{Name: c.name, Region: "eu", Address: netip.MustParseAddr(c.address)}, "")
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(p.Seeds)
		}
		assert.Contains(t, got, c.want, "seeds or error for the server %s at %s", c.name, c.address)
	}
}

func TestAdviceAsksForAdvertiseBehindNAT(t *testing.T) {
	for _, c := range []struct {
		own, server              string
		hasAdvertise, wantAdvice bool
	}{
		{own: "192.0.2.1", server: "198.51.100.1", wantAdvice: false},
		{own: "10.0.0.5", server: "198.51.100.1", wantAdvice: true},
		{own: "10.0.0.5", server: "198.51.100.1", hasAdvertise: true, wantAdvice: true},
		{own: "100.64.0.5", server: "198.51.100.1", wantAdvice: true},
		{own: "10.0.0.5", server: "10.0.0.6", wantAdvice: false},
		{own: "10.0.0.5", server: "10.9.0.6", wantAdvice: true},
		{own: "10.0.0.5", server: "10.9.0.6", hasAdvertise: true, wantAdvice: false},
		{own: "127.0.0.1", server: "10.0.0.6", hasAdvertise: true, wantAdvice: true},
		{own: "[fd00::1]", server: "2001:db8::9", wantAdvice: true},
	} {
		n := testNode()
		n.Self.Gossip, n.HasAdvertise = c.own+":7946", c.hasAdvertise
		p, err := NewPlan(n, Server{Name: "new", Region: "us", Address: netip.MustParseAddr(c.server)}, "")
		require.NoError(t, err)

		advice := p.Advice(n, []netip.Prefix{netip.MustParsePrefix("10.0.0.5/24")})
		assert.Equal(t, c.wantAdvice, strings.Contains(advice, "advertise:"), "%+v: whether the setting advertise is in the advice %q", c, advice)
	}
}

func TestNodeWithoutItsPeersListenerIsNotSentIntoDNS(t *testing.T) {
	first := testNode()
	first.Own = []string{"gateway-tls-listen", "retention"}
	p, err := NewPlan(first, Server{Name: "new", Region: "us", Address: netip.MustParseAddr("192.0.2.9")}, "")
	require.NoError(t, err)

	if got := p.nextSteps(&Node{Own: []string{"retention"}}); !strings.Contains(got, "script: gateway-tls-listen.") {
		t.Errorf("got %q, want a warning about gateway-tls-listen alone", got)
	}
	if got := p.nextSteps(first); strings.Contains(got, "Warning") {
		t.Errorf("got %q, want no warning", got)
	}
}

func TestConfigKeepsWhatMayDiffer(t *testing.T) {
	p, _ := testPlan(t)
	for before, kept := range map[string]string{
		"":      "",
		"---\n": "",
		"# ours\nretention: 30d\njoin:\n- a\n- b\nhsts: 1h": "# ours\nretention: 30d\n",
		"\"region\": x\r\norigin-ca: /srv/own.pem\r\n":      "origin-ca: /srv/own.pem",
		`{"name": "x", "voter": "never"}`:                   `"voter": "never"`,
	} {
		f, err := parseConfig([]byte(before))
		require.NoError(t, err)
		f.apply(p)
		after, err := f.encode()
		require.NoError(t, err)

		f, err = parseConfig(after)
		require.NoError(t, err)
		f.apply(p)
		assert.False(t, f.changed, "%q became %q, and changes again", before, after)
		assert.Empty(t, f.get("hsts"), "hsts after changing %q", before)
		assert.Contains(t, string(after), kept, "file after changing %q", before)
	}
}

func TestANodeCanJoinWithoutAnalytics(t *testing.T) {
	n := testNode()
	n.Self.Analytics, n.Own = true, []string{"retention", "trusted-proxies"}
	planned, err := NewPlan(n, Server{Name: "edge", Region: "us", Address: netip.MustParseAddr("192.0.2.9"), NoAnalytics: true}, "")
	require.NoError(t, err)

	var script strings.Builder
	require.NoError(t, planned.WriteScript(&script))
	out, err := runScript(t, script.String(), `[ "$2" = --help ] || /bin/cat`)
	require.NoError(t, err)
	p, err := ReadPlan(strings.NewReader(out))
	require.NoError(t, err)

	f, err := parseConfig([]byte("analytics: true\n"))
	require.NoError(t, err)
	f.apply(p)
	assert.Equal(t, "false", f.get("analytics"), "the setting analytics")
	assert.Contains(t, p.differences(n), "analytics", "differences of a node that runs with analytics")
	assert.Equal(t, []string{"trusted-proxies"}, p.Own, "settings that the node may need")
}

func TestTheOnlyAnalyticsNodeIsNotReplacedWithoutAnalytics(t *testing.T) {
	n := testNode()
	n.Others[1].Analytics = true
	_, err := NewPlan(n, Server{Name: "lost", Region: "eu", Address: netip.MustParseAddr("192.0.2.9"), NoAnalytics: true}, "")
	assert.ErrorContains(t, err, "no node would store events")
}
