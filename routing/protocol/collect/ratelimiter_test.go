package collect

import (
	"net/netip"
	"testing"
	"time"
)

func TestEventRateLimitPerClient(t *testing.T) {
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	limiter := NewRateLimiter(200, DefaultLimits().Objects)
	one, other := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	if !limiter.Allow(one, now, 2000) {
		t.Fatal("a burst of ten seconds was refused")
	}
	for _, test := range []struct {
		name  string
		addr  netip.Addr
		after time.Duration
		n     int
		want  bool
	}{
		{name: "burst used up", addr: one, n: 1, want: false},
		{name: "same address, mapped into IPv6", addr: netip.MustParseAddr("::ffff:192.0.2.1"), n: 1, want: false},
		{name: "another client", addr: other, n: 1000, want: true},
		{name: "half a second later", addr: one, after: time.Second / 2, n: 100, want: true},
		{name: "one more than refilled", addr: one, after: time.Second / 2, n: 1, want: false},
		{name: "loopback", addr: netip.MustParseAddr("127.0.0.1"), n: 1e6, want: true},
		{name: "unknown address", addr: netip.Addr{}, n: 1e6, want: true},
		{name: "IPv6 client", addr: netip.MustParseAddr("2001:db8::1"), n: 2000, want: true},
		{name: "another address of its /64 network", addr: netip.MustParseAddr("2001:db8::2"), n: 1, want: false},
		{name: "next /64 network", addr: netip.MustParseAddr("2001:db8:0:1::1"), n: 1, want: true},
	} {
		if got := limiter.Allow(test.addr, now.Add(test.after), test.n); got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
	if !(*RateLimiter)(nil).Allow(one, now, 1e9) {
		t.Error("a nil RateLimiter refused events")
	}
}

func TestSlowPaceAllowsOneFullBody(t *testing.T) {
	if !NewRateLimiter(1, DefaultLimits().Objects).Allow(netip.MustParseAddr("192.0.2.1"), time.Now(), DefaultLimits().Objects) {
		t.Error("a body with the maximum number of objects was refused")
	}
}
