package admin

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

// sqlError returns the error to send to the caller.
func sqlError(err error) error {
	if status, title, detail := sql.Describe(err); status != 0 {
		return &api.Error{Status: status, Title: title, Message: detail}
	}
	return err
}

// sqlScope returns the result of [sql.ScopeOf], with the error for the caller.
func (a *API) sqlScope(c *api.Call, owner string) (sql.Scope, error) {
	scope, ok := sql.ScopeOf(a.opts.Catalog.View(), c.Caller, owner)
	switch {
	case ok:
		return scope, nil
	case owner == "":
		return scope, &api.Error{
			Status: http.StatusForbidden, Title: "only operators can query the events of all organizations",
			Errors: []api.FieldError{{Field: "owner", Message: "set it to your organization or username, or to - for all that you may see"}},
		}
	}
	return scope, &api.Error{
		Status: http.StatusNotFound, Title: "owner not found",
		Errors: []api.FieldError{{Field: "owner", Message: "you are not a member of " + strconv.Quote(owner) + ", or it doesn't exist"}},
	}
}

// sqlRequest is the body of POST /v1/sql, or the parameters of GET.
type sqlRequest struct {
	Query  string `json:"query" doc:"One statement in the SQL dialect of DuckDB"`
	Format string `json:"format,omitempty" enum:"json,ndjson,csv,parquet,table" default:"json"`
	Owner  string `json:"owner,omitempty" doc:"Organization or user whose events to query, or - for all that you may see. Required unless you are an operator"`
}

func (a *API) postSQL(w http.ResponseWriter, c *api.Call) error {
	var in sqlRequest
	if err := readJSON(c, &in); errors.Is(err, errLargeJSON) {
		return sqlError(sql.ErrTooLong)
	} else if err != nil {
		return err
	}
	return a.sql(w, c, in)
}

// getSQL serves programs that read from a URL. It rejects parameters that it doesn't know, because an unencoded "&"
// would otherwise cut the statement short, and the rest may still be valid.
func (a *API) getSQL(w http.ResponseWriter, c *api.Call) error {
	const encode = "percent-encode the query: write % as %25, & as %26, + as %2B, # as %23 and ; as %3B"
	parameters, err := url.ParseQuery(c.URL.RawQuery)
	if err != nil {
		return &api.Error{Status: http.StatusBadRequest, Title: "the URL's parameters are not valid", Message: err.Error() + "; " + encode}
	}

	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		switch {
		case name != "query" && name != "format" && name != "owner":
			return &api.Error{Status: http.StatusBadRequest, Title: "unknown parameter " + strconv.Quote(name), Message: "use query, format and owner, and " + encode}
		case len(parameters[name]) > 1:
			return &api.Error{Status: http.StatusBadRequest, Title: "repeated parameter " + strconv.Quote(name), Message: "set it once"}
		}
	}

	in := sqlRequest{Query: parameters.Get("query"), Format: parameters.Get("format"), Owner: parameters.Get("owner")}
	if in.Query == "" {
		return &api.Error{Status: http.StatusBadRequest, Title: "query is missing", Errors: []api.FieldError{{Field: "query", Message: "set it to a SQL statement"}}}
	}

	// Each request runs the query again, so parts of two responses wouldn't fit together.
	w.Header().Set("Accept-Ranges", "none")
	return a.sql(w, c, in)
}

// withoutCookies hides the session cookie from a handler. Browsers send cookies when a user follows a link from any site, and the
// cross-origin protection lets every GET request through.
func withoutCookies(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.Clone(r.Context())
		r.Header.Del("Cookie")
		next.ServeHTTP(w, r)
	})
}

// sql runs one read-only query. After the first row was sent, an error can only close the
// connection, and a row limit can only be reported in a trailer, so that a truncated response
// doesn't look complete.
func (a *API) sql(w http.ResponseWriter, c *api.Call, in sqlRequest) error {
	format, err := sql.ParseFormat(cmp.Or(in.Format, "json"))
	if err != nil {
		return &api.Error{Status: http.StatusUnprocessableEntity, Title: "unknown format", Errors: []api.FieldError{{Field: "format", Message: err.Error()}}}
	}
	scope, err := a.sqlScope(c, in.Owner)
	if err != nil {
		return err
	}

	// DuckDB first sends HEAD. If the response has no Content-Length, DuckDB fetches the whole result once instead
	// of requesting ranges.
	if c.Method == http.MethodHead {
		w.Header().Set("Content-Type", format.ContentType())
		return nil
	}

	var result sql.Result
	var queryErr error
	err = exports.Respond(w, c.Request, a.opts.Logger, func() {
		w.Header().Set("Content-Type", format.ContentType())
		w.Header().Set("Trailer", wire.TruncatedTrailer)
	}, func(out io.Writer) error {
		result, queryErr = a.opts.SQL.Write(c.Context(), out, scope, in.Query, format)
		return withoutQuery(queryErr)
	})
	if status, _, _ := sql.Describe(queryErr); status != 0 {
		return sqlError(queryErr) // may quote the query, so it goes to the caller but not to the log
	}
	if err != nil {
		return err
	}

	if result.Truncated {
		w.Header().Set(wire.TruncatedTrailer, strconv.FormatInt(result.Rows, 10))
	}
	return nil
}

// withoutQuery returns an error that may be logged. DuckDB's messages about a statement quote its values, and any message may end
// with an excerpt of the statement.
func withoutQuery(err error) error {
	if err == nil {
		return nil
	}
	if errors.As(err, new(*sql.Failed)) || errors.As(err, new(*sql.Refused)) {
		return errors.New("the query failed")
	}
	if cause, _, hasExcerpt := strings.Cut(err.Error(), "\nLINE "); hasExcerpt {
		return errors.New(strings.TrimSpace(cause))
	}
	return err
}
