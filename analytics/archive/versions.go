package archive

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/tallygate/tallygate/analytics/status"
)

// A bucket with versions only hides what the node deletes. It would keep each month's salt, with which the holder of the passphrase
// can test addresses against the events. The node deletes no versions itself, because they may be the operator's protection against
// a thief who has the node's keys. It reports such a bucket until a lifecycle rule deletes them.

// versionsExpireParam is the parameter of a bucket's URL by which an operator confirms a rule that the node can't read or doesn't know.
const versionsExpireParam = "versions-expire"

// versionsTimeout limits the requests for a bucket's settings.
const versionsTimeout = 10 * time.Second

// What is known about a bucket that may keep deleted salts.
const (
	noRule      = "the bucket keeps old versions, and none of its lifecycle rules deletes those of the archive after a day"
	unknownRule = "the bucket keeps old versions, and the node can't read whether a lifecycle rule deletes them"
)

// noteVersions sets KeptVersions in the status after a round. Only an archive with a passphrase has salts.
func (a *Archive) noteVersions(ctx context.Context, next *status.Archive) {
	if a.opts.Passphrase == "" {
		return
	}

	kept, err := keptVersions(ctx, a.opts.Destination)
	if err != nil {
		a.log.Debug("cannot read whether the bucket keeps old versions; retrying with the next update", "err", err)
		return
	}
	next.KeptVersions = kept
}

// keptVersions returns why the destination may keep the salts that the node has deleted, or "". It fails if the bucket doesn't
// answer, but not if it refuses to.
func keptVersions(ctx context.Context, to Destination) (string, error) {
	switch to := to.(type) {
	case watchedDestination:
		return keptVersions(ctx, to.to)
	case *s3:
		ctx, cancel := context.WithTimeout(ctx, versionsTimeout)
		defer cancel()
		return to.keptVersions(ctx)
	}
	return "", nil
}

func (b *s3) keptVersions(ctx context.Context) (string, error) {
	if b.versionsExpire {
		return "", nil
	}
	client := b.client // keys that may write the archive often can't read these settings, so a refusal says nothing about the keys

	// R2 and Garage name a version for each upload although they keep none. Garage tells every key that it has no versioning.
	isR2 := strings.HasSuffix(client.EndpointURL().Hostname(), ".r2.cloudflarestorage.com")
	hasVersions := b.namesVersions.Load() && !isR2
	switch versioning, err := client.GetBucketVersioning(ctx, b.name); {
	case err == nil:
		hasVersions = versioning.Enabled() || versioning.Suspended() // suspending deletes no version
	case !isRefusal(err):
		return "", redact(err, b.secrets)
	}
	if !hasVersions {
		return "", nil
	}

	config, err := client.GetBucketLifecycle(ctx, b.name)
	switch {
	case err == nil && slices.ContainsFunc(config.Rules, b.deletesOldVersions):
		return "", nil
	case err == nil, minio.ToErrorResponse(err).Code == "NoSuchLifecycleConfiguration":
		return noRule, nil
	case isRefusal(err):
		return unknownRule, nil
	}
	return "", redact(err, b.secrets)
}

// deletesOldVersions reports whether a rule deletes all old versions of the salts after a day.
func (b *s3) deletesOldVersions(r lifecycle.Rule) bool {
	f, expiry := r.RuleFilter, r.NoncurrentVersionExpiration
	hasOtherFilter := !f.Tag.IsEmpty() || len(f.And.Tags) > 0 ||
		cmp.Or(f.ObjectSizeLessThan, f.ObjectSizeGreaterThan, f.And.ObjectSizeLessThan, f.And.ObjectSizeGreaterThan) != 0
	hasSalts := strings.HasPrefix(b.prefix+saltPrefix, cmp.Or(f.Prefix, f.And.Prefix, r.Prefix)) && !hasOtherFilter

	return r.Status == "Enabled" && hasSalts && expiry.NoncurrentDays == 1 && expiry.NewerNoncurrentVersions == 0
}

// isRefusal reports whether an error would recur: the keys lack a right, or the service doesn't know the request or answers it with
// something else.
func isRefusal(err error) bool {
	if _, isOtherAnswer := errors.AsType[xml.UnmarshalError](err); isOtherAnswer {
		return true
	}

	code := minio.ToErrorResponse(err).StatusCode
	isTemporary := code == 0 || code == http.StatusTooManyRequests || code >= http.StatusInternalServerError
	return !isTemporary || code == http.StatusNotImplemented
}
