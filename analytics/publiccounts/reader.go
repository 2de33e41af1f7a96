// Package publiccounts reads the public download counts of packages from the services that publish them: GitHub, Docker Hub,
// PyPI, npm, Homebrew and crates.io. These counts are never added to the gateway's own counts, because each service counts
// something else, and a redirected download counts in both places.
//
// The leader reads each counter once a day and stores its history in the catalog, as a secret. As a result, every node can show
// the history, neither --retention nor deleting the package removes it, and the next leader can continue it.
package publiccounts

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
)

// Options configure a [Reader].
type Options struct {
	Store     *webapi.Store
	Transport http.RoundTripper
	Logger    *slog.Logger

	// Off prevents all requests. Counters that were read before are still shown.
	Off bool

	// Releases reads all releases of a project, like [releases.Reader.All].
	Releases func(context.Context, *webapi.Client, releases.Project) ([]releases.Release, error)

	Now  func() time.Time  // nil: time.Now
	Pace time.Duration     // between requests to a service; zero: two seconds
	APIs map[string]string // overrides the channels' API URLs, by channel key
}

const (
	interval = day       // between readings of a counter
	retry    = time.Hour // after an error that may not last

	// silentPause is how long all counters of a service wait after a timeout. Counters are read one at a time, so a service that
	// hangs would otherwise leave no time for the others.
	silentPause = 2 * time.Minute

	// pace is the default pause between requests to a service. It stays within the strictest known rate limits: 30 requests per
	// minute at pypistats.org, and a burst of about 40 requests at npm.
	pace = 2 * time.Second

	manyRequests = 45 // most of the 60 requests per hour that GitHub allows without a token

	minPause = 5 * time.Second // between two updates of the list of counters
)

// client sends the requests of one reading.
type client struct {
	*webapi.Client
	releases func(context.Context, *webapi.Client, releases.Project) ([]releases.Release, error)

	// former returns the history stored under a repository's former name, recognized by a shared asset, or nil.
	former func(assets map[int64]int64) *History
}

// Reader reads and returns counters.
type Reader struct {
	opts    Options
	decoded *origin.Cache[string, storedHistory] // for [Reader.Of], by ID

	// The fields below are only used by Run, which is the leader's duty.
	sources []Source
	version uint64               // the catalog version that sources was built from
	after   map[string]time.Time // when to try again, by the ID of a counter or the key of a channel
	last    map[string]time.Time // when a request was sent, by the key of a channel
}

// New returns a reader.
func New(o Options) *Reader {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Pace == 0 {
		o.Pace = pace
	}
	return &Reader{opts: o, decoded: newDecoded()}
}

