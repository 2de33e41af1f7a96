package config

import (
	"fmt"
	"log/slog"
	"net/mail"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/memory"
	"github.com/tallygate/tallygate/node/certificates/certtest"
)

// file returns the path of a new file, which can be run.
func file(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o700))
	return path
}

// newValidate returns a function that checks flags as `tallygate run` does. It expands $NAME to the path of a file, or to
// the flags that others depend on. It returns the messages of errors and warnings in lines.
func newValidate(t *testing.T) func(flags string) (s *Settings, errs, warnings string) {
	names := map[string]string{
		"secret": file(t, "secret", "\uFEFFs3cret\r\n"), "other": file(t, "other", "r3fresh\n"), "quoted": file(t, "quoted", `"pa55word"`+"\r\n"),
		"helper":  file(t, "docker-credential-ecr-login", "#!/bin/sh\n"),
		"account": file(t, "account", "# from the issuer's page\n\nhttps://ca.example/dir pa55word c2VjcmV0LWtleQ==\n"),
		"partial": file(t, "partial", "https://ca.example/dir pa55word"), "garbled": file(t, "garbled", "\nhttps://ca.example/dir pa55word not/base64url"),
	}
	names["cert"], names["key"] = certtest.Files(t, time.Now().Add(time.Hour), "get.acme.org")
	names["expired"], names["expiredKey"] = certtest.Files(t, time.Now().Add(-time.Hour), "get.acme.org")
	names["oidc"] = "--oidc-issuer=https://id.example.org --oidc-client-id=tallygate --oidc-client-secret-file=" + names["secret"]
	names["smtp"] = "--smtp-url=smtp://mail.example.org --smtp-from=a@example.org"
	names["oauth"] = names["smtp"] + " --smtp-url=smtp://a%40b.org@mail.example.org --smtp-oauth-token-url=https://id.example.org/token --smtp-oauth-client-id=app --smtp-oauth-client-secret-file=" + names["secret"]
	names["https"], names["acme"], names["nats"] = "--gateway-tls-listen=:8443", "--acme-directory=https://ca.example/dir", "--nats-url=tls://nats.example.org"
	t.Setenv("PATH", filepath.Dir(names["helper"]))
	for _, name := range []string{"SSL_CERT_FILE", "HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "PORT", "TALLYGATE_ADMIN_TOKEN"} {
		t.Setenv(name, "")
	}
	var c Config
	parser := kong.Must(&c, kong.KindMapper(reflect.Slice, Lists()))
	return func(flags string) (s *Settings, errs, warnings string) {
		t.Helper()
		args := []string{"--name=n1"}
		for arg := range strings.SplitSeq(" "+os.Expand(flags, func(name string) string { return names[name] }), " --") {
			if name, value, _ := strings.Cut(strings.TrimLeft(arg, " "), "="); name != strings.ToLower(name) {
				t.Setenv(name, value)
				defer t.Setenv(name, "")
			} else if name != "" {
				args = append(args, "--"+arg)
			}
		}
		_, err := parser.Parse(args)
		require.NoError(t, err)
		if s, err = c.Validate(); err != nil {
			errs = err.Error()
		}
		for _, w := range s.Warnings {
			warnings += w.Error() + "\n"
		}
		if strings.Contains(errs+warnings, "pa55word") {
			t.Errorf("%s: a message contains the secret: %s%s", flags, errs, warnings)
		}
		return s, errs, warnings
	}
}

