// Package welcome writes the text that people see when they have started a node, with `tallygate run` or
// `make run`. It imports no other package of this module, so that the demo can use it.
package welcome

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"text/tabwriter"

	"github.com/tallygate/tallygate/cluster/lib/shell"
)

// Listener is an open port of a node.
type Listener struct {
	Name    string `json:"name"`
	Address string `json:"address"`           // HOST:PORT
	Members bool   `json:"members,omitempty"` // accepts only nodes with the cluster key
}

// Node is what the text says about a node.
type Node struct {
	Program   string // how the reader runs the binary, such as bin/tallygate
	DataDir   string // for --data-dir; empty: commands find the node without it
	AdminURL  string
	Link      string // to sign in; empty: none
	Public    string // the name at which people reach the gateway; empty: not set
	Listeners []Listener
	More      string // paragraphs before the last line, each followed by an empty line
}

// Text returns the welcome text.
func (n Node) Text() string {
	var b strings.Builder
	b.WriteString("Tallygate is running.\n\n")
	if n.Link != "" {
		fmt.Fprintf(&b, "Sign in with this single-use link:\n  %s\n  For another one: %s\n\n", n.Link, n.Command("user sign-in-link"))
	} else {
		fmt.Fprintf(&b, "Admin pages: %s/\n  For a sign-in link: %s\n\n", n.AdminURL, n.Command("user sign-in-link"))
	}

	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "Port for\tAddress\tOpen to\n")
	for _, l := range n.Listeners {
		fmt.Fprintf(table, "  %s\t%s\t%s\n", l.Name, l.Address, l.openTo())
	}
	_ = table.Flush() // a strings.Builder doesn't fail

	if n.Public != "" {
		fmt.Fprintf(&b, "\nPeople reach this gateway at %s.\n\n", n.Public)
	} else {
		fmt.Fprintf(&b, "\nWhere will people reach this gateway? Until you answer, its links work only on this machine.\n"+
			"  Answer on the first-run page: %s/setup\n  Or run: %s\n\n", n.AdminURL, n.Command("setup"))
	}
	b.WriteString(n.More + "Ctrl-C stops the node.\n")

	text := "\n"
	for line := range strings.Lines(b.String()) {
		if line != "\n" {
			text += "  "
		}
		text += line
	}
	return text + "\n"
}

// Command returns the shell command that runs the binary with these arguments for this node.
func (n Node) Command(args string) string {
	if n.DataDir != "" {
		args += " --data-dir " + shell.Quote(n.DataDir)
	}
	return shell.Quote(n.Program) + " " + args
}

// openTo returns who can use the port, if no firewall prevents it.
func (l Listener) openTo() string {
	host, _, _ := net.SplitHostPort(l.Address)
	ip, _ := netip.ParseAddr(host) // invalid if the host is empty, which means all addresses
	switch {
	case host == "localhost" || ip.IsLoopback():
		return "this machine only"
	case l.Members:
		return "nodes with the cluster key"
	case ip.IsPrivate() || ip.IsLinkLocalUnicast():
		return "your network"
	default:
		return "everyone who can reach this machine"
	}
}
