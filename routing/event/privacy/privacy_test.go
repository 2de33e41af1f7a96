package privacy

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestOnlyTheClientsAddressLeavesAText(t *testing.T) {
	for _, c := range []struct{ addr, text, want string }{
		{"192.0.2.7", "/ip/192.0.2.7:80,192.0.2.7.", "/ip/{address}:80,{address}."},
		{"192.0.2.7", "?next=%2Fa%253Fip%253D192%2E0%2e2.7%26b&for%20192.0.2.7", "?next=%2Fa%253Fip%253D{address}%26b&for%20{address}"},
		{"::ffff:192.0.2.7", "host-192-0-2-7.example", "host-{address}.example"},
		{"11.1.1.1", "111 %2011%2E1.1.1", "111 %20{address}"},
		{"92.0.2.7", "192.0.2.7 92.0.2.77 92.0.2.7", "192.0.2.7 92.0.2.77 {address}"},
		{"2001:db8::a", "[2001:DB8::A]:443 2001%3Adb8%3A%3Aa 2001:db8::ab", "[{address}]:443 {address} 2001:db8::ab"},
		{"2001:db8::a", "2001:db8:0:0:0:0:0:a 2001:0db8:0000:0000:0000:0000:0000:000a", "{address} {address}"},
		{"140.0.0.0", "Chrome/140.0.0.0", "Chrome/140.0.0.0"},
		{"127.0.0.1", "http://127.0.0.1:4000/", "http://127.0.0.1:4000/"},
	} {
		e := event.Event{UserAgent: c.text}
		Apply(&e, nil, Client{Addr: netip.MustParseAddr(c.addr)})
		if e.UserAgent != c.want {
			t.Errorf("%s from %s: got %s, want %s", c.text, c.addr, e.UserAgent, c.want)
		}
	}
}

func TestHidingAValueChangesNoCount(t *testing.T) {
	for value, e := range map[string]event.Event{
		"download":   {Type: event.BinaryDownload, Package: "downloader"},
		"2026.12.01": {Type: event.ManifestFetch, Version: "2026.12.01"},
		"business":   {NetworkType: "business", Company: "Business Machines", NetworkSource: event.FromList},
		"automation": {Sender: event.Automation, ClientClass: "automation"},
		"seven-7":    {UserAgent: "seven-7"},
	} {
		got := e
		HideValue(&got, "plan", value)
		if !reflect.DeepEqual(got, e) {
			t.Errorf("%s: got %+v, want %+v", value, got, e)
		}
	}
}

