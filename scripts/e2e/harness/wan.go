package harness

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// WAN is a network of several regions in the sandbox. The hosts of a region share a bridge. Packets
// between regions pass through a TUN device, where WAN delays, drops or blocks them, as the netem
// kernel module may be missing. The test process reaches every host directly.
type WAN struct {
	t       *testing.T
	tun     *os.File
	hosts   string
	regions map[string]byte // second byte of the addresses, by name
	done    sync.WaitGroup

	mu     sync.Mutex
	tap    func(packet []byte)
	paths  map[[2]byte]Path
	queues map[[2]byte]chan packet
	random *rand.Rand
}

// Path describes the connection from one region to another.
type Path struct {
	Delay   time.Duration // one way
	Loss    float64       // fraction of lost packets, 0 to 1
	Blocked bool
}

type packet struct {
	due  time.Time
	data []byte
}

// maxQueued limits the packets in transit between two regions. Like a router, WAN drops the rest.
const maxQueued = 8192

// NewWAN creates a network with these regions. Hosts of the Nth region, counted from one, have
// addresses in 10.N.0.0/16.
func NewWAN(t *testing.T, regions ...string) *WAN {
	t.Helper()
	NeedsSandbox(t)
	Needs(t, "ip", "nsenter", "unshare")
	w := &WAN{
		t: t, regions: make(map[string]byte), hosts: filepath.Join(t.TempDir(), "hosts"),
		paths: make(map[[2]byte]Path), queues: make(map[[2]byte]chan packet), random: rand.New(rand.NewPCG(1, 2)),
	}
	require.NoError(t, os.WriteFile(w.hosts, []byte("127.0.0.1 localhost\n"), 0o600))
	for _, setting := range []string{"ip_forward=1", "conf/all/rp_filter=0", "conf/default/rp_filter=0", "conf/all/send_redirects=0", "conf/default/send_redirects=0"} {
		name, value, _ := strings.Cut(setting, "=")
		require.NoError(t, os.WriteFile("/proc/sys/net/ipv4/"+name, []byte(value), 0o600))
	}
	w.openTUN()
	t.Cleanup(w.close)
	w.rule("priority", "10", "iif", "wan0", "lookup", "main")
	for i, name := range regions {
		number := byte(i + 1)
		w.regions[name] = number
		bridge := "br" + fmt.Sprint(number)
		w.ip("link", "add", bridge, "address", fmt.Sprintf("02:00:0a:%02x:00:01", number), "type", "bridge")
		t.Cleanup(func() { w.ip("link", "del", bridge) })
		w.ip("addr", "add", fmt.Sprintf("10.%d.0.1/16", number), "dev", bridge)
		w.ip("link", "set", bridge, "up")
		w.rule("priority", "20", "iif", bridge, "lookup", "100")
	}
	w.ip("route", "add", "default", "dev", "wan0", "table", "100")
	for _, from := range w.regions {
		for _, to := range w.regions {
			if from != to {
				queue := make(chan packet, maxQueued)
				w.queues[[2]byte{from, to}] = queue
				w.done.Go(func() { w.deliver(queue) })
			}
		}
	}
	w.done.Go(w.route)
	return w
}

// rule adds a routing rule until the test ends.
func (w *WAN) rule(args ...string) {
	w.t.Helper()
	w.ip(append([]string{"rule", "add"}, args...)...)
	w.t.Cleanup(func() { w.ip(append([]string{"rule", "del"}, args...)...) })
}

// openTUN creates the TUN device (Documentation/networking/tuntap.rst).
func (w *WAN) openTUN() {
	w.t.Helper()
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		w.t.Skipf("no TUN device: %v", err)
	}
	request, err := unix.NewIfreq("wan0")
	require.NoError(w.t, err)
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		w.t.Skipf("no TUN device: %v", err)
	}
	w.tun = os.NewFile(uintptr(fd), "wan0")
	w.ip("link", "set", "wan0", "up", "txqueuelen", "10000")
}

func (w *WAN) close() {
	w.tun.Close()
	w.done.Wait()
}

