package archive

import "regexp"

// hostedBucket matches URLs whose host includes the bucket's name, as shown by Amazon, Backblaze, Wasabi, Scaleway, Hetzner and
// DigitalOcean. It captures the bucket, the service's host, and the rest of the URL.
var hostedBucket = regexp.MustCompile(`^https://([a-z0-9.-]+)\.(` +
	`s3(?:[.-][a-z0-9-]+)?\.(?:amazonaws\.com|backblazeb2\.com|wasabisys\.com|scw\.cloud)|` +
	`[a-z0-9]+\.(?:your-objectstorage|digitaloceanspaces)\.com)([/?].*)?$`)

// PathStyle rewrites https://BUCKET.HOST/PREFIX as https://HOST/BUCKET/PREFIX, if HOST is a known service. PREFIX would
// otherwise be mistaken for the bucket's name. Other URLs are returned unchanged.
func PathStyle(address string) string {
	return hostedBucket.ReplaceAllString(address, "https://$2/$1$3")
}
