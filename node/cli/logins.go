package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// logins are the gateways that the user has logged in to.
type logins struct {
	Current  string  `json:"current,omitempty"` // URL of the gateway that commands use
	Gateways []login `json:"gateways"`

	file string
}

// login is a token, and the only URL to which it is sent.
type login struct {
	URL   string `json:"url"`
	User  string `json:"user"`
	Token string `json:"token"`
}

// errNoSettings is returned if the user's account has no configuration directory, as is common for service accounts.
var errNoSettings = errors.New("can't store logins")

// readLogins reads the user's logins. A missing file has none.
func readLogins() (*logins, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return nil, fmt.Errorf("%w: %w; use TALLYGATE_ADDR and TALLYGATE_TOKEN instead", errNoSettings, err)
	}
	l := &logins{file: filepath.Join(dir, "tallygate", "logins.json")}

	data, err := os.ReadFile(l.file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return l, nil
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errNoSettings, err)
	}
	if err := json.Unmarshal(data, l); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; delete it and run `tallygate login` again", l.file, err)
	}
	return l, nil
}

// save replaces the file with one that only its user can read.
func (l *logins) save() error {
	data, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(l.file), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(l.file, append(data, '\n'))
}

// at returns the login with exactly this URL, or zero.
func (l *logins) at(adminURL string) login {
	return slicesx.Find(l.Gateways, func(g login) bool { return g.URL == adminURL })
}

// named returns the login that a domain or URL stands for, or zero. If gateway includes no path, it also matches a login at
// another path, provided that only one login has the same host, port and (if given) scheme.
func (l *logins) named(gateway string) login {
	wanted, err := parseGateway(gateway)
	if err != nil {
		return login{}
	}

	var onHost []login
	for _, g := range l.Gateways {
		stored, err := url.Parse(g.URL)
		sameHost := err == nil && stored.Host == wanted.Host && (wanted.Scheme == "" || stored.Scheme == wanted.Scheme)
		if sameHost && stored.Path == wanted.Path {
			return g
		}
		if sameHost {
			onHost = append(onHost, g)
		}
	}
	if len(onHost) == 1 && wanted.Path == "" {
		return onHost[0]
	}
	return login{}
}

// use stores a login and makes it the current one.
func (l *logins) use(g login) {
	l.remove(g.URL)
	l.Current, l.Gateways = g.URL, append(l.Gateways, g)
}

// remove forgets a login. If it was the current login, no other login is selected in its place, so that no command changes a
// different gateway by surprise.
func (l *logins) remove(adminURL string) {
	l.Gateways = slices.DeleteFunc(l.Gateways, func(g login) bool { return g.URL == adminURL })
	if l.Current == adminURL {
		l.Current = ""
	}
}

func (l *logins) urls() []string {
	return slicesx.Map(l.Gateways, func(g login) string { return g.URL })
}

// hint returns the end of a message that names the stored logins, if there are any.
func (l *logins) hint() string {
	if len(l.Gateways) == 0 {
		return ""
	}
	return "; you are logged in to " + strings.Join(l.urls(), ", ")
}
