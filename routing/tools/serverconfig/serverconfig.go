// Package serverconfig writes a routing table as the configuration of another web server, Caddy or nginx,
// so that the addresses of downloads keep working without Tallygate.
//
// Each host becomes a list of regular expressions for the path and query of a request, in the order in which the gateway tries its
// rules. The first match decides the response, usually a redirect. Images are proxied, because clients don't send their tokens to
// the host of a redirect. What a configuration can't express is listed in its first lines; see [Differences].
package serverconfig

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/table"
)

// Formats are the configurations that can be written.
var Formats = []string{"caddy", "nginx"}

// Options configure [Write].
type Options struct {
	Format string // one of Formats

	// Owners limits the configuration to these owners' hosts. If nil, the hosts of all owners are written, including the hosts
	// under the base domain, which belong to the cluster's operator.
	Owners []string

	// TokenServer returns where clients get tokens for a repository, or an empty realm if they
	// need none: see [container.TokenServers]. It is called once for each registry.
	TokenServer func(ctx context.Context, registry, repository string) (realm, service string, err error)
}

// site is a host of the configuration.
type site struct {
	name      string
	responses []response
	exprs     map[string]bool // of responses
	images    []image
	tokens    []response // responses to token requests, if any image requires a token
}

// response is the response to requests whose path and query match an expression.
type response struct {
	about string // the rule
	expr  string
	code  string // the status code, or "found", which means 302 for GET and HEAD, and 307 for other methods
	text  string // URL of a redirect, or body. $1 to $9 are groups of the expression
}

const found = "found"

// image is a repository, or several that a collection matches.
type image struct {
	about      string
	expr       string // path; group 1: the name, group 2: the path in the repository
	registry   string // URL without a path
	repository string // $1: the name
	token      bool
	gone       string // if set, the body of a response with status 410
}

// writer collects the sites and their differences from the gateway.
type writer struct {
	opts        Options
	ctx         context.Context
	sites       []*site
	differences []string
	listed      map[string]bool  // the differences
	realms      map[string]realm // by registry
}

// Write writes the configuration. It fails only if the format is unknown or writing to out fails.
func Write(ctx context.Context, out io.Writer, t *table.Table, o Options) error {
	if !slices.Contains(Formats, o.Format) {
		return fmt.Errorf("%q is not a format; use %s", o.Format, strings.Join(Formats, " or "))
	}
	w := &writer{opts: o, ctx: ctx, listed: map[string]bool{}, realms: map[string]realm{}}
	for _, h := range t.Hosts() {
		switch {
		case h.Kind() == table.StaticHost, h.Kind() == table.BaseHost: // these hosts need a node
		case o.Owners != nil && !slices.Contains(o.Owners, h.Owner()):
		case o.Owners != nil && h.Kind() != table.CustomHost:
			if len(h.Rules()) > 0 {
				w.differ(h.Name(), "not included, because it belongs to the operator of the gateway; tell its users your own domain")
			}
		default:
			w.host(h)
			w.missingOnHost(t, h)
			w.missingOrder(h)
		}
	}
	for _, former := range t.FormerBases() {
		w.differ("hosts under "+former, "not included, because that is a former base domain; add their names to the sites")
	}

	b := bufio.NewWriter(out)
	fmt.Fprintf(b, "%s%s configuration for the addresses of a Tallygate catalog.\n", comment, map[string]string{"caddy": "Caddy", "nginx": "nginx"}[o.Format])
	fmt.Fprintf(b, "%sTo count downloads, run: tallygate import --owner OWNER --follow %s\n", comment, rotatedLogs(o.Format))
	for _, line := range alwaysMissing {
		fmt.Fprintf(b, "%s%s\n", comment, line)
	}
	if len(w.differences) > 0 {
		fmt.Fprintf(b, "#\n%sOther differences:\n", comment)
		for _, d := range w.differences {
			fmt.Fprintf(b, "%s%s\n", difference, d)
		}
	}

	if o.Format == "nginx" {
		return errors.Join(w.nginx(b), b.Flush())
	}
	w.caddy(b)
	return b.Flush()
}

const (
	comment    = "# "
	difference = comment + "- "
)

// logPath returns the path of a server's access log. The server's Debian package creates the folder.
func logPath(format string) string { return "/var/log/" + format + "/tallygate.log" }

// rotatedLogs returns a pattern for the log and its older files. Caddy puts the time before their extension.
func rotatedLogs(format string) string { return strings.TrimSuffix(logPath(format), ".log") + "*" }

// Differences returns what a configuration lists as different from the gateway.
func Differences(config string) (list []string) {
	for line := range strings.Lines(config) {
		if !strings.HasPrefix(line, "#") {
			break
		}
		if d, ok := strings.CutPrefix(line, difference); ok {
			list = append(list, strings.TrimSuffix(d, "\n"))
		}
	}
	return list
}

// differ adds a difference between the configuration and the gateway.
func (w *writer) differ(what, how string) {
	if d := oneLine(what + ": " + how); !w.listed[d] {
		w.listed[d] = true
		w.differences = append(w.differences, d)
	}
}

// oneLine removes line breaks from a text, which would end the comment.
func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

// host adds a host, with its rules in the order in which the gateway tries them. If the host has a Python package index, the index
// comes before all routes whose own paths aren't below /simple/.
func (w *writer) host(h *table.Host) {
	s := &site{name: h.Name(), exprs: map[string]bool{}}
	if h.HasPixels() {
		s.add(response{about: "tracking pixels", expr: "^/a[.]png[?](?:.*&)?x-pxid=", code: "204"})
	}
	var later []response // after the package index
	var folders []response
	index := false
	for _, r := range h.Rules() {
		if r.HasMirrors() {
			w.differ(r.String(), "all clients get the general origin; mirrors are not used")
		}
		switch r.Kind {
		case table.ImageRule, table.CollectionRule:
			w.image(s, r)
			continue
		case table.PythonRule:
			index = true
			w.project(s, r)
			continue
		}
		w.missingOnRoute(r)
		list, err := w.route(r, withdrawalOfRoute(h, r))
		if err != nil {
			w.differ(r.String(), err.Error())
			continue
		}
		folders = append(folders, w.otherSlash(h, r)...)
		if h.HasPython() && !r.BelowSimple() {
			later = append(later, list...)
		} else {
			s.add(list...)
		}
	}
	if index {
		s.add(projects(h), response{about: "other Python projects", expr: "^/simple(?:[/?]|$)", code: "404"})
	}
	s.add(later...)
	s.add(folders...)
	if slices.ContainsFunc(s.images, func(i image) bool { return i.token }) {
		s.responses = slices.Concat(s.tokens, s.responses)
	} else {
		s.tokens = nil
	}
	w.sites = append(w.sites, s)
}

// add adds responses. It skips a response if the site already uses its expression.
func (s *site) add(list ...response) {
	for _, r := range list {
		if !s.exprs[r.expr] {
			s.exprs[r.expr] = true
			s.responses = append(s.responses, r)
		}
	}
}

var errGroups = errors.New("not included, because it has too many variables")
