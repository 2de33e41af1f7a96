package api

import (
	"cmp"
	"iter"
	"net/http"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// resource holds the common parts of the operations on objects of one kind. O is the objects' type in the catalog, and T is their
// type in responses.
type resource[O, T any] struct {
	find func(c *Call) *O      // returns the object that the path names, or nil if none exists that the caller may see
	show func(c *Call, o *O) T // returns the object as in responses
	put  func(o *O) catalog.Op // returns the operation that stores the object
	key  func(o *O) string     // returns what lists are sorted by. Default: the ID

	// removalWarning is sent after an object was deleted. It may be empty.
	removalWarning string
}

// named returns a function that finds the object whose ID is in the given path parameter. That function returns nil unless the
// object belongs to the owner that the path names.
func named[O any](kind catalog.Kind, parameter string) func(c *Call) *O {
	return func(c *Call) *O {
		o, ok := c.view.Object(kind, c.PathValue(parameter)).(*O)
		if !ok || c.view.OwnerOf(o) != c.owner {
			return nil
		}
		return o
	}
}

// get mounts an operation that returns an object.
func get[O, T any](a *API, r resource[O, T], op operation) {
	op.method = http.MethodGet
	register(a, op, func(c *Call, _ *none) (*output[T], error) { return r.respond(c, r.find(c)) })
}

// list mounts an operation that returns the objects that the function all yields, page by page.
func list[O, T any](a *API, r resource[O, T], op operation, all func(c *Call) iter.Seq[*O]) {
	op.method = http.MethodGet
	register(a, op, func(c *Call, in *Paging) (*output[listOf[T]], error) {
		page, next := pageOf(all(c), r.sortKey(), *in)
		return listed(c, page, next, func(o *O) T { return r.show(c, o) }), nil
	})
}

// array is like list, but the response is an array, and the next page is in the header Link.
func array[O, T any](a *API, r resource[O, T], op operation, all func(c *Call) iter.Seq[*O]) {
	op.method = http.MethodGet
	register(a, op, func(c *Call, in *Paging) (*output[[]T], error) {
		page, next := pageOf(all(c), r.sortKey(), *in)
		return &output[[]T]{Link: c.linkHeader(next), Body: slicesx.Map(page, func(o *O) T { return r.show(c, o) })}, nil
	})
}

// create mounts an operation that creates an object. See [resource.create] for build.
func create[O, T, B any](a *API, r resource[O, T], op operation, build func(c *Call, id string, b *B) (*O, []catalog.Op, error)) {
	op.method, op.status = http.MethodPost, http.StatusCreated
	register(a, op, func(c *Call, in *struct{ Body B }) (*output[T], error) {
		o, err := r.create(c, func(id string) (*O, []catalog.Op, error) { return build(c, id, &in.Body) })
		if err != nil {
			return nil, err
		}
		return r.respond(c, o)
	})
}

// createSecret mounts an operation that creates an object with a secret, whose hash is stored. The callback reveal adds the secret
// to the response, which is the only place where the secret is ever shown.
func createSecret[O, T, B any](a *API, r resource[O, T], op operation, prefix string, build func(c *Call, id, hash string, b *B) (*O, error), reveal func(shown *T, secret string)) {
	op.method, op.status = http.MethodPost, http.StatusCreated
	register(a, op, func(c *Call, in *struct{ Body B }) (*output[T], error) {
		secret, hash := access.NewSecret(prefix)
		o, err := r.create(c, func(id string) (*O, []catalog.Op, error) {
			o, err := build(c, id, hash, &in.Body)
			return o, nil, err
		})
		if err != nil {
			return nil, err
		}
		out := &output[T]{Body: r.show(c, o)}
		reveal(&out.Body, secret)
		return out, nil
	})
}

// update mounts an operation that changes an object. See [resource.edit] for edit.
func update[O, T, B any](a *API, r resource[O, T], op operation, edit func(c *Call, o *O, b *B) ([]catalog.Op, error)) {
	op.conditional = true
	op.method = cmp.Or(op.method, http.MethodPut)
	register(a, op, func(c *Call, in *struct{ Body B }) (*output[T], error) {
		o, err := r.edit(c, func(o *O) ([]catalog.Op, error) { return edit(c, o, &in.Body) })
		if err != nil {
			return nil, err
		}
		return r.respond(c, o)
	})
}

// remove mounts an operation that deletes an object.
func remove[O, T any](a *API, r resource[O, T], op operation) {
	op.method = http.MethodDelete
	register(a, op, func(c *Call, _ *none) (*none, error) {
		err := c.change(r.current(c), func() ([]catalog.Op, error) {
			o := r.find(c)
			if o == nil {
				return nil, notFound()
			}
			ref, _ := catalog.RefOf(o)
			return []catalog.Op{{Delete: &ref}}, nil
		})
		if err == nil && r.removalWarning != "" {
			c.Warn(r.removalWarning)
		}
		return nil, err
	})
}

// create stores a new object and returns it. build returns the object, using id unless the object needs another ID, and any
// further operations that the object requires. build is called again after concurrent changes.
func (r resource[O, T]) create(c *Call, build func(id string) (*O, []catalog.Op, error)) (*O, error) {
	id := catalog.NewID()
	var ref catalog.Ref
	err := c.change(nil, func() ([]catalog.Op, error) {
		o, others, err := build(id)
		if err != nil {
			return nil, err
		}
		ref, _ = catalog.RefOf(o)
		op := r.put(o)
		op.IfVersion = new(uint64)
		return inOrder(op, others), nil
	})
	return stored[O](c, ref, err)
}

// edit changes the object that the path names and returns it. change gets a copy of the object, and may return operations that
// belong to the change. It is called again after concurrent changes.
func (r resource[O, T]) edit(c *Call, change func(o *O) ([]catalog.Op, error)) (*O, error) {
	var ref catalog.Ref
	err := c.change(r.current(c), func() ([]catalog.Op, error) {
		was := r.find(c)
		if was == nil {
			return nil, notFound()
		}
		ref, _ = catalog.RefOf(was)
		o := *was
		others, err := change(&o)
		return inOrder(r.put(&o), others), err
	})
	return stored[O](c, ref, err)
}

// stored returns an object after a change. It may have been deleted since.
func stored[O any](c *Call, ref catalog.Ref, err error) (*O, error) {
	if err != nil {
		return nil, err
	}
	o, ok := c.view.Object(ref.Kind, ref.ID).(*O)
	if !ok {
		return nil, notFound()
	}
	return o, nil
}

// inOrder orders the operations of a change: domain claims first, then the main operation, then the rest. An object can use a
// domain only after it is claimed, and a claim can be deleted only after no object uses the domain.
func inOrder(main catalog.Op, others []catalog.Op) (ops []catalog.Op) {
	var after []catalog.Op
	for _, op := range others {
		if op.Domain != nil {
			ops = append(ops, op)
		} else {
			after = append(after, op)
		}
	}
	return append(append(ops, main), after...)
}

func (r resource[O, T]) sortKey() func(o *O) string {
	if r.key != nil {
		return r.key
	}
	return func(o *O) string {
		ref, _ := catalog.RefOf(o)
		return ref.ID
	}
}

// current returns a function that finds the object named in the path, and converts it to a response.
func (r resource[O, T]) current(c *Call) func() any {
	return func() any {
		if o := r.find(c); o != nil {
			return r.show(c, o)
		}
		return nil
	}
}

// respond returns an object as a response.
func (r resource[O, T]) respond(c *Call, o *O) (*output[T], error) {
	if o == nil {
		return nil, notFound()
	}
	_, meta := catalog.RefOf(o)
	return &output[T]{ETag: etag(meta), Body: r.show(c, o)}, nil
}
