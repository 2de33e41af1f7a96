package container

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Content is what a repository contains.
type Content uint8

// The contents.
const (
	UnknownContent Content = iota
	Images
	HelmChart
)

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

// Changes returns a number that grows whenever a chart is found or turns into an image, for those who cache pages.
func (c *Contents) Changes() uint64 {
	if c == nil {
		return 0
	}
	return c.changes.Load()
}

// Of returns what the repository of an image package contains. It doesn't block, but starts a lookup if that is due.
func (c *Contents) Of(p *catalog.Package) Content {
	if c == nil || p.Image == nil {
		return UnknownContent
	}

	ep := resolve(p.Image.Registry, p.Image.Repository, p.Image.PlainHTTP)
	known := c.known.Entry(ep)
	if time.Now().Before(known.Until) {
		return known.Value
	}

	_, _ = c.known.Refresh(context.Background(), ep, known, 0, 0, func(ctx context.Context) (Content, time.Duration, error) {
		content, err := c.read(ctx, ep.host, p)
		if err == nil && (content == HelmChart) != (known.Value == HelmChart) {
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
		return UnknownContent, err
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
		return UnknownContent, err
	case len(tags) == 0:
		return UnknownContent, ErrMissing
	}

	versions := slices.DeleteFunc(tags, func(tag string) bool { return !versioning.IsVersion(tag) })
	if len(versions) == 0 {
		return Images, nil // Helm tags each chart with its version
	}
	return c.readVersion(ctx, p.Image, as, versions[len(versions)-1])
}

// readVersion fetches a manifest only if its type fits a chart, because registries count that as a pull.
func (c *Contents) readVersion(ctx context.Context, image *catalog.Image, as, tag string) (Content, error) {
	head, err := c.handler.lookUpManifest(ctx, image, as, http.MethodHead, tag)
	if err != nil {
		return UnknownContent, err
	}
	discard(head)
	if !strings.HasPrefix(head.Header.Get("Content-Type"), chartManifest) {
		return Images, nil
	}

	resp, err := c.handler.lookUpManifest(ctx, image, as, http.MethodGet, tag)
	if err != nil {
		return UnknownContent, err
	}
	defer discard(resp)

	var manifest struct{ Config struct{ MediaType string } }
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxManifest)).Decode(&manifest); err != nil {
		return UnknownContent, err
	}
	if manifest.Config.MediaType == helmConfig {
		return HelmChart, nil
	}
	return Images, nil
}
