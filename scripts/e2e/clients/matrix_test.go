package clients

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// All images have both tags. No client asks for the release, so the gateway has to look it up.
const (
	tag     = "1.2"
	release = "1.2.3"
)

// pullCase is a test case with one or more images.
type pullCase struct {
	name   string
	quick  bool // part of `make test-integration`
	images []*image
}

// image is an image in a registry with its name at the gateway.
type image struct {
	registry   string
	domain     string
	repository string // at the registry
	publicName string // at the gateway; empty: the same
	byDigest   bool
	multiArch  bool
	private    bool
	stored     bool // private, and served with stored credentials

	digest string // of the pushed image

	resolvable int // the counted pulls whose release must become known
}

func (i *image) public() string {
	if i.publicName != "" {
		return i.publicName
	}
	return i.repository
}

func (i *image) reference() string {
	if i.byDigest {
		return i.domain + "/" + i.public() + "@" + i.digest
	}
	return i.domain + "/" + i.public() + ":" + tag
}

// packageName returns the name of the image's package.
func (i *image) packageName() string {
	return strings.NewReplacer(".", "-", "/", "-").Replace(i.domain + "-" + i.repository)
}

func newCases() []*pullCase {
	var cases []*pullCase
	for _, r := range []struct{ name, registry, domain string }{
		{"tokens", tokenRegistry, tokenDomain},
		{"no authentication", openRegistry, openDomain},
	} {
		cases = append(cases,
			&pullCase{r.name + ": by tag", true, []*image{{registry: r.registry, domain: r.domain, repository: "acme/tagged"}}},
			&pullCase{r.name + ": by digest", true, []*image{{registry: r.registry, domain: r.domain, repository: "acme/pinned", byDigest: true}}},
			&pullCase{r.name + ": several platforms", true, []*image{{registry: r.registry, domain: r.domain, repository: "acme/many", multiArch: true}}},
			&pullCase{r.name + ": renamed", false, []*image{{registry: r.registry, domain: r.domain, repository: "acme/rocket-skates", publicName: "rocket", multiArch: true}}},
		)
	}
	return append(cases,
		&pullCase{"tokens: private", false, []*image{{registry: tokenRegistry, domain: tokenDomain, repository: "acme/private", multiArch: true, private: true}}},
		&pullCase{"tokens: private and renamed", false, []*image{{registry: tokenRegistry, domain: tokenDomain, repository: "acme/private-skates", publicName: "skates", private: true}}},
		&pullCase{"tokens: private, with a gateway token", false, []*image{{registry: tokenRegistry, domain: storedDomain, repository: "acme/private-stored", publicName: "stored", multiArch: true, private: true, stored: true}}},
		&pullCase{"two registries on one domain", false, []*image{
			{registry: tokenRegistry, domain: bothDomain, repository: "acme/from-tokens", multiArch: true},
			{registry: openRegistry, domain: bothDomain, repository: "acme/from-open", multiArch: true},
		}},
	)
}

func TestEveryClientPullCountsOnce(t *testing.T) {
	harness.NeedsSandbox(t)
	var selected []client
	for _, c := range clients {
		if *full || c.quick {
			harness.Needs(t, c.programs...)
			selected = append(selected, c)
		}
	}
	cases := slices.DeleteFunc(newCases(), func(c *pullCase) bool { return !*full && !c.quick })
	e := newTestEnv(t)
	e.pushImages(t, cases)
	withdrawn := e.withdrawImages(t)

	report := &report{}
	for _, c := range selected {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t, e, c.name)
			row := report.row(t, m, c)
			pull := c.open(m)
			for _, pc := range cases {
				t.Run(pc.name, func(t *testing.T) {
					for _, i := range pc.images {
						e.pull(t, m, pull, i)
						e.checkPlatform(t, c, i)
						if c.revealsDigest(i) {
							i.resolvable++
						}
					}
				})
			}
			e.recordClientName(row, m)
			t.Run("withdrawn", func(t *testing.T) { checkWithdrawn(t, c, pull, withdrawn) })
		})
	}
	t.Run("releases", func(t *testing.T) { e.checkReleases(t, cases) })
	if *full {
		t.Run("helm", func(t *testing.T) { e.testHelm(t, report) })
	}
	t.Run("repeated pulls", e.checkRepeatedPulls(cases[0].images[0]))
	e.check(t)
	report.write(t)
}

