package front

import (
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// Recording is how this node records downloads.
type Recording struct {
	Retention time.Duration // of events; zero: forever
	Exported  bool          // events are copied to files that are never deleted automatically
	Archived  bool          // events are also in the archive, with the same retention
	Located   bool          // places or networks are looked up
	Proxied   bool          // clients connect to a proxy or load balancer

	ArchiveRetention *time.Duration // of the archive of any node, if it is longer; zero: forever
}

// answer is a reader's question, and what holds on this host. Each string of Text is a paragraph.
type answer struct {
	Question string
	Text     []string
	List     []string // names that follow the text
	Link     string   // may be empty
}

// facts are what the answers depend on.
type facts struct {
	Recording
	gateway page.Gateway
	org     *catalog.Organization // nil: the owner is a user, who isn't named

	origins []string // hosts to which clients are redirected
	events  bool     // programs send events
	npm     bool     // npm packages report installs
	checks  bool     // programs check for updates
	pixels  bool     // websites report views

	installers bool // the gateway serves install scripts
	heartbeats bool // update checks have an installation ID or further variables
}

const proxiedNote = "Requests reach the gateway through a proxy or load balancer. This page doesn’t cover what that stores."

// maxOrigins is the maximum number of named origins.
const maxOrigins = 5

// add includes a package in the facts.
func (f *facts) add(p *catalog.Package) {
	f.npm = f.npm || p.Type == catalog.NPM
	f.installers = f.installers || p.Installer != nil
	f.events = f.events || p.Type == catalog.Event
	if f.org == nil || !isPublic(p) {
		return
	}
	if p.Image != nil && !p.Image.AlwaysProxy && !p.Image.PlainHTTP {
		f.origin(p.Image.Registry)
	}
	for _, route := range p.Routes {
		if route.AlwaysProxy {
			continue // clients don't connect to its origin
		}
		_, rest, _ := strings.Cut(*route.OutgoingURL, "://")
		f.origin(rest[:strings.IndexAny(rest+"/", "/?#")])
	}
}

func (f *facts) origin(host string) {
	if host != "" && len(f.origins) < maxOrigins && !strings.ContainsAny(host, "{@") && !slices.Contains(f.origins, host) {
		f.origins = append(f.origins, host)
	}
}

func (f *facts) answers() []answer {
	return []answer{f.address(), f.recorded(), f.kept(), f.seen(), f.avoided(), f.run()}
}

func (f *facts) address() answer {
	use := "No. Your IP address is replaced by a keyed hash"
	if f.Located {
		use = "No. Your IP address is only used to look up your location and network, and then replaced by a keyed hash"
	}
	a := answer{Question: "Is my IP address stored?", Text: []string{
		use + ", which shows whether downloads in the same month came from the same client. The key is deleted when the month ends. Without it, nobody can find out whose hash it is. Logs contain no IP addresses.",
	}}
	others := "Most downloads are redirected to the server that hosts the file"
	if len(f.origins) > 0 {
		others += ", such as " + display.Enumerate(f.origins, "or")
	}
	a.Text = append(a.Text, others+". That server gets your IP address, too.")
	if f.Proxied {
		a.Text = append(a.Text, proxiedNote)
	}
	return a
}

func (f *facts) recorded() answer {
	text := "For each download: the time, URL, package and version, the program and operating system (User-Agent), the page with the link, and the hash"
	if f.Located {
		text += ". Also, where the address reveals them: country, city, network, and the company if the network belongs to one"
	}
	a := answer{Question: "What is recorded?", Text: []string{text + "."}}
	if f.installers {
		a.Text = append(a.Text, "If the environment variable CI is set, the installer says so in a header, and the download counts as automation. The server that hosts the file sees that header, too.")
	}
	if f.npm {
		a.Text = append(a.Text, "The install script of an npm package may report whether the environment variable CI is set.")
	}
	if f.events || f.npm {
		a.Text = append(a.Text, "Some programs also report installs or events, with data that their authors choose.")
	}
	if f.checks {
		a.Text = append(a.Text, "Some programs check this host for updates. These checks are recorded like downloads, except that only the program, its version and the operating system are kept from the URL and User-Agent. They show how many installations of each version are active. Because the hash changes every month, nobody can track an installation for longer than that.")
	}
	if f.heartbeats {
		a.Text = append(a.Text, "Some of these checks also include data that their authors choose, or an installation ID. Only a keyed hash of that ID is stored.")
	}
	if f.pixels {
		a.Text = append(a.Text, "Websites with a tracking pixel from this host report views in the same way.")
	}
	return a
}

func (f *facts) kept() answer {
	text := "Indefinitely."
	if f.Retention > 0 {
		days := display.Plural(int64(f.Retention/(24*time.Hour)), "day", "days")
		text = "For " + days + ", and up to 31 days longer in monthly files. Only daily totals are kept indefinitely, for example by version"
		if f.Located {
			text += ", country or company"
		}
		text += "."
	}
	a := answer{Question: "For how long?", Text: []string{text}}
	switch kept := f.ArchiveRetention; {
	case kept != nil && *kept == 0:
		a.Text = []string{"Indefinitely, in an archive."}
	case kept != nil:
		a.Text = []string{"For " + display.Plural(int64(*kept/(24*time.Hour)), "day", "days") + " in an archive, and up to 31 days longer in monthly files. Only daily totals are kept indefinitely."}
	case f.Archived:
		a.Text = append(a.Text, "The same records are also kept in a backup for the same period.")
	}
	if f.Exported {
		a.Text = append(a.Text, "Records are also exported every day to files, which are not deleted automatically.")
	}
	return a
}

// readers returns the sentence about who sees single records.
func (f *facts) readers() string {
	who := "The maintainer, people with whom the maintainer shares a package"
	if f.org != nil {
		who = "Members of " + f.org.Name
	}
	return who + " and the operator of the gateway can see and download these records, with their hashes."
}

func (f *facts) seen() answer {
	public := "Anyone can see how often a package was downloaded"
	if f.Located {
		public += ", and by how many companies last month"
	}
	return answer{Question: "Who sees this?", Text: []string{
		f.readers(),
		public + ". Maintainers can also share totals, for example by version.",
	}}
}

func (f *facts) avoided() answer {
	a := answer{Question: "How do I opt out?", Text: []string{
		"Send the header DNT: 1 or Sec-GPC: 1, for example with curl -H 'DNT: 1'. You get the same files, and the download is neither recorded nor counted. Browsers do so if you turn on “Do Not Track” or “Global Privacy Control”.",
		"If your program can’t send headers, download directly from the server that hosts the file.",
	}}
	if f.checks {
		a.Text = append(a.Text, "Update checks with these headers aren’t recorded either. If your program can’t send headers, try the environment variable DO_NOT_TRACK=1, or turn off its update checks.")
	}
	if f.npm {
		a.Text = append(a.Text, "For npm packages, set the environment variable DO_NOT_TRACK=1.")
	}
	return a
}

func (f *facts) run() answer {
	a := answer{Question: "Who runs this?"}
	switch {
	case f.org == nil:
		a.Text = []string{"The packages on this host are published by an individual maintainer."}
	case f.org.Website == "":
		a.Text = []string{f.org.Name + " publishes the packages on this host. It has not added a website."}
	default:
		a.Text = []string{f.org.Name + " publishes the packages on this host. Contact: " + f.org.Website}
	}
	a.Text = append(a.Text, "The operator of "+f.gateway.Base()+" runs the server that redirects and records downloads. Its status page:")
	a.Link = f.gateway.StatusURL()
	return a
}
