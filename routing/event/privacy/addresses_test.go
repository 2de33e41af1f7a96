package privacy

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestADeclaredVariableKeepsNoAddressInAText(t *testing.T) {
	declared := &catalog.Telemetry{Declared: true, Variables: []string{"error"}}
	for _, value := range []string{"redis://198.51.100.9/0", "198.51.100.9:6379", "no route to 198.51.100.9"} {
		e := &event.Event{Variables: []event.Variable{{Name: "error", Value: value}}}
		Apply(e, declared, Client{Vetted: true})
		if len(e.Variables) > 0 {
			t.Errorf("%s is kept", value)
		}
	}
}

func TestNoVariableKeepsAnAddress(t *testing.T) {
	const removed, kept = true, false
	for _, test := range []struct {
		name, value string
		want        bool
	}{
		{"ClientHost", "198.51.100.73", removed},
		{"peer", "198.51.100.73:51234", removed},
		{"via", "198.51.100.71, 203.0.113.10", removed},
		{"via", "for=198.51.100.71;proto=https", removed},
		{"peer", "[2001:db8::1]:443", removed},
		{"peer", "2001:db8:1:2:3:4:5:6:51234", removed},
		{"peer", "::ffff:198.51.100.73", removed},
		{"peer", "fe80::1%eth0", removed},
		{"message", `198.51.100.9 - - [17/May/2015:10:05:03 +0000] "GET / HTTP/1.1" 200 5`, removed},
		{"message", "at 10:05:03 client:198.51.100.9 left.", removed},
		{"message", "refused by 2001:db8::7.", removed},
		{"url", "http://198.51.100.9/x", removed},
		{"query", "ip%3D198.51.100.9", removed},
		{"conversion.ip", "198.51.100.9", removed},
		{"server", "10.0.0.1", removed},

		{"version", "192.0.2.1", removed}, // the client's own
		{"agent", "tool/192.0.2.1", removed},

		{"appVersion", "1.2.3.4", kept},
		{"os_ver", "10.0.1.2", kept},
		{"fills_it", "7.7.7.7", kept},
		{"agent", "Mozilla/5.0 Chrome/120.0.0.0 Safari/537.36", kept},
		{"file", "rocket-1.2.3.4.zip", kept},
		{"kernel", "5.15.90.1-microsoft-standard", kept},
		{"oid", "1.3.6.1.4.1", kept},
		{"windows", "10.0.19045.3803", kept},
		{"time", "2026-12-26T10:05:03Z", kept},
		{"type", "std::vector, Cafe::Add, a1::bar", kept},
	} {
		e := &event.Event{Version: "7.7.7.7", Variables: []event.Variable{{Name: test.name, Value: test.value}, {Name: "other", Value: "x"}}}
		Apply(e, nil, Client{Addr: netip.MustParseAddr("::ffff:192.0.2.1")})

		isRemoved := len(e.Variables) == 1
		assert.Equal(t, test.want, isRemoved, "whether %s=%s is removed; %v are left", test.name, test.value, e.Variables)
		assert.Equal(t, "x", e.Variable("other"), "%s=%s: the other variable", test.name, test.value)
	}
}
