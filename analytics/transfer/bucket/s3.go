package bucket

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
	"net/url"
	"os"
	"path"
	"strings"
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
}

// openBucket returns the bucket of a URL, which is http only for a service on the same machine. With
// lookup=host in the URL, as always at Alibaba Cloud, requests have the name of the bucket in the host.
func openBucket(address, credentialsFile string) (*s3, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrURL, err)
	}
	u.Host = strings.ToLower(u.Host) // the client recognizes providers and regions by it
	name, prefix, _ := strings.Cut(strings.Trim(u.Path, "/"), "/")
	if u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || name == "" || u.User != nil {
		return nil, ErrURL
	}
	creds := credentials.NewStatic("", "", "", credentials.SignatureAnonymous)
	if credentialsFile != "" {
		if data, err := os.ReadFile(credentialsFile); err == nil && bytes.IndexByte(data, 0) >= 0 {
			return nil, fmt.Errorf("bucket credentials: %s is in UTF-16; save it as UTF-8", credentialsFile)
		}
		creds = credentials.NewFileAWSCredentials(credentialsFile, "default")
		if _, err := creds.GetWithContext(nil); err != nil {
			return nil, fmt.Errorf("bucket credentials: %w", err)
		}
	}
	lookup := minio.BucketLookupPath
	if u.Query().Get("lookup") == "host" || s3utils.IsAliyunOSSEndpoint(*u) {
		lookup = minio.BucketLookupDNS
	}
	client, err := minio.New(u.Host, &minio.Options{Creds: creds, Secure: u.Scheme == "https", Region: u.Query().Get("region"), BucketLookup: lookup})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrURL, err)
	}
	if prefix != "" {
		prefix += "/"
	}
	return &s3{client, name, prefix}, nil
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
	o, err := b.client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	defer func() { _ = o.Close() }() // it was only read
	_, err = io.Copy(w, io.LimitReader(o, limit))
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
	for o := range b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}) {
		if o.Err != nil {
			return nil, o.Err
		}
		files[strings.TrimPrefix(o.Key, b.prefix)] = Object{o.Size, o.LastModified}
	}
	return files, nil
}

func (b *s3) Remove(ctx context.Context, name string) error {
	return b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
}

func (b *s3) Replace(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	return b.put(ctx, name, from, size, minio.PutObjectOptions{})
}

// mediaTypes are those of the files written here.
var mediaTypes = map[string]string{
	".parquet": "application/vnd.apache.parquet", ".csv": "text/csv", ".ndjson": "application/x-ndjson", ".json": "application/json",
}

// Add has the service check the condition (If-None-Match) when the object appears, so that of
// two nodes that add one key at once only one succeeds. A service without such conditions, such
// as Google's, replaces the object. Google's own condition can't be combined with S3's headers.
func (b *s3) Add(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	var o minio.PutObjectOptions
	o.SetMatchETagExcept("*")
	err := b.put(ctx, name, from, size, o)
	var res minio.ErrorResponse
	if errors.As(err, &res) && (res.StatusCode == http.StatusNotImplemented || res.Code == "NotImplemented") { // Alibaba's has status 400
		return b.Replace(ctx, name, from, size)
	}
	if errors.As(err, &res) && (res.StatusCode == http.StatusPreconditionFailed || res.Code == minio.PreconditionFailed) {
		return ErrExists
	}
	return err
}

// put has the service check what it receives against an MD5 sum.
func (b *s3) put(ctx context.Context, name string, from io.ReaderAt, size int64, o minio.PutObjectOptions) error {
	key := b.prefix + name
	o.ContentType, o.SendContentMd5, o.DisableMultipart = mediaTypes[path.Ext(name)], true, true
	// Google's service doesn't take the parts of this client.
	if size > partSize && !s3utils.IsGoogleEndpoint(*b.client.EndpointURL()) {
		return b.putParts(ctx, key, from, size, o)
	}
	_, err := b.client.PutObject(ctx, b.name, key, io.NewSectionReader(from, 0, size), size, o)
	return err
}

// putParts uploads an object in parts. Client.PutObject would do that too, but it sends
// the condition when the upload begins, and not when it completes.
func (b *s3) putParts(ctx context.Context, key string, from io.ReaderAt, size int64, o minio.PutObjectOptions) (err error) {
	core := minio.Core{Client: b.client}
	id, err := core.NewMultipartUpload(ctx, b.name, key, minio.PutObjectOptions{ContentType: o.ContentType})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil { // parts that are left are paid for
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
