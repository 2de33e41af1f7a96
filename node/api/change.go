package api

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// etag returns the ETag for a version of an object.
func etag(m *catalog.Meta) string { return `"` + strconv.FormatUint(m.Version, 10) + `"` }

// ifMatch returns the version that the caller has read, or nil if any version may be changed.
func (c *Call) ifMatch() (*uint64, error) {
	s := strings.TrimSpace(c.Header.Get("If-Match"))
	if !c.op.conditional || s == "" || s == "*" {
		return nil, nil
	}
	v, err := strconv.ParseUint(strings.Trim(strings.TrimPrefix(s, "W/"), `"`), 10, 64)
	if err != nil || v == 0 {
		return nil, invalid("invalid-request", "If-Match", "must be an ETag from an earlier response")
	}
	return &v, nil
}

// retries is how often a change is retried after concurrent changes, if the caller specifies no
// version.
const retries = 32

// change plans a change of the catalog and proposes it, and starts over after a concurrent change. For each attempt, c.view is
// set to the newest catalog, and ops returns the operations. The first operation that isn't about a domain must change the object
// on whose state the other operations depend. If the caller specifies a version, only one attempt is made, and a conflict results
// in 409 with the current object. show returns that object in the form of a response; it may be nil for new objects.
func (c *Call) change(show func() any, ops func() ([]catalog.Op, error)) error {
	if show == nil {
		show = func() any { return nil }
	}
	a, ctx := c.api, c.Context()

	expected, err := c.ifMatch()
	if err != nil {
		return err
	}

	for attempt := 0; ; attempt++ {
		if attempt == 1 {
			// On each node, only one change is retried at a time; otherwise they would keep
			// conflicting with each other.
			select {
			case a.retrying <- struct{}{}:
				defer func() { <-a.retrying }()
			case <-ctx.Done():
				return ctx.Err()
			}
		}

		c.view = a.opts.Catalog.View()
		list, err := ops()
		if err != nil {
			return err
		}
		if err := c.checkExtraFields(show()); err != nil || len(list) == 0 {
			return err
		}

		main := mainOf(list)
		meta := metaOf(c.view, main)
		switch {
		case expected != nil:
			main.IfVersion = expected
		case meta != nil && main.IfVersion == nil:
			main.IfVersion = &meta.Version
		}

		conflicts, err := c.tryChange(list)
		if !conflicts {
			return err
		}

		if err := a.await(ctx, main); err != nil {
			return err
		}
		if expected != nil || attempt == retries {
			return c.conflict(main, show)
		}
	}
}

// tryChange proposes operations once, and adds the warnings about their effects to the response. The result "conflicts" is true
// if an object's version differs from the version that its operation expects.
func (c *Call) tryChange(ops []catalog.Op) (conflicts bool, err error) {
	a, before := c.api, c.view

	complete, _, errs := catalog.Transfers(before, ops)
	if len(errs) > 0 {
		return false, refused(c.op, errs)
	}
	cmd := catalog.NewCommand(a.opts.Now(), c.Actor(), complete...)
	if errs := a.rejectionErrors(before, cmd); errs != nil {
		return false, refused(c.op, errs)
	}

	found, err := c.Effects(before, cmd)
	if err != nil {
		return false, err
	}

	result, err := a.opts.Catalog.Propose(c.Context(), cmd)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(result.Errors, func(e *catalog.Error) bool { return e.Code == catalog.CodeVersionMismatch }) {
		return true, nil
	}
	if len(result.Errors) > 0 {
		return false, refused(c.op, result.Errors)
	}

	c.view = a.opts.Catalog.View()
	c.WarnOf(found)
	return false, nil
}

// conflict returns the error for an operation whose object somebody else has changed or deleted.
func (c *Call) conflict(op *catalog.Op, show func() any) error {
	c.view = c.api.opts.Catalog.View()
	meta := metaOf(c.view, op)
	if meta == nil {
		return notFound()
	}

	return &Error{
		Status: http.StatusConflict, Code: string(catalog.CodeVersionMismatch), etag: etag(meta), Current: show(),
		Message: "the object was changed by someone else; current has its new values",
	}
}

// Warn adds a header field Warning to the response for each text.
func (c *Call) Warn(texts ...string) {
	for _, text := range texts {
		c.response.Add("Warning", warningPrefix+strconv.Quote(text))
	}
}

// CheckServable returns an error for each change that is valid in the catalog but can't be served.
func (a *API) CheckServable(view *catalog.View, cmd *catalog.Command) []*catalog.Error {
	errs := catalog.CheckReserved(view, cmd, a.opts.BaseDomain)
	if a.opts.Check != nil {
		errs = append(errs, a.opts.Check(view, cmd)...)
	}
	return errs
}

// WithoutRepeats returns the errors in unserved (what the gateway can't serve) without the redundant ones. It drops an error
// about a route if known (the catalog's errors) already rejects that route. It drops errors about domain claims if unserved also
// rejects another kind of object, because that object's error is more useful.
func WithoutRepeats(unserved, known []*catalog.Error) []*catalog.Error {
	claimsOnly := !slices.ContainsFunc(unserved, func(e *catalog.Error) bool { return e.Kind != catalog.KindDomain })
	return slices.DeleteFunc(slices.Clone(unserved), func(e *catalog.Error) bool {
		route := routeOf(e.Field)
		return e.Kind == catalog.KindDomain && !claimsOnly ||
			route != "" && slices.ContainsFunc(known, func(k *catalog.Error) bool { return k.Op == e.Op && routeOf(k.Field) == route })
	})
}

// rejectionErrors returns nil if the gateway can serve a command. Otherwise, it returns the reasons, together with the catalog's
// validation errors.
func (a *API) rejectionErrors(view *catalog.View, cmd *catalog.Command) []*catalog.Error {
	unserved := a.CheckServable(view, cmd)
	if len(unserved) == 0 {
		return nil
	}
	known := catalog.Validate(view, cmd)
	if slices.ContainsFunc(known, func(e *catalog.Error) bool { return e.Code == catalog.CodeForbidden }) {
		return known // the errors in unserved may name packages that the caller can't see
	}
	return append(known, WithoutRepeats(unserved, known)...)
}

// routeOf returns the route to which a field belongs, such as "routes[1]", or "".
func routeOf(field string) string {
	route, _, found := strings.Cut(field, ".")
	if !found || !strings.HasPrefix(route, "routes[") {
		return ""
	}
	return route
}

// mainOf returns the operation on the object that the request is about.
func mainOf(ops []catalog.Op) *catalog.Op {
	for i := range ops {
		if ref, _ := ops[i].Target(); ref.Kind != catalog.KindDomain {
			return &ops[i]
		}
	}
	return &ops[0]
}

// metaOf returns the metadata of the object that an operation is about, or nil if it doesn't exist.
func metaOf(view *catalog.View, op *catalog.Op) *catalog.Meta {
	ref, _ := op.Target()
	object := view.Object(ref.Kind, ref.ID)
	if object == nil {
		return nil
	}
	_, meta := catalog.RefOf(object)
	return meta
}

// await waits up to two seconds for this node to receive the concurrent change that made the leader reject an operation.
func (a *API) await(ctx context.Context, rejected *catalog.Op) error {
	deadline := time.Now().Add(2 * time.Second)
	return loop.Until(ctx, 5*time.Millisecond, func() bool {
		meta := metaOf(a.opts.Catalog.View(), rejected)
		return meta == nil || rejected.IfVersion == nil || meta.Version != *rejected.IfVersion || time.Now().After(deadline)
	})
}
