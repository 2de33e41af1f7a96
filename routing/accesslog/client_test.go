package accesslog

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestClientsBehindCloudflare(t *testing.T) {
	const (
		object  = `{"ts":1793611800,"path":"/dl/1.2.tgz","status":200,"size":4000,"agent":"curl/8","ip":"2606:4700::1",`
		columns = "#Fields: time cs-uri-stem sc-status sc-bytes cs(User-Agent) c-ip "
		row     = "\n1793611800 /dl/1.2.tgz 200 4000 curl/8 172.70.3.4 "
	)

	for name, text := range map[string]string{
		"combined":                       "172.70.3.4 - - " + combined + ` "198.51.100.4"`,
		"a hop that the client has sent": "172.70.3.4 - - " + combined + ` "192.0.2.66, 198.51.100.4"`,
		"and a load balancer":            "10.0.0.1 - - " + combined + ` "198.51.100.4, 172.70.3.4, 10.0.0.2"`,
		"the header first":               "198.51.100.4 172.70.3.4 - - " + combined,
		"the header in parentheses":      "10.0.0.1 (198.51.100.4, 172.70.3.4) - - " + combined,
		"Caddy":                          object + `"request":{"headers":{"X-Forwarded-For":["192.0.2.66"],"Cf-Connecting-Ip":["198.51.100.4"]}}}`,
		"Traefik":                        object + `"request_Cf-Connecting-Ip":"198.51.100.4"}`,
		"nginx's JSON":                   object + `"http_cf_connecting_ip":"-","http_x_forwarded_for":"198.51.100.4"}`,
		"IIS":                            columns + "CF-Connecting-IP" + row + "198.51.100.4",
		"IIS with a list":                columns + "X-Forwarded-For" + row + "192.0.2.66,+198.51.100.4",
	} {
		if got := parseLast(Format{}, text); got != withoutHost {
			t.Errorf("%s:\n got %s\nwant %s", name, got, withoutHost)
		}
	}
}

func TestTheForwardedListOfIISIsReadWhole(t *testing.T) {
	parser := NewParser(Format{})
	_, err := parser.Parse("#Fields: date time cs-method cs-uri-stem c-ip sc-status X-Forwarded-For", false)
	require.ErrorIs(t, err, ErrHeader)

	for _, hops := range []string{"192.168.4.20,+198.51.100.4:50412", "203.0.113.5,+198.51.100.4,+10.0.0.3", `\198.51.100.4`} {
		r, err := parser.Parse("2026-11-02 09:30:00 GET /a 10.0.0.5 200 "+hops, false)
		require.NoError(t, err, hops)
		require.Equal(t, "198.51.100.4", r.Addr.String(), hops)
	}
}

func TestSharedAddressesYieldToPublicOnes(t *testing.T) {
	for _, tt := range []struct{ name, logged, forwarded, want string }{
		{"a proxy", "100.64.0.5", "198.51.100.4", "198.51.100.4"},
		{"two proxies", "10.0.0.1", "192.0.2.66, 198.51.100.4, 100.127.0.5", "198.51.100.4"},
		{"a proxy behind Cloudflare", "100.64.0.5", "198.51.100.4, 172.70.3.4, 100.64.0.6", "198.51.100.4"},
		{"a client in a VPN", "100.64.0.5", "-", "100.64.0.5"},
		{"a client in a VPN, behind a private proxy", "10.0.0.1", "100.64.0.5", "100.64.0.5"},
		{"a public address after the range", "100.128.0.5", "198.51.100.4", "100.128.0.5"},
	} {
		r, err := NewParser(Format{}).Parse(tt.logged+" - - "+combined+` "`+tt.forwarded+`"`, false)
		require.NoError(t, err, tt.name)
		assert.Equal(t, tt.want, r.Addr.String(), tt.name)
	}
}
