package publiccounts

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/publiccounts/readings"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
)

// Channel is a service that publishes download counts.
type Channel struct {
	Key       string // the prefix of the IDs of this channel's counters
	Name      string
	Counts    string // what the service counts, as sentences
	HasTotals bool   // the service publishes an all-time total

	kind  kind
	fetch func(ctx context.Context, c *client, of string) (answer, error)

	hint string // follows the message that a name wasn't found; may be empty
	page string // URL prefix of the service's public pages; [Source.Of] is appended
	api  string // URL of the API
}

// kind is the form in which a service publishes its counts.
type kind struct {
	derive readings.Rule

	hasDays    bool // only the changes of an answer's days are stored
	atMidnight bool // days follow from the times of the readings, so these should be just after midnight
}

var (
	counter         = kind{derive: readings.Counter, atMidnight: true}
	series          = kind{derive: readings.Series, hasDays: true}
	seriesWithTotal = kind{derive: readings.SeriesWithTotal, hasDays: true}
	rollingSums     = kind{derive: readings.RollingSums}
)

// client sends the requests of one reading.
type client struct {
	*webapi.Client
	releases func(context.Context, *webapi.Client, releases.Project) ([]releases.Release, error)

	now      time.Time
	lastRead time.Time // zero: never

	hadDownloads bool // an earlier answer had the downloads of some day
}

// answer is what a service has said about a source.
type answer struct {
	readings.Reading // without its time

	versions map[string]int64   // of all time; may be nil
	releases []releases.Release // instead of a total; see [countFiles]
	note     string             // why there is nothing to count; may be empty
}

var (
	gitHub = &Channel{
		Key: "github", Name: "GitHub releases", page: "https://github.com/", api: "https://api.github.com",
		Counts:    "Requests for files of releases, without source code archives, checksums, signatures and the feeds of updaters. GitHub may list only the newest 1,000 releases. It publishes totals, so days are known from the first reading on.",
		HasTotals: true, kind: counter, fetch: fetchGitHub,
	}
	dockerHub = &Channel{
		Key: "dockerhub", Name: "Docker Hub", page: "https://hub.docker.com/r/", api: "https://hub.docker.com",
		Counts:    "Requests for manifests, including those of mirrors and automated checks. Docker Hub publishes a total, so days are known from the first reading on.",
		HasTotals: true, kind: counter, fetch: fetchDockerHub,
	}
	pypi = &Channel{
		Key: "pypi", Name: "PyPI", page: "https://pypi.org/project/", api: "https://pypistats.org",
		Counts: "Downloads of files from PyPI, without known mirrors, as published by pypistats.org.",
		kind:   series, fetch: fetchPyPI,
	}
	npm = &Channel{
		Key: "npm", Name: "npm", page: "https://www.npmjs.com/package/", api: "https://api.npmjs.org",
		Counts: "Downloads of package archives from the npm registry, including those of mirrors and build servers.",
		kind:   series, fetch: fetchNPM, hint: " npm counts a new package only after a day or two.",
	}
	homebrew = &Channel{
		Key: "homebrew", Name: "Homebrew", page: "https://formulae.brew.sh/formula/", api: "https://formulae.brew.sh/api/formula",
		Counts: brewCounts, kind: rollingSums, fetch: fetchHomebrew, hint: " For a cask, add --cask to the command.",
	}
	homebrewCask = &Channel{
		Key: "homebrew-cask", Name: "Homebrew Cask", page: "https://formulae.brew.sh/cask/", api: "https://formulae.brew.sh/api/cask",
		Counts: brewCounts, kind: rollingSums, fetch: fetchHomebrew,
	}
	crates = &Channel{
		Key: "crates", Name: "crates.io", page: "https://crates.io/crates/", api: "https://crates.io",
		Counts:    "Downloads of crate files, including those of mirrors and build servers.",
		HasTotals: true, kind: seriesWithTotal, fetch: fetchCrates,
	}
)

const brewCounts = "Installs by people who let Homebrew collect analytics. Homebrew publishes sums of 30, 90 and 365 days, which are divided evenly among the days of each month."

// channels lists every supported channel.
var channels = []*Channel{gitHub, dockerHub, pypi, npm, homebrew, homebrewCask, crates}