// pull pulls an image and checks its digest and that the pull is counted once.
func (e *testEnv) pull(t *testing.T, m *machine, pull puller, i *image) {
	t.Helper()
	before := e.countedPulls(i)
	login := ""
	if i.private {
		// Pulls without valid credentials must fail, also after a successful pull by another user.
		e.checkRefused(t, m, pull, i, "")
		e.checkRefused(t, m, pull, i, harness.Puller+":guessed")
		defer e.checkRefused(t, m, pull, i, "")
		login = harness.Puller + ":" + harness.PullerPassword
		if i.stored {
			// The registry's own credentials aren't valid at the gateway.
			e.checkRefused(t, m, pull, i, login)
			login = "anyone:" + e.token
		}
		m.login(i.domain, login)
	}
	digests, err := pull(t, i.reference(), login)
	require.NoError(t, err)
	if !slices.Contains(digests, i.digest) {
		t.Errorf("the client got %v, want %s", digests, i.digest)
	}
	e.awaitCounted(t, i, before+1)
}

// checkRefused checks that an image can't be pulled with these credentials, or without if login is
// empty.
func (e *testEnv) checkRefused(t *testing.T, m *machine, pull puller, i *image, login string) {
	t.Helper()
	if login == "" {
		m.login("", "")
	} else {
		m.login(i.domain, login)
	}
	before := e.countedPulls(i)
	if _, err := pull(t, i.reference(), login); err == nil {
		t.Errorf("pull of %s with credentials %q succeeded", i.reference(), login)
	}
	if after := e.countedPulls(i); after != before {
		t.Errorf("%d refused pulls were counted", after-before)
	}
}

func (e *testEnv) countedPulls(i *image) int {
	e.gateway.AwaitEvents()
	return e.gateway.Count(`select count(*) from events where counted and package = '%s'`, i.packageName())
}

// awaitCounted checks the number of counted pulls of an image, and the last event.
func (e *testEnv) awaitCounted(t *testing.T, i *image, want int) {
	t.Helper()
	var rows []map[string]any
	harness.WaitFor(t, "the pull to be counted", func() error {
		e.gateway.AwaitEvents()
		rows = e.gateway.SQL(`select reference, version, digest, domain, status from events
			where counted and package = '%s' order by time`, i.packageName())
		if len(rows) < want {
			return fmt.Errorf("%d pulls counted, want %d", len(rows), want)
		}
		return nil
	})
	if len(rows) != want {
		all, _ := json.MarshalIndent(e.gateway.SQL(`select time, type, path, status, counted, client, digest, origin_id
			from events where package = '%s' order by time`, i.packageName()), "", " ")
		t.Errorf("%d pulls counted, want %d; all rows: %s", len(rows), want, all)
		return
	}
	last := rows[len(rows)-1]
	if last["domain"] != i.domain {
		t.Errorf("domain is %v, want %s", last["domain"], i.domain)
	}
	// The gateway doesn't know the digest when it redirects a tag.
	if last["digest"] != i.digest && last["digest"] != nil {
		t.Errorf("digest is %v, want %s", last["digest"], i.digest)
	}
	if i.byDigest {
		return // no tag
	}
	// docker and containerd request the tag with HEAD, and then the manifest by its digest.
	assert.Equal(t, tag, last["version"], "version of the last pull")
	assert.Contains(t, []any{tag, i.digest}, last["reference"], "reference of the last pull")
}

// recordClientName stores the client's name in the events for the report.
func (e *testEnv) recordClientName(row *reportRow, m *machine) {
	rows := e.gateway.SQL(`select client, count(distinct client) as clients from events
		where counted group by client, time order by time desc limit 1`)
	if len(rows) == 1 {
		row.clientName = fmt.Sprint(rows[0]["client"])
	}
}

// checkRepeatedPulls checks that several pulls from one address within a minute count once, and
// that a pull from another address counts separately.
func (e *testEnv) checkRepeatedPulls(i *image) func(*testing.T) {
	return func(t *testing.T) {
		first, second := newMachine(t, e, "first"), newMachine(t, e, "second")
		before := e.countedPulls(i)
		for n, m := range []*machine{first, first, second} {
			_, err := openSkopeo(m)(t, i.reference(), "")
			require.NoError(t, err)
			e.awaitCounted(t, i, before+[]int{1, 1, 2}[n])
		}
	}
}

// check checks conditions on all pulls together.
func (e *testEnv) check(t *testing.T) {
	t.Helper()
	e.blobs.check(t)
	if n := e.gateway.Count(`select count(*) from events where type = 'blob-fetch' and status = 200`); n != 0 {
		t.Errorf("%d blobs were proxied, want redirects", n)
	}
	if n := e.gateway.Count(`select count(*) from events where counted and status >= 400`); n != 0 {
		t.Errorf("%d failed requests were counted", n)
	}
	for _, secret := range []string{"10.77.2.", harness.PullerPassword, "Bearer ", e.token} {
		assert.False(t, strings.Contains(e.gateway.Log(), secret), "the gateway's log contains %q", secret)
	}
	t.Logf("%d token requests", e.tokens.Requests())
}
