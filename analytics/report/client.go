package report

import "context"

// Client runs reports. Each report adds its own method, in its own file. All of them pass through one [Handler], so that forwarding,
// caching and faking are written once for all reports. A Client is safe for concurrent use, and its methods return early when ctx ends.
type Client struct{ handle Handler }

// Handler answers any report. Its result has the type of the request's [Kind].
type Handler func(context.Context, Request) (any, error)

// New returns a client that reads db. If db is nil, each report returns [ErrDisabled].
func New(db Querier) *Client {
	r := &reader{db: db}
	return NewClient(func(ctx context.Context, req Request) (any, error) {
		req.Query.names = r.names(ctx)
		return kinds[req.Name].read(ctx, r, req)
	})
}

// NewClient returns a client whose reports are answered by handle.
func NewClient(handle Handler) *Client { return &Client{handle: handle} }

// Do runs a request. It is the client's [Handler].
func (c *Client) Do(ctx context.Context, req Request) (any, error) { return c.handle(ctx, req) }

// Override returns a client that answers one kind of report with f, and all others as c does.
func (c *Client) Override[A, R any](k *Kind[A, R], f func(context.Context, Query, A) (R, error)) *Client {
	return NewClient(func(ctx context.Context, req Request) (any, error) {
		if req.Name != k.Name {
			return c.Do(ctx, req)
		}
		return f(ctx, req.Query, req.Args.(A))
	})
}

// run is [Client.Do] with the types of a report.
func (c *Client) run[A, R any](ctx context.Context, k *Kind[A, R], q Query, args A) (R, error) {
	value, err := c.Do(ctx, Request{Name: k.Name, Query: q, Args: args})
	result, _ := value.(R) // value may be nil after an error
	return result, err
}