// That each flag has an effect is tested on running nodes, in package node.
func TestValidFlags(t *testing.T) {
	validate := newValidate(t)
	const day = 24 * time.Hour
	from := &mail.Address{Address: "a@example.org"}
	for _, tt := range []struct {
		flags, field string // of the settings
		want         any    // a string is compared with the field as text
	}{
		{"", "AnalyticsMemory", memory.OfMachine().Analytics},
		{"", "SpoolMaxBytes", spoolShare(diskSize("."))},
		{"", "Retention.Node", "<nil>"},
		{"", "Retention.Delay", 7 * day},
		{"--retention-delay=0", "Retention.Delay", "0s"},
		{"", "LogLevel", slog.LevelInfo},
		{"", "Cluster", Cluster{GossipListen: ":7946", Listen: ":7947", NATSListen: ":7948"}},
		{"", "Domains", Domains{Grace: 3 * day}},
		{"", "Geo.ASN.File", "data/geo/asn.mmdb"},
		{"", "Geo.Country.File", "data/geo/country.mmdb"},
		{"", "OriginCAs", "<nil>"},
		{"", "DNS.Listen", ""},
		{"--geo-asn=/nonexistent --geo-asn-url=https://example.org/asn", "Geo.ASN.File", "/nonexistent"},
		{"--organizations-per-user=7", "OrganizationsPerUser", 7},
		{"--credential-helper=ghcr.io=ecr-login,quay.io=ecr-login", "Helpers", "[{ ghcr.io HELPER} { quay.io HELPER}]"},
		{"--spool-max-bytes=2T", "SpoolMaxBytes", "2000000000000"},
		{"--retention=36500d", "Retention.Node", new(36500 * day)},
		{"--gateway-listen=[::]:80", "LaterPorts", "[443]"},
		{"$https --gateway-listen=:80", "LaterPorts", "[]"},
		{`--TALLYGATE_ADMIN_TOKEN="0123456789abcdef'`, "AdminToken", `"0123456789abcdef'`},
		{"--organizations-per-user=0 --events-per-source=0 --api-per-source=0 --max-connections=16", "MaxConnections", 16},
		{"--data-dir=/" + strings.Repeat("d", 95), "Name", "n1"},
		{"--TALLYGATE_ADMIN_TOKEN=0123456789abcdef\n", "AdminToken", "0123456789abcdef"},
		{"--base-domain=Müller.example, old.example,older.example", "BaseDomain", "xn--mller-kva.example"},
		{"--base-domain=new.example, old.example,older.example", "FormerBases", "[old.example older.example]"},
		{"--admin-listen=0.0.0.0:8090 --admin-insecure", "AdminListen", "0.0.0.0:8090"},
		{"--admin-listen=localhost:65535", "AdminListen", "localhost:65535"},
		{"--trusted-proxies=192.0.2.7, 2001:db8::1/32,", "Proxies", "[192.0.2.7/32 2001:db8::/32]"},
		{"--credential-helper=ghcr.io=ecr-login,acme@GHCR.io=ecr-login", "Helpers", "[{ ghcr.io HELPER} {acme ghcr.io HELPER}]"},
		{"--credential-helper=acme@registry.example:5000=$helper", "Helpers", "[{acme registry.example:5000 HELPER}]"},

		{"--analytics-memory=64Mi", "AnalyticsMemory", "67108864"},
		{"--analytics-memory=512MiB", "AnalyticsMemory", "536870912"},
		{"--analytics-memory=1Gi", "AnalyticsMemory", "1073741824"},
		{"--analytics-memory=512 MB", "AnalyticsMemory", "512000000"},
		{"--analytics-memory=1.5G", "AnalyticsMemory", "1500000000"},
		{"--analytics-memory=128e6", "AnalyticsMemory", "128000000"},
		{"--spool-max-bytes=16384Ki", "SpoolMaxBytes", "16777216"},
		{"--spool-sync=always", "SpoolSync", "always"},
		{"--spool-sync=1s", "SpoolSync", "1s"},
		{"--retention=", "Retention.Node", "<nil>"},
		{"--retention=30", "Retention.Node", new(30 * day)},
		{"--retention=0d", "Retention.Node", "0s"},
		{"--archive-url=/mnt/archive", "ArchiveURL", "/mnt/archive"},
		{"--archive-url=http://127.0.0.1:7070/b/p?region=x", "ArchiveURL", "http://127.0.0.1:7070/b/p?region=x"},
		{"--archive-url=s3://logs", "ArchiveURL", "s3://logs"},
		{"--export-to=s3://logs/p?region=x", "Export.To", "s3://logs/p?region=x"},
		{"--export-to=/srv/x", "Export", Export{To: "/srv/x", Format: "parquet", Days: 7, Delay: 2 * time.Hour}},
		{"--export-to=/srv/x --export-format= --export-days=0 --export-delay=", "Export", Export{To: "/srv/x", Format: "parquet", Days: 7, Delay: 2 * time.Hour}},
		{"--export-to=https://s3.test/b --export-format=csv --export-days=400 --export-delay=0s", "Export", Export{To: "https://s3.test/b", Format: "csv", Days: 400}},
		{"--export-to=/srv/x --export-days=1 --export-delay=168h", "Export.Delay", 7 * day},
		{"$nats --nats-cert=$cert --nats-key=$key --nats-replicas=5", "NATS.Replicas", 5},

		{"--join=a.example.org,192.0.2.7:7947,2001:db8::1,[2001:db8::1]:1 --cluster-key-file=$secret", "Cluster.Join", "[a.example.org:7946 192.0.2.7:7947 [2001:db8::1]:7946 [2001:db8::1]:1]"},
		{"--advertise=[2001:db8::1]", "Cluster.Advertise", "2001:db8::1"},
		{"--voter=never", "Cluster.NeverVote", true},
		{"--gossip-listen=127.0.0.1:7947 --cluster-listen=127.0.0.2:7947", "Cluster.Listen", "127.0.0.2:7947"},
		{"--dns-listen=:53 --dns-ttl=1h --dns-limit=0 --dns-regions=us=40:-100.5 --dns-countries=tr=us", "DNS.Regions", "{map[us:{40 -100.5}] map[TR:us]}"},
		{"--dns-listen=:53 --dns-ttl=1s --public-address=::ffff:192.0.2.7,[2001:db8::7]", "DNS.Public", "[192.0.2.7 2001:db8::7]"},
		{"--dns-resolver=192.0.2.53,[2001:db8::53]:5353 --domain-grace=0s", "Domains.Resolvers", "[192.0.2.53:53 [2001:db8::53]:5353]"},

		{"", "LaterPorts", "[80 443]"},
		{"$https", "LaterPorts", "[80]"},
		{"--gateway-listen=:80", "LaterPorts", "[443]"},
		{"--gateway-listen=:8081", "LaterPorts", "[]"},
		{"--gateway-tls-listen=off", "LaterPorts", "[]"},
		{"--trusted-proxies=10.0.0.1", "LaterPorts", "[]"},
		{"--proxy-protocol=10.0.0.1", "LaterPorts", "[]"},
		{"", "GatewayTLS", "<nil>"},
		{"--gateway-tls-listen=", "GatewayTLS", "<nil>"},
		{"$https", "GatewayTLS", &GatewayTLS{Listen: ":8443"}},
		{"$https --https-redirect", "HTTPSRedirect", true},
		{"--https-redirect", "HTTPSRedirect", true},
		{"--hsts=1h", "HSTS", time.Hour},
		{"--trusted-proxies=10.0.0.1 --hsts=1h", "HSTS", time.Hour},
		{"$https --gateway-tls-cert=$cert --gateway-tls-key=$key --http3", "GatewayTLS.HTTP3", true},
		{"", "AdminTLS", "<nil>"},
		{"--admin-tls-listen=:8443 --admin-url=https://gate.example.org", "AdminTLS", &AdminTLS{Listen: ":8443"}},
		{"--admin-tls-listen=:8443 --admin-tls-cert=$cert --admin-tls-key=$key", "AdminTLS.Listen", ":8443"},
		{"", "ACME", ACME{LetsEncrypt: letsEncrypt}},
		{"--acme-directory=off", "ACME", ACME{}},
		{"$acme,letsencrypt --acme-email=a@example.org", "ACME", ACME{Directories: []string{"https://ca.example/dir", letsEncrypt}, Email: "a@example.org"}},
		{"$acme --acme-credentials=$account", "ACME.Bindings", map[string]Binding{"https://ca.example/dir": {"pa55word", "c2VjcmV0LWtleQ"}}},

		{"--admin-url=https://gate.example.org/", "SignIn", SignIn{AdminURL: "https://gate.example.org", Origin: "https://gate.example.org"}},
		{"--admin-url=HTTPS://Gate.example:443/Tools/gate/", "SignIn", SignIn{AdminURL: "https://Gate.example:443/Tools/gate", Origin: "https://gate.example", Prefix: "/Tools/gate"}},
		{"--admin-url=http://Gate.example.org:443", "SignIn.Origin", "http://gate.example.org:443"},
		{"--admin-url=https://Müller.example:8443", "SignIn.Origin", "https://xn--mller-kva.example:8443"},
		{"--admin-url=http://[2001:DB8::1]:80", "SignIn.Origin", "http://[2001:db8::1]"},
		{"$oidc --oidc-trust-email", "SignIn.OIDC", &OIDC{"https://id.example.org", "tallygate", "s3cret", true}},
		{"$oidc --oidc-issuer=http://[::1]", "SignIn.OIDC", &OIDC{"http://[::1]", "tallygate", "s3cret", false}},
		{"$oidc --oidc-issuer=http://127.0.0.1:8081/us/.well-known/openid-configuration", "SignIn.OIDC.Issuer", "http://127.0.0.1:8081/us"},

		{"$smtp", "Mail", &Mail{Host: "mail.example.org", Port: 25, From: from}},
		{"$smtp --smtp-url=smtp://m.test:587", "Mail.Port", 587},
		{"$smtp --smtp-url=smtp://kim@m.test/ --smtp-password-file=$secret", "Mail", &Mail{Host: "m.test", Port: 587, Username: "kim", Password: "s3cret", From: from}},
		{"$smtp --smtp-url=smtps://kim@m.test --smtp-password-file=$secret", "Mail", &Mail{Host: "m.test", Port: 465, TLS: true, Username: "kim", Password: "s3cret", From: from}},
		{"$smtp --smtp-url=smtps://[::1]:65535", "Mail", &Mail{Host: "::1", Port: 65535, TLS: true, From: from}},
		{`$smtp --smtp-url=smtp://CORP\kim@m.test --smtp-password-file=$secret`, "Mail.Username", `CORP\kim`},
		{"$smtp --smtp-from=Acme, Inc. <dl@example.org>", "Mail.From", `"Acme, Inc." <dl@example.org>`},
		{`$smtp --smtp-from="Acme, Inc." <dl@example.org>`, "Mail.From", `"Acme, Inc." <dl@example.org>`},
		{"$smtp --smtp-from=[Acme] Downloads <dl@example.org>", "Mail.From", `"[Acme] Downloads" <dl@example.org>`},
		{"$oauth --smtp-oauth-refresh-token-file=$other", "Mail", &Mail{
			Host: "mail.example.org", Port: 587, Username: "a@b.org", From: from,
			TokenURL: "https://id.example.org/token", ClientID: "app", ClientSecret: "s3cret", RefreshToken: "r3fresh",
		}},
		{"--SSL_CERT_FILE=$cert --HTTPS_PROXY=proxy:3128 --HTTP_PROXY=http://kim:a%23b@proxy:3128", "Name", "n1"},
	} {
		s, errs, warnings := validate(tt.flags)
		if errs+warnings != "" {
			t.Errorf("%s: got %s%s, want no errors or warnings", tt.flags, errs, warnings)
			continue
		}
		field := reflect.ValueOf(s)
		for name := range strings.SplitSeq(tt.field, ".") {
			field = reflect.Indirect(field).FieldByName(name)
		}
		got := field.Interface()
		if _, text := tt.want.(string); text {
			got = strings.ReplaceAll(fmt.Sprint(got), filepath.Join(os.Getenv("PATH"), "docker-credential-ecr-login"), "HELPER")
		}
		if !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: %s is %+v, want %+v", tt.flags, tt.field, got, tt.want)
		}
	}
}

