package operate

import (
	"cmp"
	"errors"
	"io"
	"math"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/figures"
	"github.com/tallygate/tallygate/ui/page"
)

const shownRows = 1000

// readSQLForm parses the form with a statement, and returns the statement. If the form is too large, the
// error is [sql.ErrTooLong].
func readSQLForm(w http.ResponseWriter, r *http.Request) (string, error) {
	body := r.Body
	r.Body = http.MaxBytesReader(w, body, 3*sql.MaxQuery+page.MaxForm) // encoded, a byte takes up to three
	if errors.As(r.ParseForm(), new(*http.MaxBytesError)) {
		_, _ = io.CopyN(io.Discard, body, 16<<20) // a client that is still sending may miss the response
		return "", sql.ErrTooLong
	}
	return r.PostFormValue("query"), nil
}

type sqlPage struct {
	page.Layout
	SQLScript string
	Query     string
	Owner     string   // whose events are queried; empty: everybody's
	Owners    []string // to choose from; nil for operators
	Views     []sql.View
	Examples  []page.Link
	Files     []page.Choice
	Result    *sqlResult // nil: no query yet

	OtherOwner bool // the query is from a link for an owner other than Owner
}

// sqlResult is the result of a query, or its error.
type sqlResult struct {
	Answer  *sql.Page
	Count   int64  // number of rows
	Numbers []bool // reports which columns are numeric

	// At most one chart is set.
	Lines *figures.SampleChart
	Chart *columnChart

	Wrong        string // title of the error; empty: none
	Detail       string // message of the database; may contain "LINE 2: …" with a caret below it
	Line, Column int    // position of the error, from 1; zero: unknown
}

// Message returns Detail without its excerpt.
func (r *sqlResult) Message() string { return strings.TrimSuffix(r.Detail, r.Excerpt()) }

// Excerpt returns the end of Detail that quotes the query, or "". Wrapping it would misplace the caret.
func (r *sqlResult) Excerpt() string {
	at := pointer.FindStringIndex(r.Detail)
	if at == nil {
		return ""
	}
	return r.Detail[at[0]:]
}

// OwnerLabel is [page.OwnerLabel] for the template.
func (sqlPage) OwnerLabel(owner string) string { return page.OwnerLabel(owner) }

// sqlScope returns the rows of the chosen owner that the user can query, and the owners that a member
// can choose from: their organizations, themselves, and those who share packages with them. Operators
// query all rows.
func (s *handler) sqlScope(r *http.Request, user *catalog.User) (scope sql.Scope, owners []string) {
	view, owner := s.Catalog(), ""
	if !user.Operator {
		owners, owner = sqlOwners(view, user, r.FormValue("owner"))
	}
	scope, _ = sql.ScopeOf(view, access.Identity{User: user}, owner) // if it refuses, the scope has no rows
	return scope, owners
}

// sqlOwners returns the owners whose events a member can query, and the one to show. On other pages, shared packages are part of
// the user's account. If the user owns no packages, the first owner who shares a package replaces the user in the list.
func sqlOwners(view *catalog.View, user *catalog.User, asked string) (owners []string, chosen string) {
	owners = page.OwnersOf(view, user)
	account := len(owners) - 1
	for p := range view.PermissionsOfUser(user.ID) {
		if pkg := view.Package(p.PackageID); pkg != nil && !slices.Contains(owners, pkg.Owner) {
			owners = append(owners, pkg.Owner)
		}
	}

	if len(owners) > account+1 && !page.HasPackages(view, user.Name) {
		owners = slices.Delete(owners, account, account+1)
		if asked == user.Name {
			asked = owners[account]
		}
	}
	if len(owners) > 1 && page.ChosenOwners(view, user, catalog.AllMine) == catalog.AllMine {
		owners = append(owners, catalog.AllMine)
	}
	return owners, owners[max(slices.Index(owners, asked), 0)]
}

// sqlPage shows the editor. Without JavaScript, it also runs the query.
func (s *handler) sqlPage(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	query, err := readSQLForm(w, r)
	return s.showSQL(w, r, user, query, err)
}

// showSQL renders the page of [handler.sqlPage], given the query and the error that [readSQLForm] returned.
func (s *handler) showSQL(w http.ResponseWriter, r *http.Request, user *catalog.User, query string, refused error) error {
	data := sqlPage{Layout: s.Layout(r, user, "SQL", "sql"), SQLScript: s.AssetURL("sql.js"), Views: s.opts.SQL.Schema()}
	data.Files = []page.Choice{{Value: "csv", Text: "CSV"}, {Value: "json", Text: "JSON"}, {Value: "parquet", Text: "Parquet"}}
	var scope sql.Scope
	scope, data.Owners = s.sqlScope(r, user)
	data.Owner = scope.Owner

	for _, e := range sqlExamples(data.Terms) {
		data.Examples = append(data.Examples, page.Link{Label: e.Name, Href: sqlURL(data.Owner, e.Query)})
	}
	for _, v := range data.Views {
		if v.Example != "" {
			data.Examples = append(data.Examples, page.Link{Label: v.Name, Href: sqlURL(data.Owner, v.Example)})
		}
	}

	status := http.StatusOK
	if r.Method == http.MethodPost {
		data.Path, data.Query = "/sql", query
		var err error
		if data.Result, status, err = s.runQuery(r, scope, query, refused); err != nil {
			return err
		}
	} else {
		linked, owner := r.FormValue("query"), r.FormValue("owner")
		data.Query = cmp.Or(linked, sql.Examples()[0].Query)
		data.OtherOwner = linked != "" && owner != "" && owner != data.Owner
	}

	// The page's URL can contain the SQL query. Keep it out of the Referer header of later requests, which proxies log.
	w.Header().Set("Referrer-Policy", "strict-origin")
	return s.Render(w, r, status, "sql.gohtml", data)
}

