package clientaddress

import (
	"fmt"
	"net/http"
	"testing"
)

func TestClaimedAddresses(t *testing.T) {
	h := http.Header{"X-Forwarded-For": {"192.0.2.1:4000, 192.0.2.2"}, "X-Real-Ip": {"2001:db8::3"}, "Forwarded": {"for=192.0.2.5"}}

	got := fmt.Sprint(Claimed(h, Address("192.0.2.2")), Address("192.0.2.4/32"))
	if want := "[192.0.2.1 2001:db8::3 192.0.2.5] 192.0.2.4"; got != want {
		t.Errorf("addresses that the headers claim, then the address parsed from a /32 prefix: got %s, want %s", got, want)
	}
}
