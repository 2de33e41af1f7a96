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
		{"burst used up", one, 0, 1, false},
		{"same address, mapped into IPv6", netip.MustParseAddr("::ffff:192.0.2.1"), 0, 1, false},
		{"another client", other, 0, 1000, true},
		{"half a second later", one, time.Second / 2, 100, true},
		{"one more than refilled", one, time.Second / 2, 1, false},
		{"loopback", netip.MustParseAddr("127.0.0.1"), 0, 1e6, true},
		{"unknown address", netip.Addr{}, 0, 1e6, true},
		{"IPv6 client", netip.MustParseAddr("2001:db8::1"), 0, 2000, true},
		{"another address of its /64 network", netip.MustParseAddr("2001:db8::2"), 0, 1, false},
		{"next /64 network", netip.MustParseAddr("2001:db8:0:1::1"), 0, 1, true},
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
