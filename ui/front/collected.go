package front

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// Register registers the pages that tell the users of a program what its package collects. They are on the base domain,
// where no route can take their path.
func (p *Pages) Register(mux *http.ServeMux) {
	mux.Handle("GET "+page.CollectedDataPath+"{id}", page.WithHeaders(p.Handler(p.showCollected)))
}

func (p *Pages) showCollected(w http.ResponseWriter, r *http.Request) error {
	view := p.opts.Catalog()
	pkg := view.Package(r.PathValue("id"))
	if pkg == nil || !pkg.TakesTelemetry() || !pkg.TelemetrySettings().PublicPage {
		http.Error(w, "No package publishes what it collects at this URL. Its owner may have removed the page.", http.StatusNotFound)
		return nil
	}

	return p.serve(w, r, view, page.CollectedDataPath+pkg.ID, func() *content {
		c := collected{pkg: pkg, Recording: p.opts.Recording(), gateway: p.opts.Gateway(), org: view.Organization(pkg.Owner)}
		for e := range view.ErasuresOf(pkg.ID) {
			c.erased = append(c.erased, e.Variable)
		}

		return &content{
			Title:       "What " + pkg.Name + " collects",
			Description: "This page is generated from the settings of the server that receives the data.",
			Website:     pkg.Website,
			Heading:     "Telemetry",
			Answers:     []answer{c.variables(), c.identified(), c.kept(), c.seen(), c.optOut(), c.run()},
		}
	})
}

// collected has the facts about the telemetry of a package.
type collected struct {
	facts
	pkg    *catalog.Package
	erased []string // variables
}

func (c *collected) variables() answer {
	t := c.pkg.Telemetry

	text := "For each update check: the time, the program’s name and version, the operating system and the processor type"
	if c.pkg.Type == catalog.Event {
		text = "For each event: the time, the type of event, the version, the operating system and the processor type, and the program that sent it (User-Agent)"
	}
	text += ". If a web page sends it, also that page’s URL."
	if c.Located {
		text += " Where your IP address reveals them: country, city, network, and the company if the network belongs to one."
	}
	a := answer{Question: "What is recorded?", Text: []string{text}}

	a.List = slices.DeleteFunc(slices.Clone(t.Variables), func(name string) bool { return !t.Declares(name) || slices.Contains(c.erased, name) })
	if len(a.List) > 0 {
		a.Text = append(a.Text, "Also "+display.Plural(int64(len(a.List)), "variable", "variables")+". The server drops all others before it stores anything.")
	} else {
		a.Text = append(a.Text, "The server drops all other variables before it stores anything.")
	}
	return a
}

func (c *collected) identified() answer {
	const key = " The key is deleted when the month ends, so hashes of different months can’t be linked."
	a := answer{Question: "Is my installation identified?"}

	if name := c.pkg.Telemetry.InstallationID; name != "" {
		a.Text = []string{
			"The program sends an ID in the variable " + name + ", so that each installation counts once. Only a keyed hash of the ID is stored." + key,
			"Your IP address is not stored. A keyed hash of the address is stored only if a request has no ID.",
		}
	} else {
		a.Text = []string{"Your IP address is not stored. A keyed hash of it shows whether requests came from the same client." + key}
	}

	if c.Proxied {
		a.Text = append(a.Text, proxiedNote)
	}
	return a
}

func (c *collected) seen() answer {
	return answer{Question: "Who sees this?", Text: []string{c.readers(), "Anyone can see totals, such as the number of events. Maintainers can share other totals, for example by version."}}
}

func (c *collected) optOut() answer {
	how := cmp.Or(c.pkg.Telemetry.OptOut, "Set the environment variable DO_NOT_TRACK=1.")
	paragraphs := strings.FieldsFunc(how, func(r rune) bool { return r == '\n' })
	return answer{Question: "How do I opt out?", Text: append(paragraphs, "The server also doesn’t record requests with the header DNT: 1 or Sec-GPC: 1.")}
}

func (c *collected) run() answer {
	who := "An individual maintainer"
	if c.org != nil {
		who = c.org.Name
	}

	text := who + " collects this data at " + c.gateway.Host(c.pkg) + "."
	if c.org != nil && c.org.Website != "" {
		text += " Contact: " + c.org.Website
	}
	return answer{
		Question: "Who runs this?",
		Text:     []string{text, "The operator of " + c.gateway.Base() + " runs the server. Its status page:"},
		Link:     c.gateway.StatusURL(),
	}
}