func TestInvalidFlags(t *testing.T) {
	validate := newValidate(t)
	// Each case has flags, of which the last gets the only error. After an arrow, another flag or a part of the message follows.
	for _, cases := range [][]string{
		{"--gateway-listen=8080", "--gateway-listen=:65536", "--gateway-listen=example.org:80", "--gossip-listen=7946", "--max-connections=15", "--max-connections=-1"},
		{"--admin-listen=0.0.0.0:8090", "--admin-listen=:8090 → --admin-listen \":8090\": is not a loopback address"},
		{"--cluster-listen=127.0.0.1:7946", "--nats-listen=:7946", "--nats-listen=:7947", "--dns-listen=:7946"},
		{"--gossip-listen=127.0.0.1:7946 --cluster-listen=0.0.0.0:7946", "--gossip-listen=127.0.0.1:1 --cluster-listen=127.0.0.1:1", "--gateway-listen=:-1"},
		{"--advertise=224.0.0.1", "--public-address=224.0.0.1", "--public-address=fe80::1%eth0", "--dns-regions=e/u=DE", "--nats-replicas=-1"},
		{"$nats --nats-key=$key --nats-cert=/nonexistent → can't be read", "--admin-tls-key=$key", "--admin-tls-listen=:8443 --admin-tls-key=$key → --admin-tls-cert: is required"},
		{"--acme-directory=https://kim@ca.example/dir", "--acme-directory=https://ca.example/dir#x", "--admin-url=https://gate.example.org#x", "$oidc --oidc-issuer=https://id.example.org#x"},
		{"--admin-url=https:///gate", "$smtp --smtp-url=smtp://", "$smtp --smtp-url=smtp://m.test/x", "$smtp --smtp-url=smtp://m.test?tls=1", "$smtp --smtp-url=smtp://m.test#x"},
		{"$smtp --smtp-url=smtp://m.test:0", "$oauth --smtp-oauth-token-url=id.example.org", "--smtp-ca=$cert", "--smtp-password-file=x", "$smtp --smtp-oauth-client-id=app"},
		{"--base-domain=https://get.acme.org/ → use get.acme.org", "--base-domain=gw.example.net,gw example", "--base-domain=get acme"},
		{"--trusted-proxies=10.0.0.0/99", "--proxy-protocol=x", "--events-per-source=-1", "--api-per-source=-1", "--organizations-per-user=-1"},
		{"--name=a/b", "--name=" + strings.Repeat("n", 64), "--region=eu\nus", "--data-dir= ", "--data-dir=/" + strings.Repeat("d", 96), "--log-level=loud", "--log-format=xml"},
		{"--manifest=/nonexistent", "--github-token-file=/nonexistent", "--TALLYGATE_ADMIN_TOKEN=0123456789abcde → at least 16 characters"},
		{"--spool-max-bytes=big", "--spool-max-bytes=16383Ki", "--spool-max-bytes=2Pi", "--analytics-memory=63Mi", "--spool-sync=5", "--spool-sync=500ms"},
		{"--retention=-1d", "--retention=1h", "--retention=d", "--retention=36501d", "--retention=1.5d"},
		{"--geo-country=/nonexistent", "--geo-asn=/", "--geo-country-url=country.mmdb?key=pa55word"},
		{"--archive-url=s3:///p", "--archive-url=s3://s3.test:9000/b", "--archive-url=s3://u:pa55word@b", "--archive-url=https://s3.test", "--archive-url=https://u:pa55word@s3.test/b", "--archive-url=b"},
		{"--data-dir=/srv/gate --archive-url=/srv/gate/archive → would be lost with it", "--export-to=/srv/out --archive-url=/srv/out/ → twice"},
		{"--archive-passphrase-file=$secret → requires --archive-url", "--archive-url=/srv/a --archive-passphrase-file=$secret → too short"},
		{"--retention-delay=1h → number of days"},
		{"--archive-retention=0 → requires --archive-url", "--archive-url=/srv/a --archive-retention=30d → shorter than --retention", "--archive-url=/srv/a --archive-retention=1h"},
		{"--archive-credentials=$secret", "--archive-url=https://s3.test/b --archive-credentials=/ → is a directory"},
		{"--export-to=exports", "--export-to=https://s3.test/", "--export-credentials=$secret", "--export-to=/x --export-credentials=/nonexistent"},
		{"--export-to=/x --export-format=xml", "--export-to=/x --export-days=401", "--export-to=/x --export-days=-1"},
		{"--export-to=/x --export-delay=soon", "--export-to=/x --export-delay=-1s", "--export-to=/x --export-delay=169h"},
		{"--nats-url=nats://one.test,nats://kim:x/pa55word@two.test", "--nats-creds=$secret", "$nats --nats-creds=/nonexistent", "--nats-replicas=6"},
		{"--nats-key=$key --nats-cert=$cert → requires --nats-url", "$nats --nats-cert=$cert → --nats-key: is required", "$nats --nats-key=$key → --nats-cert: is required"},
		{"$nats --nats-cert=$cert --nats-key=/nonexistent", "$nats --nats-key=$expiredKey --nats-cert=$cert → does not match"},
		{"--advertise=192.0.2.7:7946 → use 192.0.2.7", "--advertise=0.0.0.0", "--voter=yes", "--cluster-key-file=$secret --join=http://a/", "--cluster-key-file=$secret --join=a:0"},
		{"--join=192.0.2.7 → --cluster-key-file: is required", "--join=a --cluster-key-file=/nonexistent → copy cluster.key", "--join=a --cluster-key-file=/"},
		{"--credential-helper=ghcr.io", "--credential-helper==ecr-login", "--credential-helper=@ghcr.io=ecr-login", "--credential-helper=https://ghcr.io=ecr-login"},
		{"--credential-helper=ghcr.io/acme=ecr-login", "--credential-helper=ghcr.io=gcloud → docker-credential-gcloud can't be run"},
		{"--credential-helper=acme@ghcr.io=ecr-login,acme@ghcr.io=$helper → second helper"},

		{"--public-address=192.0.2.7:53", "--public-address=0.0.0.0", "--public-address=" + strings.Repeat("192.0.2.7,", 100), "--dns-caa=https://letsencrypt.org/"},
		{"--dns-regions=eu=Europe", "--dns-regions=eu=91:0", "--dns-regions=eu=0:181", "--dns-regions=eu=NaN:0", "--dns-regions=eu", "--dns-countries=EU=eu", "--dns-countries=DE="},
		{"--dns-listen=53", "--dns-listen=:53 --dns-ttl=61m", "--dns-listen=:53 --dns-ttl=999ms", "--dns-listen=:53 --dns-limit=-1"},
		{"--dns-resolver=ns.example.org", "--dns-resolver=192.0.2.53:0", "--domain-grace=-1s"},

		{"--trusted-proxies=10.0.0.1 --https-redirect", "--gateway-tls-listen=off --hsts=1h", "--http3", "--gateway-tls-cert=$cert", "--gateway-tls-key=$key", "--gateway-tls-listen=8443", "$https --hsts=-1s"},
		{"$https --gateway-tls-cert=$cert → --gateway-tls-key: is required", "$https --gateway-tls-key=$key → --gateway-tls-cert: is required"},
		{"$https --gateway-tls-cert=$cert --gateway-tls-key=$expiredKey", "$https --gateway-tls-cert=$cert --gateway-tls-key=/nonexistent"},
		{"$https --gateway-tls-key=$expiredKey --gateway-tls-cert=$expired", "--origin-ca=$key", "--origin-ca=/nonexistent"},
		{"--admin-tls-listen=:8443", "--admin-tls-cert=$cert", "--admin-tls-listen=:8443 --admin-tls-cert=$cert → --admin-tls-key: is required"},
		{"--acme-directory=letsencrypt," + letsEncrypt + " → given twice", "--acme-directory=http://ca.example/dir", "--acme-directory=ca.example"},
		{"--acme-email=me", "--acme-email=Me <me@example.org>", "--acme-dns-hook=/nonexistent", "--acme-credentials=/nonexistent"},
		{"$acme --acme-credentials=$partial → partial:1", "$acme --acme-credentials=$garbled → garbled:2", "--acme-credentials=$account → not in --acme-directory"},

		{"--admin-url=gate.example.org", "--admin-url=https://example.org/gate/..", "--admin-url=https://example.org/ga%74e", "--admin-url=ftp://gate.example.org"},
		{"--admin-url=https://kim@gate.example.org", "--admin-url=https://gate.example.org?x", "--admin-url=https://kim:x#pa55word@gate.example.org"},
		{"$oidc --oidc-issuer=http://id.example.org", "$oidc --oidc-issuer=id.example.org", "$oidc --oidc-issuer=https://id.example.org?x=y", "$oidc --oidc-client-id="},
		{"$oidc --oidc-client-secret-file=", "$oidc --oidc-client-secret-file=/nonexistent", "$oidc --oidc-client-secret-file=" + os.DevNull},
		{"--oidc-client-id=x", "--oidc-client-secret-file=x", "--oidc-trust-email"},

		{"--smtp-from=a@example.org", "$smtp --smtp-from=", "$smtp --smtp-from=a@example.org, B <b@example.org>", "$smtp --smtp-from=Acme\r\nBcc: <dl@example.org>"},
		{"$smtp --smtp-url=https://m.test", "$smtp --smtp-url=smtp://m.test:65536", "$smtp --smtp-ca=/nonexistent", "$smtp --smtp-password-file=x"},
		{"$smtp --smtp-url=smtp://kim:pa55word@m.test", "$smtp --smtp-url=smtp://kim:12/pa55word@m.test", "$smtp --smtp-url=kim:pa55word@m.test:587"},
		{"$smtp --smtp-url=smtp://kim@m.test → --smtp-password-file: is required", "$smtp --smtp-oauth-refresh-token-file=x", "$oauth --smtp-password-file=$secret"},
		{"$oauth --smtp-url=smtp://m.test", "$oauth --smtp-oauth-token-url=http://id.example.org/token", "$oauth --smtp-oauth-client-secret-file=", "$oauth --smtp-oauth-client-id="},
	} {
		for _, text := range cases {
			flags, want, explained := strings.Cut(text, " → ")
			if !explained {
				want, _, _ = strings.Cut(flags[strings.LastIndex(flags, "--"):], "=")
			}
			_, got, _ := validate(flags)
			if explained {
				assert.Contains(t, got, want, "error for %s", flags)
			} else {
				assert.Regexp(t, "^"+regexp.QuoteMeta(want), got, "error for %s", flags)
			}
			assert.NotContains(t, got, "\n", "%s must cause only one error", flags)
		}
	}
	if _, got, _ := validate("--gateway-listen=nope --log-level=loud --trusted-proxies=x,10.0.0.0/8,y"); strings.Count(got, "\n") != 3 {
		t.Errorf("got %q, want all four errors", got)
	}
}

