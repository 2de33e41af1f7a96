package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// Downloads, writes, sign-ins and events keep working on all nodes while the wall clock of one is
// an hour ahead or behind, also over new connections. Once the clock is corrected, no effect
// remains.
func TestClusterWorksWhileOneClockIsWrong(t *testing.T) {
	harness.Long(t, "starts many nodes")
	c := startCluster(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}})
	c.awaitMembers(3, 3)
	ctx := context.Background()
	c.nodes[0].createOrganization(t)
	c.nodes[0].createEventPackage(t)
	c.awaitEqualCatalogs()
	acknowledged := map[string]bool{}
	client := &http.Client{Timeout: harness.Patience}
	step := 0
	checkCluster := func(when string) {
		t.Helper()
		step++
		for i, m := range c.nodes {
			value := fmt.Sprintf("%d-%d", step, i)
			if _, err := m.write(ctx, "steady", value); err != nil {
				t.Errorf("%s: %v", when, err)
				continue
			}
			for _, other := range c.nodes {
				if err := other.awaitRedirect(ctx, "steady", value); err != nil {
					t.Errorf("%s: %v", when, err)
				}
			}
			id, err := m.sendEvent(client, `{"v":1}`)
			if err != nil {
				t.Errorf("%s: event sent to %s: %v", when, m.name, err)
			}
			acknowledged[id] = true
		}
		for _, m := range c.nodes {
			session := m.signIn(t)
			for _, other := range c.nodes {
				harness.WaitFor(t, fmt.Sprintf("%s: %s to accept a session of %s", when, other.name, m.name), func() error { return other.checkSession(session) })
			}
		}
	}
	checkCluster("before")
	firstSession := c.nodes[1].signIn(t)
	leader := c.leader()
	others := make([]*member, 0, 2)
	for _, m := range c.nodes {
		if m != leader {
			others = append(others, m)
		}
	}
	for _, skewed := range []*member{leader, others[0]}[:shortOrLong(1, 2)] {
		for _, by := range []time.Duration{time.Hour, -time.Hour, 0} {
			when := fmt.Sprintf("clock of %s off by %v", skewed.name, by)
			skewed.StepClock(t, by)
			checkCluster(when)
			others[1].Kill() // forces new connections
			others[1].Start()
			c.awaitMembers(3, 3)
			checkCluster(when + ", after a restart of " + others[1].name)
			for _, m := range c.nodes {
				harness.WaitFor(t, when+": "+m.name+" to accept the first session", func() error { return m.checkSession(firstSession) })
			}
		}
	}
	c.awaitEqualCatalogs()
	c.awaitStored(acknowledged)
}

// signIn signs in as a browser does, and returns the session cookies.
func (m *member) signIn(t *testing.T) []*http.Cookie {
	t.Helper()
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	site := &url.URL{Scheme: "http", Host: m.host.Address + ":8090", Path: "/sign-in"}
	browser := &http.Client{Jar: jar, Timeout: harness.Patience, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := browser.PostForm(site.String(), url.Values{"token": {adminToken}})
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusSeeOther, resp.StatusCode, "sign-in on %s: status", m.name)
	require.NotEmpty(t, resp.Cookies(), "sign-in on %s: Cookies", m.name)

	return resp.Cookies()
}

// checkSession requests a page that requires signing in. Like a browser, it keeps new cookies: the
// secret of a session changes from time to time.
func (m *member) checkSession(session []*http.Cookie) error {
	req, err := http.NewRequest(http.MethodGet, "http://"+m.host.Address+":8090/account", nil)
	if err != nil {
		return err
	}
	for _, c := range session {
		req.AddCookie(c)
	}
	resp, err := m.http.Do(req)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(m.name + ": " + resp.Status)
	}
	for _, c := range session {
		for _, next := range resp.Cookies() {
			if next.Name == c.Name {
				c.Value = next.Value
			}
		}
	}
	return nil
}
