package imagemove

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/shell"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/container"
)

// Registries queries container registries. [container.Handler] documents the methods and their errors.
type Registries interface {
	AskDigest(ctx context.Context, image *catalog.Image, as, reference string) (container.Head, error)
	AskPlatforms(ctx context.Context, image *catalog.Image, as, reference string) ([]string, error)
	AskTags(ctx context.Context, image *catalog.Image, as string) ([]string, error)
}

// Limits of a check.
const (
	// MaxTags limits the pulled tags of an image. An image with this many or more isn't checked.
	MaxTags = 2000

	maxIndexes     = 100 // image indexes per image whose platforms are checked; each takes several requests
	maxRequests    = 8   // concurrent requests to one registry, across all checks on a node
	maxImages      = 4   // images that one check handles at once; kept low, so that some are finished if time runs out
	requestTimeout = 10 * time.Second
)

// Obstacle is why an image isn't ready.
type Obstacle string

// The obstacles.
const (
	NoImage      Obstacle = "no image"
	NoTags       Obstacle = "no tags"       // see [Verdict.Tags]
	OtherContent Obstacle = "other content" // Tags have another digest at the new registry
	NoPlatforms  Obstacle = "no platforms"  // the new registry has the image index for Verdict.Tags, but not all images in it
	NotPublic    Obstacle = "not public"    // the image is public today, but private or missing at the new registry
	NoPassword   Obstacle = "no password"   // the image is private, and no stored password gives access at the new registry
	Limited      Obstacle = "limited"       // the new registry's rate limit is reached
	Unreachable  Obstacle = "unreachable"   // see [Verdict.Err]
	Copies       Obstacle = "copies"        // its failover registries or mirrors would stop working
	TooManyTags  Obstacle = "too many tags"
	OutOfTime    Obstacle = "out of time"
)

// Verdict is the result of checking an image.
type Verdict struct {
	Package, Moved *catalog.Package

	Obstacle Obstacle // empty: the image is ready
	Tags     []string // the tags that block the move
	Has      []string // the tags that the new registry does have; set only for [NoTags]
	Err      error    // error from a registry that couldn't be queried; for [NoTags], that is the old registry

	Found      int64    // pulled tags that the new registry has
	Uncompared int64    // pulled tags whose digest is unknown at one of the registries
	Digests    []string // digests that clients pull directly, but that are missing or incomplete at the new registry
}

// Checker checks images. It is safe for concurrent use.
type Checker struct {
	registries Registries
	slots      *origin.HostLimit
}

// NewChecker returns a checker.
func NewChecker(registries Registries) *Checker {
	return &Checker{registries, origin.NewHostLimit(maxRequests)}
}

// Check finds out which images are ready: the new registry has each tag that was pulled, with the same digest and platforms. Tags
// that the old registry no longer has don't matter. If the old registry is unavailable, which may be why the owner is moving,
// digests aren't compared. The map "pulled" lists the tags and digests by package ID, most pulls first. When ctx ends, the
// remaining images are [OutOfTime].
func (c *Checker) Check(ctx context.Context, plan Plan, images []*catalog.Package, pulled map[string][]string) []Verdict {
	run := &check{Checker: c}
	verdicts := make([]Verdict, len(images))
	each(len(images), maxImages, func(i int) {
		v := &verdicts[i]
		v.Package, v.Moved = images[i], plan.Moved(images[i])
		v.Obstacle = run.image(ctx, v, pulled[v.Package.ID])
	})
	return verdicts
}

// each calls f(0) through f(n-1), with the given limit on concurrent calls, and waits for them.
func each(n, limit int, f func(i int)) {
	var group sync.WaitGroup
	free := make(chan struct{}, limit)
	for i := range n {
		free <- struct{}{}
		group.Go(func() {
			defer func() { <-free }()
			f(i)
		})
	}
	group.Wait()
}

// check is one call of [Checker.Check].
type check struct {
	*Checker
	failed sync.Map // errors by registry; a registry that is down or limits requests isn't asked again
}

