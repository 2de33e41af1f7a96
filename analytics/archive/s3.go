package archive

import (
	"bytes"
	"context"
	"crypto/md5" // S3's check of transfers; nothing is protected by it
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// partSize is the size in bytes above which objects are uploaded in parts, and maxParts S3's
// limit for one object.
const (
	partSize = 64 << 20
	maxParts = 10_000
)

// s3 is a bucket, and the prefix of its keys that an operator chose.
type s3 struct {
	client *minio.Client
	name   string
	prefix string // empty, or with a slash at its end
	region string // empty if the service is asked for it
	signed bool   // whether client has credentials

	secrets   []string          // strings to remove from error texts
	transport http.RoundTripper // the transport of client; nil: the default

	// anonymous is a client without keys. It is set if s3.client uses the keys in the AWS_ variables, which may be meant for
	// another service. See [s3.do].
	anonymous       *minio.Client
	preferAnonymous atomic.Bool

	privacy privacy

	versionsExpire bool        // the URL has versionsExpireParam
	namesVersions  atomic.Bool // the service has named a version for the last upload
}

// openBucket returns the bucket of a URL; see [Open]. Requests put the bucket's name in the host name if the URL contains
// lookup=host, and always at Alibaba Cloud.
func openBucket(address, credentialsFile string) (*s3, error) {
	l, err := parseLocation(address, os.Getenv)
	if err != nil {
		return nil, err
	}

	var creds *credentials.Credentials
	switch {
	case credentialsFile != "":
		creds, err = fileCredentials(credentialsFile)
	case l.isS3:
		creds, err = ambientCredentials(l.region)
	default:
		creds = variableCredentials()
	}
	if err != nil {
		return nil, err
	}
	if l.isS3 && creds == nil {
		return nil, fmt.Errorf("bucket credentials: %s has no keys; add aws_access_key_id and aws_secret_access_key to its section [default]", credentialsFile)
	}

	b, err := l.open(creds, nil)
	if err != nil {
		return nil, err
	}
	if l.isS3 {
		// Use the same hosts as AWS's tools, because firewalls allow those hosts.
		b.client.SetS3EnableDualstack(isTrue("AWS_USE_DUALSTACK_ENDPOINT"))
	}

	keysMayBeUnrelated := b.signed && !l.isS3 && credentialsFile == ""
	if keysMayBeUnrelated {
		if b.anonymous, err = l.newClient(nil, nil); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// open returns the bucket at a location. Either argument may be nil.
func (l location) open(creds *credentials.Credentials, transport http.RoundTripper) (*s3, error) {
	client, err := l.newClient(creds, transport)
	if err != nil {
		return nil, err
	}

	b := &s3{client: client, name: l.name, region: l.region, signed: creds != nil, transport: transport, versionsExpire: l.versionsExpire}
	b.privacy.isTrusted = l.isInPrivateNetwork
	if l.prefix != "" {
		b.prefix = l.prefix + "/"
	}
	return b, nil
}

// newClient returns a client of the service. If creds is nil, its requests are anonymous.
func (l location) newClient(creds *credentials.Credentials, transport http.RoundTripper) (*minio.Client, error) {
	if creds == nil {
		creds = credentials.NewStatic("", "", "", credentials.SignatureAnonymous)
	}
	client, err := minio.New(l.endpoint.Host, &minio.Options{
		Creds: creds, Secure: l.endpoint.Scheme == "https", Region: l.region, BucketLookup: l.lookup, Transport: transport,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrURL, err)
	}
	return client, nil
}

// do runs an operation, and adds the remedy to its error.
//
// The AWS_ variables may be set for something else, such as a registry's credential helper, and services reject unknown keys
// even for a bucket that is open to everybody. So if the signing or the anonymous client is denied, do tries the other client.
// The client that isn't denied goes first from then on.
func (b *s3) do(operation func(*minio.Client) error) error {
	if b.anonymous == nil {
		return redact(b.explain(operation(b.client)), b.secrets)
	}

	clients := []*minio.Client{b.client, b.anonymous}
	if b.preferAnonymous.Load() {
		slices.Reverse(clients)
	}

	var signedErr error
	for _, client := range clients {
		err := operation(client)
		if !denied(err) {
			b.preferAnonymous.Store(client == b.anonymous)
			return b.explain(err)
		}
		if client == b.client {
			signedErr = err
		}
	}
	return b.explain(signedErr)
}

// denied reports whether other credentials might avoid an error. Services differ: some answer unknown or missing
// keys with 400, and some hide the bucket.
func denied(err error) bool {
	var res minio.ErrorResponse
	if !errors.As(err, &res) {
		return false
	}
	switch res.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden:
		return true
	case http.StatusBadRequest:
		return res.Code != minio.NotImplemented
	}
	return res.Code == minio.NoSuchBucket
}

// explain adds the remedy to an error about the region or the credentials.
func (b *s3) explain(err error) error {
	var res minio.ErrorResponse
	if !errors.As(err, &res) {
		return err
	}

	wrongRegion := b.region != "" && res.Region != "" && res.Region != b.region
	forbidden := res.StatusCode == http.StatusUnauthorized || res.StatusCode == http.StatusForbidden
	switch {
	case wrongRegion && (res.StatusCode == http.StatusMovedPermanently || res.StatusCode == http.StatusBadRequest):
		return fmt.Errorf("%w (the bucket is not in %s; put ?region=%s in its URL)", err, b.region, res.Region)
	case forbidden && !b.signed:
		return fmt.Errorf("%w (the request had no credentials; %s)", err, keysRemedy)
	case forbidden && b.anonymous != nil:
		return fmt.Errorf("%w (tried with the keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and without keys)", err)
	}
	return err
}

func (b *s3) Read(ctx context.Context, name string) ([]byte, error) {
	var text bytes.Buffer
	err := b.get(ctx, name, &text, 1<<20)
	return text.Bytes(), err
}

func (b *s3) Get(ctx context.Context, name string, w io.Writer) error {
	return b.get(ctx, name, w, math.MaxInt64)
}

func (b *s3) get(ctx context.Context, name string, w io.Writer, limit int64) error {
	err := b.do(func(client *minio.Client) error {
		o, err := client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
		if err != nil {
			return err
		}
		defer func() { _ = o.Close() }() // it was only read

		_, err = io.Copy(w, io.LimitReader(o, limit)) // safe to retry, because a denial comes before the first byte is written
		return err
	})

	var res minio.ErrorResponse
	if errors.As(err, &res) && res.StatusCode == http.StatusNotFound && res.Code != minio.NoSuchBucket {
		return fs.ErrNotExist
	}
	if errors.As(err, &res) && res.StatusCode == http.StatusForbidden {
		return fmt.Errorf("%w: %w", fs.ErrPermission, err)
	}
	return err
}

func (b *s3) List(ctx context.Context, prefix string) (map[string]Object, error) {
	files := map[string]Object{}
	err := b.do(func(client *minio.Client) error {
		for o := range client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}) {
			if o.Err != nil {
				return o.Err
			}
			files[strings.TrimPrefix(o.Key, b.prefix)] = Object{o.Size, o.LastModified}
		}
		return ctx.Err() // a canceled listing may end early without an error
	})
	if err != nil {
		return nil, err
	}
	return files, nil
}