func TestWarnings(t *testing.T) {
	validate := newValidate(t)
	for flags, want := range map[string]string{
		"$smtp --smtp-url=smtps://m.test:587":           "use smtp:// instead",
		"$smtp --smtp-url=smtps://m.test:25":            "use smtp:// instead",
		"$smtp --smtp-url=smtp://m.test:465":            "use smtps:// instead",
		"--no-analytics --archive-url=/mnt/archive":     "has no effect",
		"--github-token-file=$quoted":                   "is in quotes",
		`--TALLYGATE_ADMIN_TOKEN="pa55word01234567"`:    "is in quotes",
		"--SSL_CERT_FILE=$key":                          "contains no certificate",
		"--SSL_CERT_FILE=/nonexistent":                  "can't be read",
		"--HTTPS_PROXY=http://kim:1#pa55word@proxy:312": "HTTPS_PROXY must be a URL",
	} {
		s, errs, got := validate(flags)
		require.Empty(t, errs, "errors for %s", flags)
		assert.Contains(t, got, want, "warning for %s", flags)
		assert.Len(t, s.Warnings, 1, "warnings for %s", flags)

		if want == "is in quotes" && !Quoted(s.AdminToken+s.GitHubToken) {
			t.Errorf("%s: the quotes were removed", flags)
		}
	}
}

func TestMemberNeedsNoKeyFileToJoinAgain(t *testing.T) {
	_, errs, _ := newValidate(t)("--join=a --data-dir=" + filepath.Dir(file(t, "cluster.key", "key")))
	assert.Empty(t, errs, "errors")
}

func TestDefaultLimits(t *testing.T) {
	for disk, want := range map[int64]int64{0: 10e9, 1 << 20: 16 << 20, 20e9: 5e9, 1e12: 10e9} {
		if got := spoolShare(disk); got != want {
			t.Errorf("%d bytes of disk: got %d for the spool, want %d", disk, got, want)
		}
	}
	if diskSize("not/created/yet") == 0 {
		t.Error("the disk of a new directory has no size")
	}
}

func TestSuggest(t *testing.T) {
	for word, want := range map[string]string{"regoin": ` (did you mean "region"?)`, "xyzzy-plugh": ""} {
		if got := Suggest(word, []string{"region", "name", "gateway-listen"}); got != want {
			t.Errorf("%s: got %q, want %q", word, got, want)
		}
	}
}
