package container

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// expiryOf returns when a storage service's signed URL expires, or the zero time if the URL doesn't say. If the URL contains more
// than one expiry time, the earliest counts.
func expiryOf(signed *url.URL) time.Time {
	query := map[string]string{}
	for name, values := range signed.Query() {
		query[strings.ToLower(name)] = values[0]
	}

	var named []time.Time

	// CloudFront, Docker Hub's CDN, and the older signatures of S3 and Google. A time in milliseconds doesn't fit in 32 bits, and
	// is ignored.
	if unix, err := strconv.ParseUint(query["expires"], 10, 32); err == nil {
		named = append(named, time.Unix(int64(unix), 0))
	}

	// Azure, which GitHub's registry uses.
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", time.DateOnly} {
		if end, err := time.Parse(layout, query["se"]); err == nil {
			named = append(named, end)
		}
	}

	// Version 4 of the signatures of S3 and Google.
	for _, prefix := range []string{"x-amz-", "x-goog-"} {
		signedAt, dateErr := time.Parse("20060102T150405Z", query[prefix+"date"])
		lifetime, lifetimeErr := strconv.ParseUint(query[prefix+"expires"], 10, 32)
		if dateErr == nil && lifetimeErr == nil {
			named = append(named, signedAt.Add(time.Duration(lifetime)*time.Second))
		}
	}

	if len(named) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(named, time.Time.Compare)
}