// ask sends one request to the registry of an image.
func ask[T any](ctx context.Context, c *check, image *catalog.Image, request func(context.Context) (T, error)) (result T, err error) {
	release, err := c.slots.Take(ctx, image.Registry, 1)
	if err != nil {
		return result, err
	}
	defer release()

	if err, ok := c.failed.Load(image.Registry); ok {
		return result, err.(error)
	}
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	result, err = request(limited)
	if err != nil && ctx.Err() != nil {
		return result, ctx.Err()
	}
	if obstacle := obstacleOf(err); obstacle == Limited || obstacle == Unreachable {
		c.failed.LoadOrStore(image.Registry, err)
	}
	return result, err
}

func (c *check) digest(ctx context.Context, image *catalog.Image, as, tag string) (container.Head, error) {
	return ask(ctx, c, image, func(ctx context.Context) (container.Head, error) { return c.registries.AskDigest(ctx, image, as, tag) })
}

// lacksPlatform reports whether an index at the new registry lists an image that is missing there. Images that the
// old registry lacks too don't matter.
func (c *check) lacksPlatform(ctx context.Context, v *Verdict, oldAs, nextAs, index string) (bool, error) {
	old, next := v.Package.Image, v.Moved.Image
	platforms, err := ask(ctx, c, next, func(ctx context.Context) ([]string, error) {
		return c.registries.AskPlatforms(ctx, next, nextAs, index)
	})
	if err != nil {
		return false, err
	}
	for _, digest := range platforms {
		switch _, err := c.digest(ctx, next, nextAs, digest); {
		case errors.Is(err, container.ErrMissing):
			if _, err := c.digest(ctx, old, oldAs, digest); !errors.Is(err, container.ErrMissing) {
				return true, ctx.Err()
			}
		case err != nil:
			return false, err
		}
	}
	return false, nil
}

func (c *check) tags(ctx context.Context, image *catalog.Image, as string) ([]string, error) {
	return ask(ctx, c, image, func(ctx context.Context) ([]string, error) { return c.registries.AskTags(ctx, image, as) })
}

func obstacleOf(err error) Obstacle {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, container.ErrMissing):
		return NoImage
	case errors.Is(err, container.ErrDenied):
		return NotPublic
	case errors.Is(err, container.ErrNoPassword):
		return NoPassword
	case errors.Is(err, container.ErrLimited):
		return Limited
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return OutOfTime
	}
	return Unreachable
}

// reference matches tags and digests. Imported events can have any text as their version, and such text must not end up in the
// shell commands of [Verdict.CopyCommand].
var reference = regexp.MustCompile(`^(\w[\w.-]{0,127}|sha(256|512):[0-9a-f]{64,128})$`)

