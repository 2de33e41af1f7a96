package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/tallygate/tallygate/routing/address"
	"github.com/tallygate/tallygate/routing/table"
)

// usualData is the default data directory of `tallygate run`. packagedData is the data directory of the Linux
// packages; tests replace it.
const usualData = "./data"

var packagedData = "/var/lib/tallygate"

// dataDir returns the default data directory of commands. It is ./data, unless only the directory of the Linux packages exists.
func dataDir() string {
	if _, err := os.Stat(usualData); err != nil {
		if _, err := os.Stat(packagedData); err == nil {
			return packagedData
		}
	}
	return usualData
}

// localNode returns the default data directory that contains a node's data, or "". The node needn't be running. A directory that
// this user may not read is assumed to contain a node's data.
func localNode() string {
	for _, dir := range []string{usualData, packagedData} {
		if _, err := os.Stat(filepath.Join(dir, "node.id")); err == nil || errors.Is(err, fs.ErrPermission) {
			return dir
		}
	}
	return ""
}

// namesDataDir reports whether a flag or a variable has set the data directory.
func namesDataDir(parsed *kong.Context) bool {
	byFlag := slices.ContainsFunc(parsed.Path, func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == "data-dir" })
	return byFlag || os.Getenv("TALLYGATE_DATA_DIR") != ""
}

// selectGateway completes Addr and Token from the stored logins. Flags, environment variables and a local node's data directory
// take precedence.
func (c *remote) selectGateway() error {
	complete := c.Addr != "" && c.Token != ""
	local := c.Addr == "" && (c.namedData || localNode() != "")
	if complete || local {
		return nil
	}

	stored, err := readLogins()
	if errors.Is(err, errNoSettings) {
		return nil
	}
	if err != nil {
		return err
	}

	found := stored.at(stored.Current)
	if c.Addr != "" {
		found = stored.named(c.Addr)
	}
	switch {
	case found.URL != "":
		c.Addr = found.URL
		if c.Token == "" {
			c.Token, c.loginUser = found.Token, found.User
		}
	case c.Addr != "":
		return usage("--addr requires --token or TALLYGATE_TOKEN, or a login to that gateway with `tallygate login`%s", stored.hint())
	case len(stored.Gateways) > 0:
		return fmt.Errorf("no gateway is selected; select one with `tallygate login GATEWAY`%s", stored.hint())
	}
	return nil
}

// parseGateway reads a domain or a URL as people write it. The result has only a host, and the scheme and path
// if they were given.
func parseGateway(text string) (*url.URL, error) {
	text = table.ASCIIHost(strings.TrimSpace(text))
	hasScheme := strings.Contains(text, "://")
	if !hasScheme {
		text = "//" + text
	}

	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil {
		return nil, errNoGateway
	}
	knownScheme := u.Scheme == "http" || u.Scheme == "https"
	wholeName := strings.ContainsAny(u.Hostname(), ".:") || isLoopback(u)
	if hasScheme && !knownScheme || !hasScheme && !wholeName {
		return nil, errNoGateway
	}

	usualPort := map[string]string{"http": ":80", "https": ":443", "": ":443"}[u.Scheme]
	return &url.URL{Scheme: u.Scheme, Host: strings.TrimSuffix(strings.ToLower(u.Host), usualPort), Path: strings.TrimRight(u.Path, "/")}, nil
}

var errNoGateway = errors.New("must be a URL, such as https://gate.example.org:8090, or a domain, such as get.example.org")

func isLoopback(u *url.URL) bool {
	ip, _ := netip.ParseAddr(u.Hostname()) // the zero address for a name
	return ip.IsLoopback() || u.Hostname() == "localhost"
}

// adminURLs returns the possible URLs of a gateway's API, the most likely first. All of them are on the gateway's host. They use
// HTTPS, unless gateway names another scheme or is this machine.
func adminURLs(gateway *url.URL) (urls []string) {
	var paths []string
	for p := gateway.Path; len(p) > 1; p = path.Dir(p) { // people paste the URL of any page
		paths = append(paths, p)
	}
	paths = append(paths, "")
	if !slices.Contains(paths, address.AdminPath) {
		paths = slices.Insert(paths, len(paths)-1, address.AdminPath)
	}

	schemes := []string{"https"}
	if gateway.Scheme == "http" || gateway.Scheme == "" && isLoopback(gateway) {
		schemes = []string{"http", "https"}
	}
	for _, scheme := range schemes {
		for _, p := range paths {
			urls = append(urls, (&url.URL{Scheme: scheme, Host: gateway.Host, Path: p}).String())
		}
	}
	return urls
}

// searchTime limits the search for a gateway's API.
const searchTime = 15 * time.Second

// findAPI returns the admin URL of a gateway. It sends no token.
func findAPI(ctx context.Context, gateway *url.URL) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()

	var unreachable error
	answered, candidates := false, adminURLs(gateway)
	for _, candidate := range candidates {
		found, err := hasAPI(ctx, candidate)
		if found {
			return candidate, nil
		}
		answered, unreachable = answered || err == nil, cmp.Or(unreachable, err)
	}

	const remedy = "use the URL at which you open the admin pages"
	if !answered {
		return "", fmt.Errorf("can't reach %s: %w; %s", gateway.Host, unreachable, remedy)
	}
	return "", fmt.Errorf("found no Tallygate API at %s; %s", strings.Join(candidates, ", "), remedy)
}

// hasAPI reports whether a URL asks for a token in the way that nodes of all versions do.
func hasAPI(ctx context.Context, adminURL string) (bool, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, adminURL+"/v1/audit", nil)
	if err != nil {
		return false, err
	}
	req.Header.Set("DNT", "1") // if a download route matches the path, this probe must not be tracked
	req.Close = true

	resp, err := (&http.Client{CheckRedirect: noRedirects}).Do(req)
	if err != nil {
		return false, errors.Unwrap(err) // without the path of this request
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusUnauthorized && mediaType(resp) == "application/problem+json", nil
}

// wrongPath returns an error if a response shows that the API isn't at Addr. The error has the right URL if the
// host has the API at another path.
func (c *remote) wrongPath(ctx context.Context, r *http.Response) error {
	fromAPI := r.Header.Get("X-Request-Id") != "" && strings.HasSuffix(mediaType(r), "json")
	misdirected := mediaType(r) == "text/html" || r.StatusCode >= 300 && r.StatusCode <= http.StatusMethodNotAllowed
	if fromAPI || !misdirected {
		return nil
	}
	if found, _ := hasAPI(ctx, c.Addr); found { // Addr is right, so the original request's error is more useful
		return nil
	}

	gateway, err := parseGateway(c.Addr)
	if err != nil {
		return nil // a URL with a password, which isn't searched
	}
	right, err := findAPI(ctx, gateway)
	switch {
	case err == nil:
		return usage("the API isn't at %s, but at %s; use that URL in --addr or TALLYGATE_ADDR, or run `tallygate login %[2]s`", c.Addr, right)
	case r.StatusCode == http.StatusNotFound && mediaType(r) != "text/html": // proxyError explains pages
		return fmt.Errorf("%s answered %s: %w", c.Addr, r.Status, err)
	}
	return nil
}
