package admin

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/transfer/exports"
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
			Errors: []api.FieldError{{Field: "owner", Message: "set it to your organization or username"}},
		}
	}
	return scope, &api.Error{
		Status: http.StatusNotFound, Title: "owner not found",
		Errors: []api.FieldError{{Field: "owner", Message: "you are not a member of " + strconv.Quote(owner) + ", or it doesn't exist"}},
	}
}

// sql runs one read-only query. After the first row was sent, an error can only close the
// connection, and a row limit can only be reported in a trailer, so that a truncated response
// doesn't look complete.
func (a *API) sql(w http.ResponseWriter, c *api.Call) error {
	var in struct {
		Query  string `json:"query"`
		Format string `json:"format"`
		Owner  string `json:"owner"`
	}
	if err := readJSON(c, &in); errors.Is(err, errLargeJSON) {
		return sqlError(sql.ErrTooLong)
	} else if err != nil {
		return err
	}
	format, err := sql.ParseFormat(cmp.Or(in.Format, "json"))
	if err != nil {
		return &api.Error{Status: http.StatusUnprocessableEntity, Title: "unknown format", Errors: []api.FieldError{{Field: "format", Message: err.Error()}}}
	}
	scope, err := a.sqlScope(c, in.Owner)
	if err != nil {
		return err
	}
	var result sql.Result
	err = exports.Respond(w, c.Request, a.opts.Logger, func() {
		w.Header().Set("Content-Type", format.ContentType())
		w.Header().Set("Trailer", wire.TruncatedTrailer)
	}, func(out io.Writer) (err error) {
		result, err = a.opts.SQL.Write(c.Context(), out, scope, in.Query, format)
		return err
	})
	if err == nil && result.Truncated {
		w.Header().Set(wire.TruncatedTrailer, strconv.FormatInt(result.Rows, 10))
	}
	return sqlError(err)
}
