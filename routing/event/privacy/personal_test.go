package privacy

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

func TestMailAddressesAreKnownByTheirForm(t *testing.T) {
	for text, want := range map[string]string{
		"/for/ana@wind.org/kite.tgz":           "/for/{email}/kite.tgz",
		"/for/Ana.O'Hara+news%40Wind.CO.UK":    "/for/{email}",
		"next=%2Fu%2Fana%2540wind.test%2Fhome": "next=%2Fu%2F{email}%2Fhome",
		"/keys/ana@163.com.pdf":                "/keys/{email}.pdf",
		"Ana <ana@wind.pl>, bo@pc7.corp.":      "Ana <{email}>, {email}.",
		"jörg@bücher.de и иван@почта.рф":       "{email} и {email}",
	} {
		assert.Equal(t, want, withoutMailAddresses(text))
	}

	for _, text := range []string{
		"kite@1.2.3", "kite@v1.2.3.zip", "kite@1.0.0.dev", "kite@latest.tar.gz", "kite@main.zip", "/@wind/kite.sh", "/%40wind%2Fkite.io",
		"install@stable.sh", "icon@2x.ai", "kite@nightly.app.tar.gz", "kite@latest-linux.run",
		"logo@2x.png", "python@3.12.rb", "kite@sha256:00ff", "/wind.org/kite/@v/v1.2.3.info", "git@github.com:wind/kite", "getty@tty1.service", "@", "a@.",
	} {
		assert.Equal(t, text, withoutMailAddresses(text))
	}
	assert.Zero(t, testing.AllocsPerRun(1, func() { hasMailAddress("/%40wind/kite@1.2.3.tgz") }), "allocations")
}

func TestOnlyVariablesThatTheOwnerAsksForKeepSecrets(t *testing.T) {
	p := &catalog.Package{
		Telemetry: &catalog.Telemetry{Variables: []string{"license_key"}},
		Routes:    []catalog.Route{{IncomingPath: "/api_key/{+npm_token}"}, {IncomingPath: `^/(?P<jwt>.+)`}},
	}
	var e event.Event
	for _, name := range []string{"api_key", "jwt", "license_key", "npm_token", "token", "tokenizer"} {
		e.Variables = append(e.Variables, event.Variable{Name: name, Value: "Hq7vLm2X"})
	}

	Apply(&e, nil, Client{Package: p})

	assert.Equal(t, "jwt license_key npm_token tokenizer", slicesx.Join(e.Variables, " ", func(v event.Variable) string { return v.Name }))
}

func TestOnlyDeclaredVariablesKeepAddressesAndPasswords(t *testing.T) {
	p := &catalog.Package{
		Telemetry: &catalog.Telemetry{Variables: []string{"contact"}},
		Routes:    []catalog.Route{{IncomingPath: "/dl/{file}?email={email}"}},
	}
	sent := event.Event{
		Path: "/dl/ana@wind.org", Referer: "https://news.test/ana@wind.org/4", UserAgent: "kite/1.2 (ana@wind.org)", UniqueID: "ana@wind.org-1",
		Variables: []event.Variable{
			{Name: "contact", Value: "bo@wind.org"},
			{Name: "email", Value: "cy@wind.org"},
			{Name: "file", Value: "ana@wind.org"},
			{Name: "plugin", Value: "fins@1.2.0"},
			{Name: "pwd", Value: "s3cret"},
			{Name: "url", Value: "https://wind.org/?a=1&pwd=s3cret&to=ana%40wind.org"},
		},
	}

	e := sent
	Apply(&e, nil, Client{Package: p})
	assert.Equal(t, event.Event{
		Path: "/dl/{email}", Referer: "https://news.test/{email}/4", UserAgent: "kite/1.2 ({email})", UniqueID: event.HashedID(sent.UniqueID),
		Variables: []event.Variable{
			{Name: "contact", Value: "bo@wind.org"},
			{Name: "email", Value: "cy@wind.org"},
			{Name: "file", Value: "{email}"},
			{Name: "plugin", Value: "fins@1.2.0"},
			{Name: "url", Value: "https://wind.org/?a=1"},
		},
	}, e)
	assert.Equal(t, Comparable(&e, &e), Comparable(&sent, &e), "a line and the row that 0.9.0 stored for it")
}

func TestAPathLosesItsPassword(t *testing.T) {
	e := event.Event{Path: "/dl/kite.tgz;user=ana;pwd=s3cret"}
	Apply(&e, nil, Client{})
	assert.Equal(t, "/dl/kite.tgz;user=ana", e.Path)
}