func (b *s3) Remove(ctx context.Context, name string) error {
	return b.do(func(client *minio.Client) error {
		return client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
	})
}

func (b *s3) Replace(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	return b.put(ctx, name, from, size, minio.PutObjectOptions{})
}

// mediaTypes maps file extensions to the Content-Type of uploads.
var mediaTypes = map[string]string{
	".parquet": "application/vnd.apache.parquet", ".csv": "text/csv", ".ndjson": "application/x-ndjson", ".json": "application/json",
}

// Add asks the service to check If-None-Match when the upload completes. So if two nodes add the same key at once, only one
// succeeds. A service that doesn't support the condition, such as Google's, replaces the object. Google's own condition can't
// be combined with S3's headers.
func (b *s3) Add(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	var o minio.PutObjectOptions
	o.SetMatchETagExcept("*")
	err := b.put(ctx, name, from, size, o)
	var res minio.ErrorResponse
	if errors.As(err, &res) && (res.StatusCode == http.StatusNotImplemented || res.Code == "NotImplemented") { // Alibaba uses status 400
		return b.Replace(ctx, name, from, size)
	}
	if errors.As(err, &res) && (res.StatusCode == http.StatusPreconditionFailed || res.Code == minio.PreconditionFailed) {
		return ErrExists
	}
	return err
}

// put uploads an object, unless the bucket is public.
func (b *s3) put(ctx context.Context, name string, from io.ReaderAt, size int64, o minio.PutObjectOptions) error {
	if err := b.checkPrivate(ctx, privacyLifetime); err != nil {
		return err
	}
	return b.upload(ctx, name, from, size, o)
}

// upload sends an object with an MD5 sum, which the service verifies.
func (b *s3) upload(ctx context.Context, name string, from io.ReaderAt, size int64, o minio.PutObjectOptions) error {
	key := b.prefix + name
	o.ContentType, o.SendContentMd5, o.DisableMultipart = mediaTypes[path.Ext(name)], true, true
	return b.do(func(client *minio.Client) error {
		// Google's service doesn't accept this client's multipart uploads.
		if size > partSize && !s3utils.IsGoogleEndpoint(*client.EndpointURL()) {
			return b.putParts(ctx, minio.Core{Client: client}, key, from, size, o)
		}
		uploaded, err := client.PutObject(ctx, b.name, key, io.NewSectionReader(from, 0, size), size, o)
		if err == nil {
			b.namesVersions.Store(uploaded.VersionID != "" && uploaded.VersionID != "null")
		}
		return err
	})
}

// putParts uploads an object in parts. Client.PutObject would do that too, but it sends the If-None-Match condition when the
// upload begins, and not when it completes.
func (b *s3) putParts(ctx context.Context, core minio.Core, key string, from io.ReaderAt, size int64, o minio.PutObjectOptions) (err error) {
	id, err := core.NewMultipartUpload(ctx, b.name, key, minio.PutObjectOptions{ContentType: o.ContentType})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil { // the service charges for abandoned parts
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
			defer cancel()
			_ = core.AbortMultipartUpload(ctx, b.name, key, id)
		}
	}()
	var parts []minio.CompletePart
	length := max(int64(partSize), size/maxParts+1)
	for at := int64(0); at < size; at += length {
		n := min(length, size-at)
		sum := md5.New()
		if _, err := io.Copy(sum, io.NewSectionReader(from, at, n)); err != nil {
			return err
		}
		part, err := core.PutObjectPart(ctx, b.name, key, id, len(parts)+1, io.NewSectionReader(from, at, n), n,
			minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(sum.Sum(nil))})
		if err != nil {
			return err
		}
		parts = append(parts, minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag})
	}
	_, err = core.CompleteMultipartUpload(ctx, b.name, key, id, parts, o)
	return err
}
