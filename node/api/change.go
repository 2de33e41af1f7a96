package api

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/change"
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
		if expected != nil || attempt == retries {
			return c.conflict(main, show)
		}
	}
}

// tryChange proposes operations once, and adds the warnings about their effects to the response. The result "conflicts" is true
// if an object's version differs from the version that its operation expects.
func (c *Call) tryChange(ops []catalog.Op) (conflicts bool, err error) {
	done, err := c.Commit(c.view, "", ops...)
	refusal, isRefused := errors.AsType[catalog.Refusal](err)
	switch {
	case change.IsConflict(refusal):
		return true, nil
	case isRefused:
		return false, refused(c.op, refusal)
	case err != nil:
		return false, err
	}

	c.view = c.api.opts.Catalog.View()
	c.WarnOf(done.Effects)
	return false, nil
}

// Committed is a change that was made.
type Committed struct {
	Effects effects.List
	Version uint64 // of the catalog that contains the change
}

// Commit prepares operations on a view, and commits them with the caller's consent. commandID is [change.Request.CommandID], and may
// be empty. If the operations are invalid, the error is a [catalog.Refusal], which each operation reports in its own form.
func (c *Call) Commit(view *catalog.View, commandID string, ops ...catalog.Op) (Committed, error) {
	plan, err := c.prepare(view, commandID, ops)
	if err != nil {
		return Committed{}, err
	}

	result, err := c.api.opts.Changes().Commit(c.Context(), plan)
	if err != nil {
		return Committed{}, c.explainConsent(err)
	}
	return Committed{plan.Effects, result.Version}, nil
}

// Effects is for an operation that has another service make its change. It returns the effects of equivalent operations, or an
// error if the caller hasn't consented to them. Invalid operations have no effects, because that service reports their errors.
func (c *Call) Effects(view *catalog.View, ops ...catalog.Op) (effects.List, error) {
	plan, err := c.prepare(view, "", ops)
	if errors.As(err, new(catalog.Refusal)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return plan.Effects, c.explainConsent(plan.CheckConsent())
}

// prepare plans operations on behalf of the caller.
func (c *Call) prepare(view *catalog.View, commandID string, ops []catalog.Op) (*change.Plan, error) {
	consent, err := c.consent(ops)
	if err != nil {
		return nil, err
	}

	opts := &c.api.opts
	if c.destinations == nil {
		c.destinations = effects.NewDestinationCheck(opts.Tester)
	}

	request := change.Request{
		Caller: c.Caller, Actor: c.Actor(), Now: opts.Now(), Consent: consent,
		Orphans: c.orphanSearch, Destinations: c.destinations, CommandID: commandID,
	}
	return opts.Changes().Prepare(c.Context(), request, view, ops...)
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