// route reads packets from the TUN device and queues them for their destination.
func (w *WAN) route() {
	defer func() {
		for _, queue := range w.queues {
			close(queue)
		}
	}()
	buf := make([]byte, 64<<10)
	for {
		n, err := w.tun.Read(buf)
		if err != nil {
			return
		}
		if n < 20 || buf[0]>>4 != 4 {
			continue
		}
		key := [2]byte{buf[13], buf[17]} // second bytes of source and destination
		w.mu.Lock()
		tap := w.tap
		path := w.paths[key]
		lost := path.Blocked || path.Loss > 0 && w.random.Float64() < path.Loss
		w.mu.Unlock()
		queue := w.queues[key]
		if lost || queue == nil {
			continue
		}
		if tap != nil {
			tap(slices.Clone(buf[:n]))
		}
		select {
		case queue <- packet{time.Now().Add(path.Delay), slices.Clone(buf[:n])}:
		default:
		}
	}
}

func (w *WAN) deliver(queue <-chan packet) {
	for p := range queue {
		if wait := time.Until(p.due); wait > 0 {
			time.Sleep(wait)
		}
		w.tun.Write(p.data) //nolint:errcheck // treated as packet loss
	}
}

// SetPath sets the delay and loss between two regions, in both directions.
func (w *WAN) SetPath(a, b string, p Path) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.paths[[2]byte{w.regions[a], w.regions[b]}] = p
	w.paths[[2]byte{w.regions[b], w.regions[a]}] = p
}

// SetPaths sets the delay and loss between all regions.
func (w *WAN) SetPaths(p Path) {
	names := slices.Collect(maps.Keys(w.regions))
	for i, a := range names {
		for _, b := range names[:i] {
			w.SetPath(a, b, p)
		}
	}
}

// Tap calls f with a copy of every packet between regions. f must not block. Nil stops it.
func (w *WAN) Tap(f func(packet []byte)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tap = f
}

// Inject sends an IPv4 packet unchanged, including its source address.
func (w *WAN) Inject(packet []byte) error {
	_, err := w.tun.Write(packet)
	return err
}

// Isolate disconnects a region from all others, or reconnects it. Delay and loss stay as they are.
func (w *WAN) Isolate(region string, isolated bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	number := w.regions[region]
	for _, other := range w.regions {
		if other == number {
			continue
		}
		for _, key := range [][2]byte{{number, other}, {other, number}} {
			p := w.paths[key]
			p.Blocked = isolated
			w.paths[key] = p
		}
	}
}

var links atomic.Int64 // number of links created

// Host adds a host to a region. number is the last byte of its address.
func (w *WAN) Host(name, region string, number byte) *Host {
	w.t.Helper()
	// Never reuse a name: the kernel takes a while to delete a namespace.
	link := fmt.Sprintf("wg%d", links.Add(1))
	address := fmt.Sprintf("10.%d.0.%d", w.regions[region], number)
	w.ip("netns", "add", name)
	w.t.Cleanup(func() {
		w.ip("link", "del", link)
		w.ip("netns", "del", name)
	})
	w.ip("link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", name)
	w.ip("link", "set", link, "master", fmt.Sprintf("br%d", w.regions[region]), "up")
	w.ip("-n", name, "addr", "add", address+"/16", "dev", "eth0")
	w.ip("-n", name, "link", "set", "eth0", "up")
	w.ip("-n", name, "link", "set", "lo", "up")
	w.ip("-n", name, "route", "add", "default", "via", fmt.Sprintf("10.%d.0.1", w.regions[region]))
	return &Host{Name: name, Address: address, link: link, network: &Network{t: w.t, hosts: w.hosts}}
}

// Move replaces the address of a host with another one in the same region.
func (w *WAN) Move(h *Host, number byte) {
	w.t.Helper()
	subnet := h.Address[:strings.LastIndexByte(h.Address, '.')+1]
	w.ip("-n", h.Name, "addr", "del", h.Address+"/16", "dev", "eth0")
	h.Address = fmt.Sprint(subnet, number)
	w.ip("-n", h.Name, "addr", "add", h.Address+"/16", "dev", "eth0")
	w.ip("-n", h.Name, "route", "replace", "default", "via", subnet+"1")
}

func (w *WAN) ip(args ...string) {
	w.t.Helper()
	_, err := output(exec.Command("ip", args...))
	assert.NoError(w.t, err)
}
