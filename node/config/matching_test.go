package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestEffectiveValuesDifferOnlyInEffect(t *testing.T) {
	validate := newValidate(t)
	gateway := &catalog.Address{Name: "get.example.org", LetsEncrypt: true}
	const dns, export = "--dns-listen=:53 ", "--export-to=/srv/out "

	for name, c := range map[string]struct{ one, other, want string }{
		"defaults written out": {"", "--domain-grace=4320m --check-files --organizations-per-user=50", ""},
		"defaults from the address": {
			"", "--base-domain=GET.example.org --admin-url=https://get.example.org:443/admin/ --acme-directory=letsencrypt", "",
		},
		"accepted terms and no issuer": {"", "--acme-directory=off", "acme-directory"},
		"order of issuers":             {"$acme,letsencrypt", "--acme-directory=letsencrypt $acme", "acme-directory"},
		"order of former domains":      {"--base-domain=a.org,b.org,c.org", "--base-domain=a.org, c.org,b.org", ""},
		"another base domain":          {"--base-domain=a.org,b.org", "--base-domain=b.org,a.org", "base-domain"},
		"order of DNS settings": {
			dns + "--dns-regions=eu=DE,us=US --dns-countries=tr=eu,MX=us --dns-caa=a.org,b.org",
			dns + "--dns-regions=us=US,eu=DE --dns-countries=MX=us,TR=eu --dns-caa=B.org,a.org", "",
		},
		"two name servers":        {dns + "--dns-regions=eu=DE", dns + "--dns-regions=eu=FR --dns-ttl=1m", "dns-ttl dns-regions"},
		"one name server":         {dns + "--dns-regions=eu=DE", "", ""},
		"TTL on a mere gateway":   {dns + "--dns-ttl=1m", "", "dns-ttl"},
		"port of a resolver":      {"--dns-resolver=192.0.2.1", "--dns-resolver=192.0.2.1:53", ""},
		"spellings of mail":       {"$smtp", "--smtp-url=smtp://MAIL.example.org:25/ --smtp-from=<a@example.org>", ""},
		"mail on one":             {"$smtp", "", "smtp-url smtp-from"},
		"another mail server":     {"$smtp", "$smtp --smtp-url=smtp://mail.example.org:26", "smtp-url"},
		"a node that never leads": {export + "$smtp $acme --no-check-files --allow-private-origins", "--voter=never", "allow-private-origins"},
		"other files":             {"--github-token-file=$secret", "--github-token-file=$other", ""},
		"a file on one":           {"--github-token-file=$secret", "", "github-token-file"},
		"path of a helper":        {"--credential-helper=R.org=ecr-login", "--credential-helper=r.org=$helper", ""},
		"spellings of exports":    {export + "--export-delay=120m", "--export-to=/srv//out/", ""},
		"spellings of a bucket":   {"--export-to=s3://b/p/?region=r&lookup=host", "--export-to=s3://b/p?lookup=host&region=r", ""},
		"exports on one":          {export + "--export-format=csv", "", "export-to export-format"},
		"exports on none":         {"--export-format=csv", "", ""},
		"discovery document":      {"$oidc", "$oidc --oidc-issuer=https://id.example.org/.well-known/openid-configuration", ""},
		"nearer JetStream":        {"$nats", "--nats-url=tls://us.example.org", ""},
		"JetStream on one":        {"$nats", "", "nats-url"},
		"HTTPS on both":           {"--https-redirect --hsts=1h", "$https", "https-redirect hsts"},
		"HTTPS at a proxy":        {"--https-redirect --hsts=1h", "--trusted-proxies=10.0.0.1", ""},
		"settings of one node":    {"--retention=30d --archive-url=/mnt/a --gateway-listen=:81 --region=eu", "--no-analytics", ""},
	} {
		effective := func(flags string) []Effective {
			s, errs, _ := validate(flags)
			require.Empty(t, errs, "%s: errors for %s", name, flags)
			return s.Effective(gateway)
		}

		var differing []string
		others := effective(c.other)
		for _, e := range effective(c.one) {
			differs := func(o Effective) bool { return o.Name == e.Name && o.Value != e.Value && (!o.Idle || !e.Idle) }
			if slices.ContainsFunc(others, differs) {
				differing = append(differing, e.Name)
			}
		}
		if got := strings.Join(differing, " "); got != c.want {
			t.Errorf("%s: %q differ, want %q", name, got, c.want)
		}
	}
}

func TestEffectiveValuesHaveNoSecrets(t *testing.T) {
	s, errs, _ := newValidate(t)("$oauth $oidc --github-token-file=$secret --nats-url=nats://kim:s3cret@nats.example.org")
	require.Empty(t, errs, "errors")
	assert.NotContains(t, fmt.Sprint(s.Effective(nil)), "s3cret", "effective values")
}

func TestMarksAreKnownAndDefaultsAreNotSet(t *testing.T) {
	s, _, _ := newValidate(t)("--domain-grace=4320m")
	for _, m := range s.Matching {
		assert.NotEmpty(t, m.Scope.Help(), "help for the scope of %+v", m)
		assert.False(t, m.Set, "%+v has its default, but counts as set", m)
	}
}

func TestMatchingValuesAreReadBackFromAFile(t *testing.T) {
	s, _, _ := newValidate(t)("$oauth $oidc --no-check-files --hsts=90m --organizations-per-user=0 --dns-regions=eu=50.1:8.7,us=US")
	values := map[string]any{}
	for _, m := range s.Matching {
		if m.Set {
			values[m.Name] = m.Value
		}
	}
	data, err := yaml.Marshal(values)
	require.NoError(t, err)

	var c Config
	_, err = kong.Must(&c, kong.Configuration(new(File).Load, file(t, "config.yaml", string(data)))).Parse(nil)
	require.NoError(t, err)
	if got := c.Matching(); !reflect.DeepEqual(got, s.Matching) {
		t.Errorf("got  %v\nwant %v", got, s.Matching)
	}
}
