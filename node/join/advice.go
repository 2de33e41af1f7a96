package join

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/routing/address"
)

// Advice returns what the operator must do before running the plan's script. n is the node that made the plan, and networks lists
// the networks to which its machine is attached.
func (p *Plan) Advice(n *Node, networks []netip.Prefix) string {
	var b strings.Builder
	section := func(title string, lines ...string) {
		if len(lines) > 0 {
			fmt.Fprintf(&b, "%s\n  %s\n\n", title, strings.Join(lines, "\n  "))
		}
	}

	section("Before the join, add this to the settings of this node, restart it once, and run this command again:", p.lacks(n, networks)...)

	// A single node needs this advice even if its join setting is set: after a recovery, that setting names only the lost node.
	if !n.HasJoin || len(n.Others) == 0 {
		// This must wait until after the join: a node without packages stops if it finds another cluster at its only seed.
		section("After the join, put this into the settings of this node, so that it creates no second cluster if it loses its data. It needs no restart:",
			fmt.Sprintf("join: [%q]", p.Address))
	}

	section("Open these ports between all nodes:", p.portLines(n)...)
	section("Copy these files to the same paths on "+p.Name+", and let the user tallygate read them:", p.fileLines(n)...)
	section("These settings may differ between nodes, and aren't copied. If "+p.Name+" needs them, add them to its config.yaml first:", p.Own...)
	section("Note:", p.notes(n)...)

	fmt.Fprintf(&b, "Install the package on %s without starting it, and run the script there with `sudo sh`.\n", p.Name)
	b.WriteString("The script contains the cluster key, so delete it afterwards.\n")
	return b.String()
}

// nextSteps returns what the operator must do after n has joined. A node without its peer's listeners or proxies
// would fail or miscount the clients that DNS sends to it.
func (p *Plan) nextSteps(n *Node) string {
	const first = "Delete the script, and check `sudo tallygate health`."

	missing := slices.DeleteFunc(slices.Clone(p.Own), func(name string) bool { return slices.Contains(n.Own, name) })
	if len(missing) == 0 {
		return first + " Then add the server to your DNS records."
	}
	return fmt.Sprintf("%s\nWarning: this node lacks settings of the node that printed the script: %s.\n"+
		"Add those that it needs to %s, and restart it, before you add the server to your DNS records.",
		first, strings.Join(missing, ", "), configPath)
}

// lacks returns the lines that the node's configuration needs before the server joins.
func (p *Plan) lacks(n *Node, networks []netip.Prefix) (lines []string) {
	if n.Self.Region == "local" {
		lines = append(lines, "region: REGION      # where this node is, such as eu")
	}

	own := addressOf(n.Self)
	sameNetwork := slices.ContainsFunc(networks, func(network netip.Prefix) bool { return network.Contains(own) && network.Contains(p.Address) })
	chosenPrivate := n.HasAdvertise && !address.Public(p.Address) // as in a VPN
	switch {
	case own.IsLoopback() && !p.Address.IsLoopback():
		lines = append(lines, fmt.Sprintf("advertise: ADDRESS  # other servers can't reach %s; also check gossip-listen, cluster-listen and nats-listen", own))
	case !address.Public(own) && !sameNetwork && !chosenPrivate:
		lines = append(lines, fmt.Sprintf("advertise: ADDRESS  # this server's public IP address, unless %s can reach the private address %s", p.Name, own))
	}
	return lines
}

func (p *Plan) portLines(n *Node) (lines []string) {
	for _, m := range n.members() {
		if !p.isPeer(m) {
			continue
		}

		var ports []string
		for _, at := range listeners(m) {
			_, port, _ := net.SplitHostPort(at) // members have valid addresses
			ports = append(ports, port)
		}
		lines = append(lines, fmt.Sprintf("%s (%s): TCP %s; UDP %s", m.Name, addressOf(m), strings.Join(ports, ", "), ports[0]))
	}
	return append(lines, fmt.Sprintf("%s (%s): TCP 7946, 7947, 7948; UDP 7946, unless its config.yaml sets others", p.Name, p.Address))
}

func (p *Plan) fileLines(n *Node) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(p.Files)) {
		lines = append(lines, fmt.Sprintf("%s (%s)", p.Files[name], name))
	}
	for _, d := range n.Databases {
		if !d.free() {
			lines = append(lines, fmt.Sprintf("%s (%s), unless the node downloads it", d.File, d.Type))
		}
	}
	return lines
}

// notes returns further advice on things that the script can't do or can't know.
func (p *Plan) notes(n *Node) (lines []string) {
	isLost := func(m member.Member) bool { return m.Name == p.Name && m.Report == nil && m.State != member.StateLeft }
	if slices.ContainsFunc(n.Others, isLost) {
		lines = append(lines, fmt.Sprintf("The member %s doesn't respond. A new node with its name replaces it.", p.Name))
	}
	if addressOf(n.Self).Is4() != p.Address.Is4() {
		lines = append(lines, fmt.Sprintf("This node advertises %s, so both servers need both IPv4 and IPv6.", addressOf(n.Self)))
	}
	places := p.Settings["dns-regions"]
	if places != "" && !strings.Contains(","+places, ","+p.Region+"=") {
		lines = append(lines, fmt.Sprintf("dns-regions has no place for %s. Add it on all nodes that answer DNS.", p.Region))
	}
	if p.Settings["credential-helper"] != "" {
		lines = append(lines, fmt.Sprintf("Install the programs in credential-helper on %s, with their credentials.", p.Name))
	}

	export := p.Settings["export-to"]
	switch {
	case strings.HasPrefix(export, "/"):
		lines = append(lines, fmt.Sprintf("The leader exports to %s. Mount the same storage on %s, and let the service write to it (ReadWritePaths).", export, p.Name))
	case export != "" && p.Files["export-credentials"] == "":
		lines = append(lines, fmt.Sprintf("For export-to, %s needs the same AWS_ variables, profile or role as this server.", p.Name))
	}
	return lines
}
