package api

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/sheet"
)

// Change is an entry of the audit log: a change of one object.
type Change struct {
	Number    uint64         `json:"number" doc:"Sequence number of the change, without gaps"`
	Version   uint64         `json:"version" doc:"Version of the catalog after the change"`
	Time      Time           `json:"time"`
	By        By             `json:"by"`
	Action    string         `json:"action" enum:"create,update,delete"`
	Kind      string         `json:"kind"`
	ID        string         `json:"id"`
	Name      string         `json:"name"`
	Owner     string         `json:"owner,omitempty"`
	Before    map[string]any `json:"before,omitempty" doc:"Previous values of the changed fields, or the whole deleted object. Lists of objects, such as routes, have only the changed ones. Secrets are left out"`
	After     map[string]any `json:"after,omitempty"`
	Secrets   []string       `json:"changed_secrets,omitempty" doc:"Names of the secret fields that were changed"`
	RequestID string         `json:"request_id,omitempty"`
}

// By is who made a change.
type By struct {
	Kind     string `json:"kind" enum:"user,token,local,node,link" doc:"Who made the change: a signed-in user, an API token, a local command (admin.sock), the cluster itself, or the link in a notification"`
	Name     string `json:"name,omitempty"`
	Token    string `json:"token_id,omitempty"`
	Session  string `json:"session_id,omitempty"`
	Operator bool   `json:"operator,omitempty" doc:"Whether the change was made with operator permissions"`
}

// AuditQuery selects changes.
type AuditQuery struct {
	Owner string    `query:"owner" doc:"Organization or user. Default: all owners (operators only)"`
	Kind  string    `query:"kind" doc:"Return only changes of this kind of object, such as package"`
	ID    string    `query:"id" doc:"Return only changes of the object with this ID"`
	By    string    `query:"by" doc:"Return only changes by this user, including the user's tokens"`
	From  time.Time `query:"from" doc:"Return only changes at or after this time"`
	To    time.Time `query:"to" doc:"Return only changes before this time"`
}

func (q AuditQuery) query(before uint64) catalog.AuditQuery {
	return catalog.AuditQuery{Owner: q.Owner, Kind: catalog.Kind(q.Kind), ID: q.ID, By: q.By, From: q.From, To: q.To, Before: before}
}

func (a *API) auditTrail() {
	const tag = "Audit"
	register(a, operation{
		method: http.MethodGet, subject: nobody, statuses: []int{http.StatusNotFound}, path: "/v1/audit", id: "getAudit", tag: tag, ours: true,
		summary: "List the audit log, newest first. Requires the role admin for the owner; operators can list all owners",
	}, func(c *Call, in *struct {
		AuditQuery
		Before  uint64 `query:"before" doc:"Return only changes with a smaller number, to get the next page"`
		PerPage int    `query:"per_page" minimum:"1" maximum:"1000"`
	},
	) (*output[listOf[Change]], error) {
		if err := c.maySeeAudit(in.Owner); err != nil {
			return nil, err
		}
		size := Paging{PerPage: in.PerPage}.size()
		out := &output[listOf[Change]]{Body: listOf[Change]{Results: []Change{}}}
		next := ""
		for e := range c.view.Audit(in.query(in.Before)) {
			if n := len(out.Body.Results); n == size {
				next = strconv.FormatUint(out.Body.Results[n-1].Number, 10)
				break
			}
			out.Body.Results = append(out.Body.Results, showChange(e))
		}
		out.Body.Links = c.links("")
		if next != "" {
			q := c.URL.Query()
			q.Set("before", next)
			out.Body.Links.Next = c.url(c.URL.EscapedPath() + "?" + q.Encode())
		}
		return out, nil
	})
	register(a, operation{
		method: http.MethodGet, subject: nobody, statuses: []int{http.StatusNotFound}, path: "/v1/audit/export", id: "exportAudit", tag: tag, ours: true,
		summary: "Download the audit log as a file, newest first",
	}, func(c *Call, in *struct {
		AuditQuery
		Format string `query:"format" enum:"csv,ndjson" default:"csv"`
		Mark   bool   `query:"bom" doc:"Start the CSV with a byte order mark, so that spreadsheets detect UTF-8"`
	},
	) (*huma.StreamResponse, error) {
		if err := c.maySeeAudit(in.Owner); err != nil {
			return nil, err
		}
		return &huma.StreamResponse{Body: func(w huma.Context) { c.exportAudit(w, in.query(0), in.Format, in.Mark) }}, nil
	})
	a.Document().Paths["/v1/audit/export"].Get.Responses["200"].Content = DescribeFiles("text/csv", "application/x-ndjson")
}

// maySeeAudit returns an error if the caller may not read the audit log of an owner, or of all for "".
func (c *Call) maySeeAudit(owner string) error {
	if c.Caller.Operator() {
		return nil
	}
	if owner == "" {
		return forbidden("owner is required; only operators can read the audit log of all owners")
	}
	switch role := c.Caller.Role(c.view, owner); {
	case role == "":
		return notFound()
	case !role.Includes(catalog.RoleAdmin):
		return forbidden("the audit log requires the role admin")
	}
	return nil
}

func (c *Call) exportAudit(w huma.Context, q catalog.AuditQuery, format string, mark bool) {
	w.SetHeader("Content-Disposition", `attachment; filename="audit.`+format+`"`)
	if format == "ndjson" {
		w.SetHeader("Content-Type", "application/x-ndjson")
		enc := json.NewEncoder(w.BodyWriter())
		for e := range c.view.Audit(q) {
			if enc.Encode(showChange(e)) != nil {
				return // the client has disconnected
			}
		}
		return
	}
	w.SetHeader("Content-Type", "text/csv; charset=utf-8")
	if mark {
		_, _ = io.WriteString(w.BodyWriter(), "\uFEFF") // the next write fails, too
	}
	out := bufio.NewWriter(w.BodyWriter())
	defer func() { _ = out.Flush() }() // fails only if the client has disconnected
	_ = sheet.WriteRow(out, []sheet.Field{"number", "time", "by", "by_kind", "operator", "action", "kind", "id", "name", "owner", "before", "after", "request_id"})

	value, name := sheet.Value, sheet.Value
	if mark {
		name = sheet.Text
	}
	for e := range c.view.Audit(q) {
		err := sheet.WriteRow(out, []sheet.Field{
			value(strconv.FormatUint(e.Number, 10)), value(e.Time.UTC().Format(time.RFC3339Nano)),
			name(e.Actor.Name), value(e.Actor.Kind), value(strconv.FormatBool(e.Actor.Operator)),
			value(e.Action()), value(string(e.Kind)), name(e.ID), name(e.Label), name(e.Owner), value(e.Before), value(e.After), value(e.Actor.RequestID),
		})
		if err != nil {
			return // the client has disconnected
		}
	}
}

func showChange(e *catalog.AuditEntry) Change {
	out := Change{
		Number: e.Number, Version: e.Version, Time: Time(e.Time), Kind: string(e.Kind), ID: e.ID, Name: e.Label, Owner: e.Owner,
		Secrets: e.Secrets, RequestID: e.Actor.RequestID, Action: e.Action(),
		By: By{Kind: e.Actor.Kind, Name: e.Actor.Name, Session: e.Actor.SessionID, Operator: e.Actor.Operator},
	}
	if e.Actor.Kind == "token" {
		out.By.Token = e.Actor.ID
	}
	_ = json.Unmarshal([]byte(e.Before), &out.Before) // written by the catalog; may be empty
	_ = json.Unmarshal([]byte(e.After), &out.After)
	return out
}
