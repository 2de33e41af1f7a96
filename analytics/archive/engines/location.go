package engines

import (
	"errors"
	"net/url"
	"path"
	"strings"
)

// Location is where an archive is.
type Location struct {
	Endpoint string // such as https://s3.example.org; empty for an s3:// URL or a directory
	Bucket   string // empty: Path is a directory
	Path     string // the prefix in the bucket
}

// ErrLocation is returned by [ParseLocation].
var ErrLocation = errors.New("the archive must be an absolute path, s3://BUCKET/PREFIX or https://HOST/BUCKET/PREFIX, as in --archive-url")

// ParseLocation returns the location of a value of --archive-url. It doesn't connect.
func ParseLocation(address string) (Location, error) {
	if path.IsAbs(address) {
		return Location{Path: path.Clean(address)}, nil
	}

	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return Location{}, ErrLocation
	}

	at := Location{Bucket: u.Host, Path: strings.Trim(u.Path, "/")}
	switch u.Scheme {
	case "s3":
	case "http", "https":
		at.Endpoint = u.Scheme + "://" + u.Host
		at.Bucket, at.Path, _ = strings.Cut(at.Path, "/")
	default:
		return Location{}, ErrLocation
	}
	if at.Bucket == "" {
		return Location{}, ErrLocation
	}
	return at, nil
}

func (l Location) path(folder string) string { return path.Join(l.Bucket, l.Path, folder) }

// uri returns the address of a folder, for engines that get the endpoint from their own settings.
func (l Location) uri(scheme, folder string) string {
	if l.Bucket == "" {
		scheme = "file"
	}
	return scheme + "://" + l.path(folder)
}

// url returns the address of a folder in a bucket, with its endpoint.
func (l Location) url(folder string) string {
	if l.Endpoint == "" {
		return l.uri("s3", folder) + "/"
	}
	return l.Endpoint + "/" + l.path(folder) + "/"
}
