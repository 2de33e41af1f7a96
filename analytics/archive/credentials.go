package archive

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// metadataTimeout limits a request to the metadata service for the machine's IAM role. Outside AWS, such requests often hang.
	metadataTimeout = 5 * time.Second
	stsTimeout      = 30 * time.Second

	// renewalPause is the time between attempts to renew keys that are still valid.
	renewalPause = time.Minute

	// placeholderKey is the dummy access key that mc, the MinIO client, writes to a new configuration.
	placeholderKey = "YOUR-ACCESS-KEY-HERE"

	keysRemedy = "set --archive-credentials or --export-credentials to an AWS credentials file, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
)

// credentialSource is a place in which to look for keys.
type credentialSource struct {
	name     string // for errors
	provider credentials.Provider

	// chosen is set if the operator has configured this source. Its failure then ends the search, because the
	// next source would be another identity, with other rights.
	chosen bool
}

// credentialChain returns the keys of the first source that provides any. minio's own chain discards all errors and continues
// without keys, so that every mistake looks like "Access Denied".
//
// It isn't safe for concurrent use; [credentials.Credentials] calls it under a lock.
type credentialChain struct {
	sources []credentialSource

	current credentials.Provider // the provider that returned keys; nil at first
	keys    credentials.Value
	retryAt time.Time // when to retry a failed renewal
}

func (c *credentialChain) IsExpired() bool {
	if now := time.Now(); now.Before(c.retryAt) && now.Before(c.keys.Expiration) {
		return false
	}
	return c.current == nil || c.current.IsExpired()
}

func (c *credentialChain) Retrieve() (credentials.Value, error) {
	return c.RetrieveWithCredContext(nil)
}

func (c *credentialChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	err := c.search(cc)
	if err == nil {
		return c.keys, nil
	}

	// Temporary keys are renewed well before they expire, so a short outage of their source costs nothing.
	if now := time.Now(); now.Before(c.keys.Expiration) {
		c.retryAt = now.Add(renewalPause)
		return c.keys, nil
	}
	return credentials.Value{}, err
}

// search tries the sources in order, and sets c.keys. Its errors don't wrap their cause, because callers would mistake a
// missing credentials file for a missing object.
func (c *credentialChain) search(cc *credentials.CredContext) error {
	var tried []string
	for _, source := range c.sources {
		keys, err := source.provider.RetrieveWithCredContext(cc)
		complete := keys.AccessKeyID != "" && keys.AccessKeyID != placeholderKey && keys.SecretAccessKey != ""
		if err == nil && complete {
			c.current, c.keys = source.provider, keys
			return nil
		}

		switch {
		case source.chosen && err != nil:
			return fmt.Errorf("cannot get bucket credentials from %s: %s", source.name, err.Error())
		case source.chosen:
			return fmt.Errorf("cannot get bucket credentials from %s: it needs both an access key ID and a secret access key", source.name)
		case err != nil && !errors.Is(err, os.ErrNotExist):
			tried = append(tried, source.name+" ("+err.Error()+")")
		default:
			tried = append(tried, source.name)
		}
	}
	return fmt.Errorf("found no bucket credentials in %s; give the machine or pod a role, or %s; for a bucket without keys, use https://HOST/BUCKET",
		strings.Join(tried, ", "), keysRemedy)
}

// fileCredentials returns the keys in the [default] section of a file, or nil if that section contains no access key. The file
// is read again for each request, so keys can be replaced while the node runs.
func fileCredentials(file string) (*credentials.Credentials, error) {
	if data, err := os.ReadFile(file); err == nil && bytes.IndexByte(data, 0) >= 0 {
		return nil, fmt.Errorf("bucket credentials: %s is in UTF-16; save it as UTF-8", file)
	}

	provider := &credentials.FileAWSCredentials{Filename: file, Profile: "default"}
	keys, err := provider.RetrieveWithCredContext(nil)
	if err != nil {
		return nil, fmt.Errorf("bucket credentials: %w", err)
	}
	if keys.AccessKeyID == "" {
		return nil, nil
	}
	return credentials.New(&credentialChain{sources: []credentialSource{{name: file, provider: provider, chosen: true}}}), nil
}

// variableCredentials returns the keys in the AWS_ variables, or nil unless both are set.
func variableCredentials() *credentials.Credentials {
	keys, err := new(credentials.EnvAWS).RetrieveWithCredContext(nil)
	if err != nil || keys.SignerType.IsAnonymous() {
		return nil
	}
	return credentials.NewStaticV4(keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken)
}

// ambientCredentials returns the keys that the environment offers, searching in the same order as the AWS SDK for Go. MinIO's
// variables and file come before the machine's role. Nothing is fetched until the first request.
func ambientCredentials(region string) (*credentials.Credentials, error) {
	sources := []credentialSource{
		{"the AWS_ variables", &credentials.EnvAWS{}, isSet("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")},
	}

	// minio's IAM provider chooses between web identity, the container's role and the instance's role by itself. The code below
	// checks the same environment variables as that provider.
	remote, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	remote.DisableKeepAlives = true // the next request is an hour away
	if isSet("AWS_WEB_IDENTITY_TOKEN_FILE") {
		sts := &credentials.IAM{
			Client:   &http.Client{Transport: remote, Timeout: stsTimeout},
			Endpoint: cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL")),
			Region:   region,
		}
		sources = append(sources, credentialSource{"the web identity (AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN)", sts, true})
	}

	profile := fmt.Sprintf("the AWS profile %q", cmp.Or(os.Getenv("AWS_PROFILE"), "default"))
	sources = append(sources,
		credentialSource{profile, &credentials.FileAWSCredentials{}, isSet("AWS_PROFILE", "AWS_SHARED_CREDENTIALS_FILE")},
		credentialSource{"the MINIO_ variables", &credentials.EnvMinio{}, false},
		credentialSource{"the configuration of mc", &credentials.FileMinioClient{}, false},
	)

	// Bypass any HTTP proxy: it would answer with its own role, or see the keys.
	local := remote.Clone()
	local.Proxy = nil
	role := &credentials.IAM{Client: &http.Client{Transport: local, Timeout: metadataTimeout}}
	switch {
	case isSet("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"):
		sources = append(sources, credentialSource{"the container's role", role, true})
	case !isTrue("AWS_EC2_METADATA_DISABLED"):
		role.Endpoint = strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
		sources = append(sources, credentialSource{"the instance's role", role, false})
	}
	return credentials.New(&credentialChain{sources: sources}), nil
}

// isSet reports whether any of the environment variables has a value.
func isSet(names ...string) bool {
	for _, name := range names {
		if os.Getenv(name) != "" {
			return true
		}
	}
	return false
}

func isTrue(name string) bool { return strings.EqualFold(os.Getenv(name), "true") }
