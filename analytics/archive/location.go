package archive

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const amazonHost = "s3.amazonaws.com"

// bucketParams are the parameters of a bucket's URL.
var bucketParams = []string{"region", "lookup", privateNetworkParam, versionsExpireParam}

// location is what a URL says about a bucket.
type location struct {
	endpoint             url.URL // only scheme and host
	name, prefix, region string
	lookup               minio.BucketLookupType
	isS3                 bool // the URL begins with s3://
	isInPrivateNetwork   bool // see privateNetworkParam
	versionsExpire       bool // see versionsExpireParam
}

// parseLocation returns the location of a bucket's URL.
func parseLocation(address string, getenv func(string) string) (location, error) {
	u, err := url.Parse(address)
	if err != nil {
		return location{}, fmt.Errorf("%w: %w", ErrURL, err)
	}
	if u.Host == "" || u.User != nil {
		return location{}, ErrURL
	}

	var l location
	if u.Scheme == "s3" {
		l, err = parseS3(u, getenv)
	} else {
		l, err = parseHTTP(u)
	}
	if err != nil {
		return location{}, err
	}
	l.isInPrivateNetwork = u.Query().Get(privateNetworkParam) == "true"
	l.versionsExpire = u.Query().Get(versionsExpireParam) == "true"
	l.endpoint.Host = strings.ToLower(l.endpoint.Host) // the client recognizes providers and regions by the host
	if u.Query().Get("lookup") == "host" || s3utils.IsAliyunOSSEndpoint(l.endpoint) {
		l.lookup = minio.BucketLookupDNS
	}
	return l, nil
}

// parseHTTP returns the location of https://HOST/BUCKET/PREFIX. It also accepts http, which is meant for a
// service on the same machine.
func parseHTTP(u *url.URL) (location, error) {
	name, prefix, _ := strings.Cut(strings.Trim(u.Path, "/"), "/")
	if u.Scheme != "https" && u.Scheme != "http" || name == "" {
		return location{}, ErrURL
	}
	endpoint := url.URL{Scheme: u.Scheme, Host: u.Host}
	return location{endpoint: endpoint, name: name, prefix: prefix, region: u.Query().Get("region"), lookup: minio.BucketLookupPath}, nil
}

// parseS3 returns the location of s3://BUCKET/PREFIX. The environment may name its service and region.
func parseS3(u *url.URL, getenv func(string) string) (location, error) {
	const endpointRemedy = "for a service other than Amazon S3, set AWS_ENDPOINT_URL_S3 or use https://HOST/BUCKET"
	if err := s3utils.CheckValidBucketName(u.Host); err != nil || u.Port() != "" {
		return location{}, fmt.Errorf("%q is not a bucket name: use s3://BUCKET/PREFIX; %s", u.Host, endpointRemedy)
	}

	// Other programs take the endpoint as a parameter. Ignoring it would send the events to Amazon.
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return location{}, fmt.Errorf("invalid parameters in the s3:// URL: %w", err)
	}
	for name := range query {
		if !slices.Contains(bucketParams, name) {
			return location{}, fmt.Errorf("unknown parameter %q: an s3:// URL takes %s; %s", name, strings.Join(bucketParams, ", "), endpointRemedy)
		}
	}

	l := location{
		isS3:   true,
		name:   u.Host,
		prefix: strings.Trim(u.Path, "/"),
		region: cmp.Or(query.Get("region"), getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION")),
	}
	for _, variable := range []string{"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"} {
		if getenv(variable) == "" {
			continue
		}
		e, err := url.Parse(getenv(variable))
		valid := err == nil && (e.Scheme == "https" || e.Scheme == "http") && e.Host != ""
		if !valid || e.User != nil || strings.Trim(e.Path, "/") != "" {
			return location{}, fmt.Errorf("%s must be a URL without a path or password, such as https://s3.example.org", variable)
		}
		l.endpoint, l.lookup = url.URL{Scheme: e.Scheme, Host: e.Host}, minio.BucketLookupPath
		return l, nil
	}

	// The client replaces this host with the endpoint for the bucket's region.
	l.endpoint, l.lookup = url.URL{Scheme: "https", Host: amazonHost}, minio.BucketLookupAuto
	return l, nil
}

// Place returns an identifier that is the same for all URLs of one bucket and prefix, as [Open] reads them on this node. It
// returns "" for a directory or an invalid URL.
func Place(address string) string {
	l, err := parseLocation(address, os.Getenv)
	if err != nil {
		return ""
	}
	return l.place()
}

func (l location) place() string {
	host := strings.TrimSuffix(l.endpoint.Host, ":443")
	if s3utils.IsAmazonEndpoint(url.URL{Host: host}) {
		host = amazonHost // bucket names are unique across regions
	}
	return path.Join(host, l.name, l.prefix)
}
