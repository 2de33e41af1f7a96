package sample

import (
	"math/rand/v2"
	"net/netip"
)

// machine is a computer that sends requests.
type machine struct {
	network *network
	address netip.Addr
	system  *system

	// The User-Agents of its programs. Servers have no browser.
	container, downloader, installer, browser string
}

// newMachines draws machines of all kinds.
func newMachines(r *rand.Rand, count int) []*machine {
	machines := make([]*machine, count)
	for i := range machines {
		n := pickNetwork(r)
		if n.kind == "hosting" {
			machines[i] = newServer(r, n, r.IntN(2) == 0)
		} else {
			machines[i] = newDesktop(r, n)
		}
	}
	return machines
}

func newServer(r *rand.Rand, n *network, inCI bool) *machine {
	s := pick(r, linux, linux, linux, linuxARM)
	return &machine{
		network: n, address: pickAddress(r, n), system: s,

		container:  pick(r, s.docker(), containerd),
		downloader: pick(r, curl, curl, wget),
		installer:  pick(r, s.pip(inCI), s.pip(inCI), s.uv(inCI)),
	}
}

func newDesktop(r *rand.Rand, n *network) *machine {
	s := pick(r, linux, linux, linux, macOS, macOS, windows)
	return &machine{
		network: n, address: pickAddress(r, n), system: s,

		container:  pick(r, s.docker(), s.docker(), s.docker(), podman),
		downloader: pick(r, curl, curl, s.browser),
		installer:  pick(r, s.pip(false), s.pip(false), s.uv(false)),
		browser:    s.browser,
	}
}

func pickAddress(r *rand.Rand, n *network) netip.Addr {
	return n.address(pickByRank(r, n.countries()), r.IntN(1<<16))
}