// sqlExamples returns the examples. A single server gets none that compares nodes.
func sqlExamples(terms page.Terms) []sql.Example {
	return slices.DeleteFunc(sql.Examples(), func(e sql.Example) bool { return terms.Single && e.ComparesNodes })
}

// sqlURL returns the URL that puts a query into the editor.
func sqlURL(owner, query string) string {
	v := url.Values{"query": {query}}
	if owner != "" {
		v.Set("owner", owner)
	}
	return "/sql?" + v.Encode()
}

// sqlPanel returns only the result.
func (s *handler) sqlPanel(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	query, refused := readSQLForm(w, r)
	scope, _ := s.sqlScope(r, user)
	result, status, err := s.runQuery(r, scope, query, refused)
	if err != nil {
		return err
	}
	return s.Render(w, r, status, "_sql-result.gohtml", result)
}

// runQuery runs a query unless err is set, and returns the result or the error to show, with its status.
func (s *handler) runQuery(r *http.Request, scope sql.Scope, query string, err error) (*sqlResult, int, error) {
	var answer *sql.Page
	if err == nil {
		answer, err = s.opts.SQL.Page(r.Context(), scope, query, shownRows)
	}
	if err != nil {
		result := &sqlResult{}
		if _, result.Wrong, result.Detail = sql.Describe(err); result.Wrong == "" {
			return nil, 0, err
		}
		result.Line, result.Column = positionOf(result.Detail, query)
		return result, http.StatusUnprocessableEntity, nil
	}

	expandExponents(answer)
	result := &sqlResult{Answer: answer, Count: int64(len(answer.Rows)), Lines: newLineChart(answer, query)}
	if result.Lines == nil {
		result.Chart = newColumnChart(answer)
	}
	for _, c := range answer.Columns {
		result.Numbers = append(result.Numbers, sql.Numeric(c.Type))
	}
	return result, http.StatusOK, nil
}

// expandExponents rewrites 1.234567e+06 as 1234567. As in JSON, only extreme numbers keep their exponent.
func expandExponents(result *sql.Page) {
	for _, row := range result.Rows {
		for i, cell := range row {
			hasExponent := cell != nil && sql.Numeric(result.Columns[i].Type) && strings.Contains(*cell, "e")
			if !hasExponent {
				continue
			}

			v := cellNumber(cell)
			if math.Abs(v) >= 1e-6 && math.Abs(v) < 1e21 {
				*cell = strconv.FormatFloat(v, 'f', -1, 64)
			}
		}
	}
}

// sqlFile sends all rows as a file. Errors after the first byte abort the connection, so that a
// partial file doesn't look complete.
func (s *handler) sqlFile(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	query, err := readSQLForm(w, r)
	if err != nil {
		return s.showSQL(w, r, user, query, err)
	}
	format := r.PostFormValue("format")
	if page.FileTypes[format] == "" {
		return &page.Error{Status: http.StatusBadRequest, Title: "Unknown format", Detail: "Choose CSV, JSON or Parquet."}
	}
	scope, _ := s.sqlScope(r, user)
	err = s.SendFile(w, r, "result."+format, func(out io.Writer) error {
		_, err := s.opts.SQL.Write(r.Context(), out, scope, query, sql.Format(format))
		return err
	})
	if status, _, _ := sql.Describe(err); status == 0 {
		return err
	}
	return s.showSQL(w, r, user, query, nil) // shows the error
}

// pointer matches the position in an error of DuckDB: part of the line with a caret below it.
var pointer = regexp.MustCompile(`(?m)^LINE ([0-9]+): (.*)\n( *)\^`)

// positionOf returns the line and column of an error, from 1, or zeros.
func positionOf(message, query string) (line, column int) {
	m := pointer.FindStringSubmatch(message)
	if m == nil {
		return 0, 0
	}
	line, _ = strconv.Atoi(m[1])
	lines := strings.Split(query, "\n")
	if line < 1 || line > len(lines) {
		return 0, 0
	}
	piece := strings.TrimSuffix(m[2], "...")
	at := len(m[3]) - len("LINE : ") - len(m[1]) // in characters of the piece
	if rest, cut := strings.CutPrefix(piece, "..."); cut {
		piece, at = rest, at-len("...")
	}
	begins := strings.Index(lines[line-1], piece)
	if begins < 0 || at < 0 {
		return line, 1
	}
	return line, len([]rune(lines[line-1][:begins])) + at + 1
}