// image checks one image, and fills in the rest of its verdict.
func (c *check) image(ctx context.Context, v *Verdict, pulled []string) Obstacle {
	old, next := v.Package.Image, v.Moved.Image
	switch {
	case breaksCopies(old, next):
		return Copies
	case len(pulled) >= MaxTags:
		return TooManyTags
	}
	// Use a stored password only if the image is already private, because anonymous clients have no password.
	var oldAs, nextAs string
	if old.MayNeedCredentials() {
		if _, err := c.tags(ctx, old, ""); errors.Is(err, container.ErrDenied) {
			oldAs = v.Package.Owner
		}
	}
	if old.ServeStored { // clients with a gateway token are served with the stored password, even for a public image
		if _, err := c.tags(ctx, next, v.Package.Owner); errors.Is(err, container.ErrNoPassword) {
			return NoPassword
		}
	}
	has, err := c.tags(ctx, next, "")
	if oldAs != "" && errors.Is(err, container.ErrDenied) {
		nextAs = oldAs
		if has, err = c.tags(ctx, next, nextAs); errors.Is(err, container.ErrDenied) {
			return NoPassword
		}
	}
	listed := obstacleOf(err) // decides only if no tag is found, because some registries don't list tags
	if listed != "" && listed != NoImage && listed != NotPublic {
		v.Err = err
		return listed
	}

	pulled = slices.DeleteFunc(slices.Clone(pulled), func(tag string) bool { return !reference.MatchString(tag) || v.Package.Withdrawal(tag) != nil })
	type answers struct {
		old, next       container.Head
		lacksPlatform   func() (bool, error) // nil if the manifest isn't an image index, or isn't checked
		oldErr, nextErr error
		incomplete      bool
	}
	all := make([]answers, len(pulled))
	each(len(pulled), maxRequests, func(i int) {
		a := &all[i]
		if a.next, a.nextErr = c.digest(ctx, next, nextAs, pulled[i]); a.nextErr == nil || errors.Is(a.nextErr, container.ErrMissing) {
			a.old, a.oldErr = c.digest(ctx, old, oldAs, pulled[i])
		}
	})
	indexes := map[string]func() (bool, error){} // by digest, because several tags may point to one index
	for i, a := range all {
		if a.nextErr != nil || a.next.Single {
			continue
		}
		index := cmp.Or(a.next.Digest, pulled[i])
		if indexes[index] == nil && len(indexes) < maxIndexes {
			indexes[index] = sync.OnceValues(func() (bool, error) { return c.lacksPlatform(ctx, v, oldAs, nextAs, index) })
		}
		all[i].lacksPlatform = indexes[index]
	}
	each(len(all), maxRequests, func(i int) {
		if a := &all[i]; a.lacksPlatform != nil {
			a.incomplete, a.nextErr = a.lacksPlatform()
		}
	})
	var missing, other, incomplete []string
	for i, a := range all {
		switch obstacle := obstacleOf(a.nextErr); {
		case obstacle != "" && obstacle != NoImage:
			v.Err = a.nextErr
			return obstacle
		case obstacleOf(a.oldErr) == OutOfTime:
			return OutOfTime
		case obstacle == NoImage && errors.Is(a.oldErr, container.ErrMissing):
		case strings.Contains(pulled[i], ":"):
			if obstacle == NoImage || a.incomplete {
				v.Digests = append(v.Digests, pulled[i])
			}
		case obstacle == NoImage:
			missing, v.Err = append(missing, pulled[i]), cmp.Or(v.Err, a.oldErr)
		case a.incomplete && (a.old.Digest == a.next.Digest || a.old.Digest == "" || a.next.Digest == ""):
			incomplete = append(incomplete, pulled[i])
		case a.old.Digest == "" || a.next.Digest == "":
			v.Found++
			v.Uncompared++
		case a.old.Digest != a.next.Digest:
			other = append(other, pulled[i])
		default:
			v.Found++
		}
	}
	switch {
	case v.Found == 0 && len(other)+len(incomplete) == 0 && len(has) == 0:
		return cmp.Or(listed, NoImage)
	case len(missing) > 0:
		v.Tags, v.Has = missing, has
		return NoTags
	case len(other) > 0:
		v.Tags = other
		return OtherContent
	case len(incomplete) > 0:
		v.Tags = incomplete
		return NoPlatforms
	}
	return ""
}

// CopyCommand returns commands that copy the missing or differing images, with all platforms and the same digests. They replace
// no other tags, which may be newer at the new registry.
func (v *Verdict) CopyCommand() string {
	from, to := Location(v.Package.Image), Location(v.Moved.Image)
	switch {
	case v.Obstacle == "":
		return copyEach(from+"@", to+"@", v.Digests)
	case len(v.Tags) > 0:
		return copyEach(from+":", to+":", v.Tags)
	}
	return "crane copy --all-tags --no-clobber " + shell.Quote(from) + " " + shell.Quote(to)
}

func copyEach(from, to string, references []string) string {
	if len(references) == 1 {
		return "crane copy " + shell.Quote(from+references[0]) + " " + shell.Quote(to+references[0])
	}

	words := strings.Join(slicesx.Map(references, shell.Quote), " ")
	return "for r in " + words + "; do crane copy " + shell.Quote(from) + "$r " + shell.Quote(to) + "$r; done"
}
