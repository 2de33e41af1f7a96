package geo

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/oschwald/maxminddb-golang/v2"
	"github.com/prometheus/client_golang/prometheus"
)

// Errors of files that can't be used.
var (
	// ErrFormat is returned for a file that is not a MaxMind DB.
	ErrFormat = errors.New("is not a MaxMind DB (.mmdb) file")
	// ErrShape is returned for a MaxMind DB without countries and networks.
	ErrShape = errors.New("has no countries or networks in a supported format")
)

// sampledRecords is the number of records that are read to find out whether a file's format is
// supported.
const sampledRecords = 5000

// file is a database on disk. It is read again when it changes.
type file struct {
	path     string
	failures prometheus.Counter
	state    atomic.Pointer[fileState] // nil before the first attempt
}

// fileState is the result of the last attempt to read a file.
type fileState struct {
	db   *database   // the last version that could be read, or nil
	info os.FileInfo // nil: there was no file
	err  error
}

// load reads the file if it has changed since the last attempt. It reads it into memory instead of
// mapping it, because overwriting a mapped file in place ends the process with SIGBUS.
func (f *file) load() (changed bool, err error) {
	before := cmp.Or(f.state.Load(), &fileState{})
	now := &fileState{db: before.db}
	now.info, now.err = os.Stat(f.path)
	isStillMissing := now.err != nil && before.info == nil
	isNewError := before.err == nil && !errors.Is(now.err, os.ErrNotExist)
	switch {
	case isStillMissing && !isNewError:
		return false, now.err
	case now.err == nil && isUnchanged(before.info, now.info):
		return false, before.err
	}
	var data []byte
	if now.err == nil {
		data, now.err = os.ReadFile(f.path)
	}
	if now.err == nil {
		var db *database
		if db, now.err = parse(data); now.err == nil {
			now.db = db
		} else {
			now.err = fmt.Errorf("%s %w", f.path, now.err)
		}
	}
	f.state.Store(now)
	return true, now.err
}

// isUnchanged reports whether a file was neither replaced nor modified. before is nil if the file didn't exist.
func isUnchanged(before, now os.FileInfo) bool {
	if before == nil || !os.SameFile(before, now) {
		return false
	}
	return before.Size() == now.Size() && before.ModTime().Equal(now.ModTime())
}

func (f *file) status(now time.Time) Database {
	s := Database{File: f.path}
	if db := f.database(); db != nil {
		s.Type, s.Built = db.reader.Metadata.DatabaseType, db.reader.Metadata.BuildTime().UTC()
		s.Stale = now.Sub(s.Built) > MaxAge
		if s.Credit = readCredit(f.path); s.Credit == nil {
			s.Credit = creditOf(db.reader.Metadata)
		}
	}
	if state := f.state.Load(); state != nil && state.err != nil {
		s.Error = state.err.Error()
	}
	return s
}

// database is one version of a file, with a cache of decoded records. Many networks share a record:
// a country database has about 250 of them.
type database struct {
	reader *maxminddb.Reader
	cache  [1 << 12]atomic.Pointer[record]
}

type record struct {
	offset uintptr
	result Result
}

func parse(data []byte) (*database, error) {
	reader, err := maxminddb.OpenBytes(data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	db := &database{reader: reader}
	left := sampledRecords
	var broken error
	for result := range reader.Networks() {
		if err := result.Err(); err != nil {
			return nil, fmt.Errorf("is damaged: %w", err)
		}
		r, err := decode(result)
		switch {
		case err != nil:
			broken = err
		case r.Country != "" || r.ASN != 0 || r.UserType != "":
			return db, nil
		}
		if left--; left == 0 {
			break
		}
	}
	if broken != nil {
		return nil, fmt.Errorf("is damaged: %w", broken)
	}
	return nil, fmt.Errorf("%w (its type is %q)", ErrShape, reader.Metadata.DatabaseType)
}

// Credit is an attribution of network data, as its license requires it.
type Credit struct {
	Text string `json:"text"`
	URL  string `json:"url"`
}

// vendors are identified by a word in the database's type or description.
var vendors = []struct {
	word   string
	credit Credit
}{
	{"tallygate-asn", Credit{"Networks by RouteViews, DB-IP and NRO (CC BY 4.0)", "https://github.com/sapics/ip-location-db"}},
	{"dbip", Credit{"IP Geolocation by DB-IP", "https://db-ip.com/"}},
	{"db-ip", Credit{"IP Geolocation by DB-IP", "https://db-ip.com/"}},
	{"geolite", Credit{"This product includes GeoLite Data created by MaxMind", "https://www.maxmind.com/"}},
	{"ipinfo", Credit{"IP address data powered by IPinfo", "https://ipinfo.io/"}},
}

// creditSuffix is the suffix of the file that names a database's provider.
const creditSuffix = ".credit"

// readCredit reads the credit from FILE.credit, with the text in the first line and the link in the
// second, because not every database names its provider.
func readCredit(path string) *Credit {
	data, err := os.ReadFile(path + creditSuffix)
	if err != nil || len(data) > 1<<10 {
		return nil
	}
	text, link, _ := strings.Cut(strings.TrimSpace(string(data)), "\n")
	u, err := url.Parse(strings.TrimSpace(link))
	if err != nil || u.Scheme != "https" || text == "" {
		return nil
	}
	return &Credit{Text: strings.TrimSpace(text), URL: u.String()}
}

func creditOf(m maxminddb.Metadata) *Credit {
	text := m.DatabaseType
	for _, d := range m.Description {
		text += " " + d
	}
	return creditIn(text)
}

// creditIn returns the attribution for the provider that a text names, or nil.
func creditIn(text string) *Credit {
	text = strings.ToLower(text)
	for _, maker := range vendors {
		if strings.Contains(text, maker.word) {
			return &maker.credit
		}
	}
	return nil
}