// Run reads counters until ctx ends.
func (r *Reader) Run(ctx context.Context, term uint64) error {
	if r.opts.Off {
		<-ctx.Done()
		return ctx.Err()
	}
	// Wait a little, because the leader may change a few times while a cluster starts.
	if err := loop.Sleep(ctx, 5*r.opts.Pace); err != nil {
		return err
	}
	r.begin()
	for next := (time.Time{}); ctx.Err() == nil; {
		if began := time.Now(); !began.Before(next) {
			r.update()
			next = time.Now().Add(max(minPause, 100*time.Since(began))) // there may be a million packages
		}
		if s, h := r.due(); h != nil {
			r.read(ctx, term, s, h)
		} else if err := loop.Sleep(ctx, time.Until(next)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// begin resets the state left over from this node's last term as leader. It reloads the channels' stored rate limits, which still
// apply.
func (r *Reader) begin() {
	r.sources, r.version, r.after, r.last = nil, 0, map[string]time.Time{}, map[string]time.Time{}
	for _, c := range channels {
		if h, err := r.history(c.Key); err == nil {
			r.after[c.Key] = h.Until
		}
	}
}

// update lists the counters of all packages. New counters come first, because a user may be waiting to see them.
func (r *Reader) update() {
	view := r.opts.Store.View()
	if view.Version() == r.version {
		return
	}
	r.version = view.Version()
	var fresh, known []Source
	seen := map[string]bool{}
	for p := range view.Packages() {
		for _, s := range Sources(p) {
			switch id := s.ID(); {
			case seen[id]:
				continue
			case view.SecretByName(catalog.PublicCounts+id) == nil:
				fresh = append(fresh, s)
			default:
				known = append(known, s)
			}
			seen[s.ID()] = true
		}
	}
	r.sources = append(fresh, known...)
}

// due returns a counter to read, with its history, or nil.
func (r *Reader) due() (Source, *History) {
	now := r.opts.Now()
	for _, s := range r.sources {
		if now.Before(r.after[s.ID()]) || now.Before(r.after[s.Key]) {
			continue
		}
		h, _ := r.history(s.ID())
		if next := h.Tried.Add(interval); now.Before(next) {
			r.after[s.ID()] = next
			continue
		}
		return s, h
	}
	return Source{}, nil
}

// read reads a counter and stores the result.
func (r *Reader) read(ctx context.Context, term uint64, s Source, h *History) {
	now := r.opts.Now().UTC().Truncate(time.Second)
	c := &client{
		Client: &webapi.Client{
			Transport: r.opts.Transport, API: s.api, Now: r.opts.Now,
			Wait: func(ctx context.Context) error { return r.wait(ctx, s.Key) },
		},
		releases: r.opts.Releases,
		former:   func(assets map[int64]int64) *History { return r.former(s, assets) },
	}
	if url := r.opts.APIs[s.Key]; url != "" {
		c.API = url
	}
	if s.Channel == gitHub {
		c.Token = r.opts.Store.GitHubToken()
	}
	r.after[s.ID()] = now.Add(retry)
	problem := h.Problem
	err := s.read(ctx, c, s.Of, h, now)
	if !c.Until.IsZero() && c.Refused == nil {
		r.after[s.Key] = c.Until
	}
	if origin.IsTimeout(err) {
		r.after[s.Key] = timex.Latest(r.after[s.Key], r.opts.Now().Add(silentPause))
	}

	var limit *webapi.LimitError
	var refused *webapi.RefusedError
	switch {
	case ctx.Err() != nil:
		return
	case errors.As(err, &limit) && c.Refused != nil:
		r.after[s.ID()] = limit.Until // only this counter waits; others can still be read with the token
		return
	case errors.As(err, &limit):
		delete(r.after, s.ID()) // the channel's own pause applies instead
		r.opts.Logger.Info("a service limits requests for public download counts", "service", s.Name, "until", limit.Until)
		r.save(ctx, term, s.Key, &History{Until: limit.Until})
		if c.Token != "" || c.Requests < manyRequests {
			return
		}
		// This repository alone used most of the rate limit. Record the attempt as failed: an early retry would use up the limit
		// again, and no other counter would ever be read.
		h.Problem = "This repository needs more requests than GitHub allows without a token. Ask an operator to set one."
	case err == nil:
		h.Read, h.Problem = now, ""
	case errors.Is(err, errEmpty):
		h.Read, h.Problem = now, "No release has files."
	case errors.Is(err, webapi.ErrMissing):
		h.Problem = "Not found at " + s.service() + ". Check the name." + s.hint
	default:
		r.opts.Logger.Warn("cannot read public download counts; trying again in an hour", "service", s.Name, "of", s.Of, "err", err)
		h, _ = r.history(s.ID()) // discard the results of a partial reading
		h.Problem = s.service() + " can’t be reached. The next attempt is within an hour."
		switch {
		case errors.Is(err, webapi.ErrToken):
			h.Problem = "GitHub rejects the token. Ask an operator to replace it."
		case errors.As(err, &refused) && refused.Reason != "" && refused.Status < http.StatusInternalServerError:
			h.Problem = s.service() + " refuses the request: " + refused.Reason
		case errors.Is(err, webapi.ErrFormat):
			h.Problem = s.service() + " sent an error. The next attempt is within an hour."
		}
		if h.Problem != problem {
			r.save(ctx, term, s.ID(), h)
		}
		return
	}
	h.Tried = now
	r.save(ctx, term, s.ID(), h)
}

// former returns the history that is stored under a repository's former name, or nil. It looks for a history that contains any of
// the assets, because GitHub keeps asset IDs when a repository is renamed.
func (r *Reader) former(s Source, assets map[int64]int64) *History {
	for secret := range r.opts.Store.View().Secrets(catalog.PublicCounts + gitHub.Key + ":") {
		id := strings.TrimPrefix(secret.Name, catalog.PublicCounts)
		if h, err := r.history(id); err == nil && id != s.ID() {
			for asset := range h.Parts {
				if _, ok := assets[asset]; ok {
					return h
				}
			}
		}
	}
	return nil
}

// wait waits until the next request to a channel may be sent.
func (r *Reader) wait(ctx context.Context, key string) error {
	err := loop.Sleep(ctx, time.Until(r.last[key].Add(r.opts.Pace)))
	r.last[key] = time.Now()
	return err
}

// save stores a history. If it can't, the counter is read again in an hour.
func (r *Reader) save(ctx context.Context, term uint64, id string, h *History) {
	if err := r.opts.Store.Save(ctx, term, catalog.PublicCounts+id, h); err != nil && ctx.Err() == nil {
		r.opts.Logger.Warn("cannot store public download counts; trying again in an hour", "of", id, "err", err)
	}
}

// history returns the stored history for a counter's ID. For a channel's key, it returns the record of the channel's rate limit.
// The result is empty if nothing is stored.
func (r *Reader) history(id string) (*History, error) {
	h := new(History)
	if err := r.opts.Store.Load(catalog.PublicCounts+id, h); err != nil {
		return new(History), err
	}
	return h, nil
}