func TestADeclaredVariableKeepsFourNumbersThatAreNotTheClients(t *testing.T) {
	declared := &catalog.Telemetry{Declared: true, Variables: []string{"runtime"}}
	other, own := netip.MustParseAddr("192.0.2.7"), netip.MustParseAddr("8.0.4.1")

	for name, c := range map[string]struct {
		settings *catalog.Telemetry
		client   Client
		want     string
	}{
		"another address":    {declared, Client{Addr: other}, "8.0.4.1"},
		"our own export":     {declared, Client{Vetted: true}, "8.0.4.1"},
		"its own address":    {declared, Client{Addr: own}, ""},
		"a claimed address":  {declared, Client{Addr: other, Others: []netip.Addr{own}}, ""},
		"an unknown address": {declared, Client{}, ""},
		"no declaration":     {nil, Client{Addr: other}, ""},
	} {
		e := event.Event{Variables: []event.Variable{{Name: "runtime", Value: "8.0.4.1"}}}
		Apply(&e, c.settings, c.client)
		if got := e.Variable("runtime"); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestVisitorIDsLeaveQueriesAndFragments(t *testing.T) {
	e := event.Event{Page: "https://kim:pw@a.example/?_ga=2.1&q=x&amp;_gid=3&next=%2F%3F_ga%3D2.1#pk_vid=ab"}
	routed := event.Event{Page: "/#/docs?ampDeviceId=1&tab=2&_ga_X1=GS"}
	Apply(&e, nil, Client{})
	Apply(&routed, nil, Client{})

	assert.Equal(t, "https://a.example/?q=x", e.Page, "page with a query")
	assert.Equal(t, "/#/docs?tab=2", routed.Page, "page with a route in its fragment")
}

func FuzzHideValue(f *testing.F) {
	f.Add("a%2", "Kim+1@example.org", "%25")
	f.Fuzz(func(t *testing.T, before, value, after string) {
		value = "<<<<" + value + ">>>>"
		e := event.Event{Page: before + value + after}
		HideValue(&e, "x", value)
		if !strings.Contains(e.Page, "{x}") {
			t.Errorf("%q is still in %q", value, e.Page)
		}
	})
}

func TestUniqueIDWithAnUndeclaredValueIsHashed(t *testing.T) {
	for id, want := range map[string]string{"build-host-7:17": event.HashedID("build-host-7:17"), "run:17": "run:17"} {
		e := event.Event{UniqueID: id, Variables: []event.Variable{{Name: "host", Value: "Build-Host-7"}}}
		Apply(&e, &catalog.Telemetry{Declared: true}, Client{})
		if e.UniqueID != want {
			t.Errorf("%s is stored as %s, want %s", id, e.UniqueID, want)
		}
	}
}

func TestAnUndeclaredValueLeavesAllURLs(t *testing.T) {
	const address = "/a?user=kim&token=x"
	sent := []event.Variable{{Name: "page", Value: address}, {Name: "url", Value: "/b?u=kim&token=x"}, {Name: "user", Value: "kim"}}

	e := event.Event{Page: address, Variables: sent}
	Apply(&e, &catalog.Telemetry{Declared: true, Variables: []string{"page", "url"}}, Client{})

	want := []event.Variable{{Name: "page", Value: "/a"}, {Name: "url", Value: "/b?token=x"}}
	assert.Equal(t, "/a", e.Page, "Page")
	assert.Equal(t, want, e.Variables, "Variables")

	if sent[0].Value != address {
		t.Errorf("the shared variables have changed: %v", sent)
	}
}

func TestARowOfAnEarlierVersionEqualsItsLine(t *testing.T) {
	row := &event.Event{Referer: "/r;x=1?q=a", Page: "/a?hsa_acc=1", Variables: []event.Variable{
		{Name: "gad_source", Value: "1"}, {Name: "page", Value: "/a?hsa_acc=1&user=kim"}, {Name: "url", Value: "/b?tab=1;token=x"},
	}}

	for address, want := range map[string]bool{"/b?tab=1": true, "/b?tab=1;token=x": true, "/b?tab=2": false} {
		line := &event.Event{Referer: "/r", Page: "/a", Variables: []event.Variable{{Name: "page", Value: "/a"}, {Name: "url", Value: address}}}
		if got := reflect.DeepEqual(Comparable(row, line), Comparable(line, line)); got != want {
			t.Errorf("%s is equal: %t, want %t", address, got, want)
		}
	}
}

func TestCommonValuesRemoveNoParameters(t *testing.T) {
	e := &event.Event{Page: "https://a.example/?page=1&dark=true&user=4711"}
	for _, value := range []string{"1", "true", "4711"} {
		DropParametersWith(e, value)
	}
	if want := "https://a.example/?page=1&dark=true"; e.Page != want {
		t.Errorf("page after dropping parameters with the values 1, true and 4711: got %s, want %s", e.Page, want)
	}
}

func TestAKeptVariableWithTheNameOfACredentialCanBeCorrected(t *testing.T) {
	row := &event.Event{Variables: []event.Variable{{Name: "signature", Value: "bad"}}}
	line := &event.Event{Variables: []event.Variable{{Name: "signature", Value: "good"}}}
	if reflect.DeepEqual(Comparable(row, line), Comparable(line, line)) {
		t.Error("the line equals the row")
	}
}

func TestAPixelsPageLosesMailAddresses(t *testing.T) {
	const site = "https://a.example/"
	for sent, want := range map[string]string{
		"?email=kim.doe%40example.org&step=2":     "?step=2",
		"?step=2&to=kim+news@mail.example.org":    "?step=2",
		"?to=kim@example.org,lee@example.org":     "",
		"?to=r%26d@example.org.":                  "",
		"#/join?u=kim@example.org":                "#/join",
		"?next=%2Fjoin%3Fu%3Dkim%2540example.org": "",
		"?q=rocket@1.2.0&scope=@acme/sdk&code=7":  "?q=rocket@1.2.0&scope=@acme/sdk&code=7",
	} {
		e := event.Event{Type: event.PixelFetch, Page: site + sent, Variables: []event.Variable{{Name: "page", Value: site + sent}}}
		Apply(&e, nil, Client{})

		if e.Page != site+want {
			t.Errorf("%s: the page is %s, want %s", sent, e.Page, site+want)
		}
		if got := e.Variables[0].Value; got != e.Page {
			t.Errorf("%s: the variable is %s, unlike the page", sent, got)
		}
	}
}
