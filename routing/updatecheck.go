package routing

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

// updateResponse is the response to an update check.
type updateResponse struct {
	Version string `json:"version"`

	// URL is that of the file for the client's platform, or the package's website. It may be empty.
	URL string `json:"url,omitempty"`

	// The others are about the installed version. Security is nil if it is unknown whether that has a vulnerability.
	Security    *bool  `json:"security,omitempty"`
	Advisory    string `json:"advisory,omitempty"` // its ID
	AdvisoryURL string `json:"advisory_url,omitempty"`
	Fixed       string `json:"fixed,omitempty"`     // the first version without any of its vulnerabilities
	Withdrawn   string `json:"withdrawn,omitempty"` // the reason
}

// isUpdateCheck reports whether the route that matches is one for update checks.
func isUpdateCheck(rq *request) bool { return rq.kind == kindCheck }

// serveUpdateCheck responds to an installed program with the newest version, and records the
// installation.
func (g *Gateway) serveUpdateCheck(rq *request) {
	if rq.handleCORS() {
		return
	}
	if !rq.isGetOrHead() {
		rq.notAllowed("GET, HEAD, OPTIONS")
		return
	}

	found, err := g.newestVersion(rq)
	installed := rq.installedVersion()
	warned := g.addWarnings(&found, rq.match.Rule.Package, installed)
	if warned && err != nil {
		found.Version, err = installed, nil // the warning matters more than the update
	}

	if err != nil {
		rq.unavailable("The newest version is unknown at the moment. Try again later.")
	} else {
		rq.sendVersion(found)
	}
	g.recordDownload(rq, "", "")
}

// installedVersion returns the version that an update check names, or "".
func (rq *request) installedVersion() string {
	e := &event.Event{UserAgent: event.Cut(first(rq.r.Header["User-Agent"]), maxUserAgent)}
	rq.setClient(e)
	rq.setInstallation(e, &rq.match)
	return strings.ReplaceAll(e.Version, " ", "+") // which programs forget to escape
}

// addWarnings adds what is known about the installed version, and reports whether that must not be used.
func (g *Gateway) addWarnings(found *updateResponse, p *catalog.Package, installed string) bool {
	if installed == "" {
		return false
	}

	release, _, _ := strings.Cut(installed, "+")
	if w := cmp.Or(p.Withdrawal(installed), p.Withdrawal(release)); w != nil {
		found.Withdrawn = w.Reason
	}

	s := g.opts.Releases.Security(p, installed)
	if s.Verdict != releases.Unknown {
		found.Security = new(s.Verdict == releases.Affected)
	}
	if s.Verdict == releases.Affected {
		found.Advisory = s.Advisories[0].ID
		found.AdvisoryURL = s.Advisories[0].URL
		found.Fixed = s.Fixed
	}

	return found.Withdrawn != "" || s.Verdict == releases.Affected
}

// newestVersion returns the version that the route has, or that of the package's files.
func (g *Gateway) newestVersion(rq *request) (found updateResponse, err error) {
	rule := rq.match.Rule

	given := map[string]string{}
	for _, list := range [][]table.Var{rq.match.Extra, rq.match.Vars} {
		for _, v := range list {
			given[v.Name] = v.Value
		}
	}
	given["platform"] = cmp.Or(given["platform"], given["os"])
	given["os"] = cmp.Or(given["os"], given["platform"])

	version, file, err := g.opts.Latest.Newest(rq.r.Context(), rule.Package, rule.Route.LatestVersion, rule.Overrides, given)
	switch {
	case file == "":
		found.URL = rule.Package.Website
	case strings.HasPrefix(file, "//"): // on another domain
		found.URL = rq.scheme() + ":" + file
	default:
		found.URL = rq.url(file)
	}
	found.Version = version
	return found, err
}

// sendVersion sends the newest version: as text to clients that ask for it, otherwise as JSON.
func (rq *clientRequest) sendVersion(found updateResponse) {
	accept := strings.Join(rq.r.Header["Accept"], ",")
	if strings.Contains(accept, "text/plain") && !strings.Contains(accept, "json") {
		rq.sendMessage(http.StatusOK, found.Version)
		return
	}

	body, err := json.Marshal(found)
	if err != nil {
		panic(err) // strings can always be encoded
	}

	h := rq.w.Header()
	h["Content-Type"] = []string{"application/json"}
	h["X-Content-Type-Options"] = noSniff
	h["Cache-Control"] = noStore // every check must reach the gateway
	h["Content-Length"] = []string{strconv.Itoa(len(body) + 1)}
	rq.writeHeader(http.StatusOK)

	if rq.r.Method != http.MethodHead {
		_, _ = rq.w.Write(append(body, '\n')) // fails only if the client has disconnected
	}
}

// setInstallation sets the data of an update check. Of the variables, only the version and platform
// are recorded, because others may identify the installation.
func (rq *clientRequest) setInstallation(e *event.Event, m *table.Match) {
	e.Type = event.UpdateCheck

	set := variables.In(e.Variables)
	for _, v := range m.Vars {
		if name, ok := installationVariable(v.Name, m.Rule); ok {
			set.Add(name, v.Value)
		} else {
			// The path contains the value, so the route's template is recorded in its place.
			e.Path, _, _ = strings.Cut(m.Rule.Route.IncomingPath, "?")
		}
	}
	for _, v := range m.Extra {
		if name, ok := installationVariable(v.Name, m.Rule); ok {
			set.Add(name, v.Value)
		}
	}
	rq.setVariables(e, &set, m.Rule.Overrides)

	if e.Version == "" {
		e.Version = event.Cut(agentVersion(e, m.Rule), variables.MaxValue)
	}
}

// installationVariable returns the usual name for a variable of an update check, and whether it is recorded.
func installationVariable(name string, rule *table.Rule) (usual string, recorded bool) {
	switch text.Letters(name) {
	case "os":
		name = variables.Platform
	case "localversion", "currentversion", "installedversion", "appversion": // as Velopack, Tauri and Sparkle call it
		name = variables.Version
	}

	column := rule.Overrides[name]
	return name, variables.HasShape(name) || column == variables.Version || column == variables.Platform
}

// agentVersion returns the version of a program in its User-Agent, or "". The program's name may be
// written differently there: Electron removes spaces, and Sparkle keeps them. Feeds are read by
// libraries. If one sends a single unrelated name, it is its own.
func agentVersion(e *event.Event, rule *table.Rule) string {
	name, owner := text.Letters(rule.Package.Name), text.Letters(rule.Package.Owner)
	hasOneProduct := strings.Count(e.UserAgent, "/") == 1
	mayBeLibrary := rule.Route.OutgoingURL != nil && hasOneProduct

	firstVersion := "" // used if no product has the package's name
	before := ""       // the letters before the current slash
	for i, part := range strings.Split(e.UserAgent, "/") {
		version, _, _ := strings.Cut(part, " ")

		followsName := i > 0 && name != "" && strings.HasSuffix(before, name)
		if followsName {
			return version
		}

		if i == 1 {
			isUnknownProgram := e.ClientClass == "" && before != "mozilla" // not one like curl
			isLibrary := mayBeLibrary && !related(before, name) && !related(before, owner)
			if isUnknownProgram && !isLibrary {
				firstVersion = version
			}
		}

		before += text.Letters(part)
	}
	return firstVersion
}

// related reports whether one of two names begins with the other.
func related(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }
