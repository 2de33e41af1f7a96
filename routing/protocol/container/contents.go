package container

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Content is what a repository contains. The zero value means that this is unknown.
type Content struct {
	IsKnown, IsChart bool

	// Version is set for a chart that Helm finds only if a command names its version.
	Version string
}

const (
	chartManifest = "application/vnd.oci.image.manifest.v1+json"
	helmConfig    = "application/vnd.cncf.helm.config.v1+json"

	contentTTL     = 24 * time.Hour
	contentPause   = 5 * time.Minute  // after a failure, or while the repository is empty
	contentTimeout = 30 * time.Minute // includes the wait for the registry's other repositories
)

// Contents finds out which repositories contain Helm charts, so that pages can show the right command. It asks a registry only
// about the packages that somebody looks at. It is safe for concurrent use. A nil Contents knows nothing.
type Contents struct {
	handler *Handler          // with the rate limit of [Lookups]
	turns   *origin.HostLimit // one repository at a time, so that the first answers come soon
	known   *origin.Cache[endpoint, Content]
	changes atomic.Uint64
}

// NewContents returns Contents with the origins and the stored credentials of the handler. Close ends its requests.
func (h *Handler) NewContents() *Contents {
	return &Contents{
		handler: h.NewLookups().handler,
		turns:   origin.NewHostLimit(1),
		known:   origin.NewCache(origin.CacheOptions[endpoint, Content]{Limit: maxRepositories, Timeout: contentTimeout, Pause: contentPause}),
	}
}

// Close cancels all requests, and returns when they have ended.
func (c *Contents) Close(context.Context) error {
	c.known.Close()
	return nil
}

// Changes returns a number that grows whenever something changes about a chart, for those who cache pages.
func (c *Contents) Changes() uint64 {
	if c == nil {
		return 0
	}
	return c.changes.Load()
}

// Of returns what the repository of an image package contains. It doesn't block, but starts a lookup if that is due.
func (c *Contents) Of(p *catalog.Package) Content {
	if c == nil || p.Image == nil {
		return Content{}
	}

	ep := resolve(p.Image.Registry, p.Image.Repository, p.Image.PlainHTTP)
	known := c.known.Entry(ep)
	if time.Now().Before(known.Until) {
		return known.Value
	}

	_, _ = c.known.Refresh(context.Background(), ep, known, 0, 0, func(ctx context.Context) (Content, time.Duration, error) {
		content, err := c.read(ctx, ep.host, p)
		if err == nil && content != known.Value && (content.IsChart || known.Value.IsChart) {
			c.known.Put(ep, content, contentTTL) // before pages notice the change
			c.changes.Add(1)
		}
		return content, contentTTL, err
	})
	return known.Value
}

// read looks at one version of a repository.
func (c *Contents) read(ctx context.Context, host string, p *catalog.Package) (Content, error) {
	release, err := c.turns.Take(ctx, host, 1)
	if err != nil {
		return Content{}, err
	}
	defer release()

	as := ""
	tags, err := c.handler.AskTags(ctx, p.Image, as)
	if errors.Is(err, ErrDenied) && p.Image.ServeStored {
		as = p.Owner
		tags, err = c.handler.AskTags(ctx, p.Image, as)
	}
	switch {
	case err != nil:
		return Content{}, err
	case len(tags) == 0:
		return Content{}, ErrMissing
	}

	tag := typicalTag(tags)
	if tag == "" {
		return Content{IsKnown: true}, nil // Helm tags each chart with its version
	}

	content, err := c.readVersion(ctx, p.Image, as, tag)
	if content.IsChart && !helmVersion.MatchString(tag) {
		content.Version = strings.ReplaceAll(tag, "_", "+")
	}
	return content, err
}

// helmVersion matches the tags among which Helm chooses if a command names no version.
var helmVersion = regexp.MustCompile(`^\d+\.\d+\.\d+(_[\w.-]+)?$`)

// typicalTag returns the highest version, and prefers the plain ones, or "". A repository of images may also hold a chart, with a
// tag such as 1.2.0-helm.
func typicalTag(tags []string) string {
	for _, fits := range []func(string) bool{helmVersion.MatchString, versioning.IsPlainRelease, versioning.IsVersion} {
		if fitting := slices.DeleteFunc(slices.Clone(tags), func(tag string) bool { return !fits(tag) }); len(fitting) > 0 {
			return slices.MaxFunc(fitting, versioning.Compare)
		}
	}
	return ""
}

// readVersion fetches a manifest only if its type fits a chart, because registries count that as a pull.
func (c *Contents) readVersion(ctx context.Context, image *catalog.Image, as, tag string) (Content, error) {
	head, err := c.handler.lookUpManifest(ctx, image, as, http.MethodHead, tag)
	if err != nil {
		return Content{}, err
	}
	discard(head)
	if !strings.HasPrefix(head.Header.Get("Content-Type"), chartManifest) {
		return Content{IsKnown: true}, nil
	}

	resp, err := c.handler.lookUpManifest(ctx, image, as, http.MethodGet, tag)
	if err != nil {
		return Content{}, err
	}
	defer discard(resp)

	var manifest struct{ Config struct{ MediaType string } }
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxManifest)).Decode(&manifest); err != nil {
		return Content{}, err
	}
	return Content{IsKnown: true, IsChart: manifest.Config.MediaType == helmConfig}, nil
}
