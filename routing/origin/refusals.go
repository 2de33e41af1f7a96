package origin

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Refusal describes an origin that currently doesn't serve the files of a package.
type Refusal struct {
	PackageID string    `json:"package_id"`
	Origin    string    `json:"origin"` // see [Key]
	Path      string    `json:"path"`   // of the last request
	Status    int       `json:"status"` // of the last response; zero if none arrived in time
	Answer    string    `json:"answer"` // the response in words, see [Answer.Describe]
	Failover  bool      `json:"failover"`
	Since     time.Time `json:"since"`
	Retry     time.Time `json:"retry"` // when the next request is sent
}

// Host returns the host and port of the origin.
func (r *Refusal) Host() string { return strings.TrimPrefix(r.Origin, plain) }

// String returns, for example, "get.example.org answered 429 to /1.2/linux.tgz: rate limit or quota
// exceeded; retried at 17:20 UTC".
func (r *Refusal) String() string {
	return fmt.Sprintf("%s %s; retried at %s", r.Host(), r.Answer, r.Retry.UTC().Format("15:04 UTC"))
}

// FileChecks are the results of requests for files that clients download. One node sends the requests for the whole cluster.
type FileChecks struct {
	Changed  time.Time `json:"changed"`  // when this result was made; identifies it
	Origins  []string  `json:"origins"`  // that were asked for files, see [Key]
	Refusals []Refusal `json:"refusals"` // at most one for each package and origin

	Lacking []LackingFile `json:"lacking,omitempty"`
}

// LackingFile is a file that a package's mirror doesn't have.
type LackingFile struct {
	PackageID string `json:"package_id"`
	URL       string `json:"url"` // it may contain a secret key, so only nodes may see it
}

// fileChecks is an immutable index of [FileChecks], for fast lookups.
type fileChecks struct {
	FileChecks
	origins map[string]bool // that serve all files
	refused map[refusedKey]bool
	lacking map[LackingFile][]string // the queries of the lacking URLs, by the part before the query
}

type refusedKey struct{ packageID, origin string }

// SetFileChecks replaces the results of requests for files.
func (p *Pool) SetFileChecks(c FileChecks) {
	p.changingFiles.Lock()
	defer p.changingFiles.Unlock()
	p.storeFileChecks(c)
}

// ChangeFileChecks replaces a part of the results. The function "change" must not modify the lists that it receives.
func (p *Pool) ChangeFileChecks(change func(*FileChecks)) {
	p.changingFiles.Lock()
	defer p.changingFiles.Unlock()

	c := p.FileChecks()
	change(&c)
	c.Changed = time.Now().UTC()
	p.storeFileChecks(c)
}

func (p *Pool) storeFileChecks(c FileChecks) {
	f := &fileChecks{FileChecks: c, origins: map[string]bool{}, refused: map[refusedKey]bool{}, lacking: map[LackingFile][]string{}}
	for _, file := range c.Lacking {
		var query string
		file.URL, query, _ = strings.Cut(file.URL, "?")
		f.lacking[file] = append(f.lacking[file], query)
	}
	for _, o := range c.Origins {
		f.origins[o] = true
	}
	p.metrics.refusals.Reset()
	for _, r := range c.Refusals {
		delete(f.origins, r.Origin)
		f.refused[refusedKey{r.PackageID, r.Origin}] = true
		p.metrics.refusals.WithLabelValues(strconv.Itoa(r.Status)).Inc()
	}
	p.files.Store(f)
}

// FileChecks returns the latest results of requests for files.
func (p *Pool) FileChecks() FileChecks {
	if f := p.files.Load(); f != nil {
		return f.FileChecks
	}
	return FileChecks{}
}

// Serves reports whether an origin serves the files of a package. origin has the form that [At] returns. Serves takes no lock and
// allocates nothing.
func (p *Pool) Serves(packageID, origin string) bool {
	f := p.files.Load()
	return f == nil || len(f.refused) == 0 || !f.refused[refusedKey{packageID, Key(origin)}]
}

// Lacks reports whether a package's mirror is known to lack the file at a URL. The URL may end with further query parameters of a client.
// Lacks takes no lock and allocates nothing.
func (p *Pool) Lacks(packageID, url string) bool {
	f := p.files.Load()
	if f == nil || len(f.lacking) == 0 {
		return false
	}

	file, query, _ := strings.Cut(url, "?")
	for _, checked := range f.lacking[LackingFile{packageID, file}] {
		further, ok := strings.CutPrefix(query, checked)
		if checked == "" || ok && (further == "" || further[0] == '&') {
			return true
		}
	}
	return false
}

// Suspects returns a channel that receives origins whose front page starts or stops returning
// errors, so that their files are checked soon. Origins are dropped if the channel is full.
func (p *Pool) Suspects() <-chan string { return p.suspects }

// Responds reports whether an origin is watched, and its latest health check succeeded.
func (p *Pool) Responds(origin string) bool {
	p.health.mu.Lock()
	defer p.health.mu.Unlock()
	return p.watched.has(origin) && p.health.troubled[Key(origin)] == nil
}

// filesDecide reports whether a failed health check should be ignored, because only the front page returned an error while the
// origin still serves the files that clients download.
func (p *Pool) filesDecide(w *watch, err error) bool {
	var status statusError
	broken := w.path == "/" && errors.As(err, &status)
	if broken != w.broken {
		w.broken = broken
		select {
		case p.suspects <- Key(w.origin):
		default:
		}
	}
	f := p.files.Load()
	return broken && f != nil && f.origins[Key(w.origin)]
}
