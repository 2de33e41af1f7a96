package archive

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// Bucket is a bucket whose URL and keys an operator has typed. That person may have no access to the node's machine. So unlike
// [Open], a Bucket accepts no directory, and ignores the node's environment variables, profiles and roles.
type Bucket struct {
	URL                  string
	AccessKey, SecretKey string
}

var errBucketURL = errors.New("must be like https://HOST/BUCKET/PREFIX, or s3://BUCKET/PREFIX for Amazon S3")

// CheckURL returns an error if the URL is invalid. The error doesn't quote the URL, because somebody may have put keys in it.
func (b Bucket) CheckURL() error {
	_, err := b.location()
	return err
}

func (b Bucket) location() (location, error) {
	u, err := url.Parse(b.URL)
	switch {
	case path.IsAbs(b.URL):
		return location{}, errors.New("must be a bucket; for a directory, start the node with --archive-url")
	case err != nil || u.Fragment != "":
		return location{}, errBucketURL
	case u.User != nil:
		return location{}, errors.New("must not contain keys; enter them separately")
	}

	others, err := url.ParseQuery(u.RawQuery)
	for _, name := range bucketParams {
		others.Del(name)
	}
	if err != nil || len(others) > 0 {
		return location{}, fmt.Errorf("takes only the parameters %s; for a service other than Amazon S3, use https://HOST/BUCKET/PREFIX", strings.Join(bucketParams, ", "))
	}

	l, err := parseLocation(b.URL, func(string) string { return "" })
	if err != nil || s3utils.CheckValidBucketName(l.name) != nil {
		return location{}, errBucketURL
	}
	if path.Clean("/"+l.prefix) != "/"+l.prefix {
		return location{}, errors.New(`must not have "//", "/./" or "/../" in its prefix`)
	}
	return l, nil
}

// Place identifies the bucket and prefix like the function [Place], but ignores the environment. It is empty for an invalid URL.
func (b Bucket) Place() string {
	l, err := b.location()
	if err != nil {
		return ""
	}
	return l.place()
}

// Open returns the bucket as a destination whose errors don't contain the keys. It doesn't connect.
func (b Bucket) Open(transport http.RoundTripper) (Destination, error) {
	l, err := b.location()
	if err != nil {
		return nil, err
	}
	if b.AccessKey == "" || b.SecretKey == "" {
		return nil, errors.New("the bucket needs an access key and a secret key")
	}

	opened, err := l.open(credentials.NewStaticV4(b.AccessKey, b.SecretKey, ""), transport)
	if err != nil {
		return nil, errBucketURL
	}
	opened.client.SetS3EnableDualstack(!l.isS3) // as in openBucket
	opened.secrets = []string{b.SecretKey, b.AccessKey, url.QueryEscape(b.AccessKey)}
	return opened, nil
}

// redact removes secrets from the text of an error. Some services quote a key that they reject.
func redact(err error, secrets []string) error {
	if err == nil || len(secrets) == 0 {
		return err
	}

	text := err.Error()
	for _, secret := range secrets {
		text = strings.ReplaceAll(text, secret, "***")
	}
	return redactedError{text, err}
}

type redactedError struct {
	text  string
	cause error
}

func (e redactedError) Error() string { return e.text }
func (e redactedError) Unwrap() error { return e.cause }
