package report

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Kind is a report that takes a [Query] and the arguments A, and returns R. Nodes send each other the name, and the fields of A and R
// under the names of their json tags, so the previous release must understand all of these. A has no field named "method", "query" or "zone".
type Kind[A, R any] struct {
	Name string

	fromStore func(*reader, context.Context, Query, A) (R, error)
	points    func(R) []Point // see [Kind.withPoints]; may be nil
}

// kinds has all reports by name. It doesn't change once the package is initialized.
var kinds = map[string]untypedKind{}

// untypedKind is a [Kind] of any types.
type untypedKind interface {
	read(context.Context, *reader, Request) (any, error)
	decodeArgs(Decoder) (any, error)
	decodeResult(Decoder, *time.Location) (any, error)
}

// define declares a report, and the function that reads it from a store.
func define[A, R any](name string, fromStore func(*reader, context.Context, Query, A) (R, error)) *Kind[A, R] {
	if kinds[name] != nil {
		panic("two reports are named " + name)
	}

	k := &Kind[A, R]{Name: name, fromStore: fromStore}
	kinds[name] = k
	return k
}

// withPoints declares that the result has points, whose times are in the query's zone. They lose it on their way from another node.
func (k *Kind[A, R]) withPoints(points func(R) []Point) *Kind[A, R] {
	k.points = points
	return k
}

func (k *Kind[A, R]) read(ctx context.Context, r *reader, req Request) (any, error) {
	return k.fromStore(r, ctx, req.Query, req.Args.(A))
}

func (k *Kind[A, R]) decodeArgs(decode Decoder) (any, error) {
	var args A
	err := decode(&args)
	return args, err
}

func (k *Kind[A, R]) decodeResult(decode Decoder, zone *time.Location) (any, error) {
	var result R
	if err := decode(&result); err != nil {
		return nil, err
	}

	if k.points != nil && zone != nil {
		points := k.points(result)
		for i := range points {
			points[i].Time = points[i].Time.In(zone)
		}
	}
	return result, nil
}

// Request is a call of any report.
type Request struct {
	Name  string // of the report's [Kind]
	Query Query  // zero for the reports that take none
	Args  any    // of the type that the Kind declares
}

// Decoder fills the value that its argument points to from a message of another node.
type Decoder func(into any) error

// ErrUnknown is returned for a report that this version doesn't have.
var ErrUnknown = errors.New("unknown report")

// DecodeRequest returns a request of another node, or [ErrUnknown].
func DecodeRequest(name string, q Query, decodeArgs Decoder) (Request, error) {
	k := kinds[name]
	if k == nil {
		return Request{}, fmt.Errorf("%w %q", ErrUnknown, name)
	}

	args, err := k.decodeArgs(decodeArgs)
	return Request{Name: name, Query: q, Args: args}, err
}

// DecodeResult returns the result that another node has sent for the request.
func (req Request) DecodeResult(decode Decoder) (any, error) {
	return kinds[req.Name].decodeResult(decode, req.Query.Zone)
}

// The arguments that several reports take.
type (
	// NoArgs is for a report that takes only a query.
	NoArgs struct{}

	// LimitArgs is for a list of at most Limit rows.
	LimitArgs struct {
		Limit int `json:"limit"`
	}

	// ListArgs is for a list of at most Limit values of a dimension.
	ListArgs struct {
		By    Dimension `json:"by"`
		Limit int       `json:"limit"`
	}

	// StepArgs is for counts over time.
	StepArgs struct {
		Step Bucket `json:"step"`
	}

	// SelectionArgs is for a report on selected events. It takes no query.
	SelectionArgs struct {
		Selection Selection `json:"selection"`
	}
)
