package admin

import (
	"fmt"
	"io"
	"net/http"
	"unicode"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/table"
)

// explain returns the rule that serves a URL, and the reason.
func (a *API) explain(w http.ResponseWriter, c *api.Call) error {
	q := c.URL.Query()
	if q.Get("url") == "" {
		return &api.Error{Status: http.StatusBadRequest, Title: "url is missing", Errors: []api.FieldError{{Field: "url", Message: "set it to the URL that a client requests"}}}
	}
	client, err := catalog.PlaceOf(q.Get("client"), a.opts.Locate)
	if err != nil {
		return &api.Error{Status: http.StatusBadRequest, Title: "client is invalid", Errors: []api.FieldError{{Field: "client", Message: err.Error()}}}
	}

	var e explanation
	e.Explanation, e.Verdict, err = c.Explain(routing.Question{Method: q.Get("method"), URL: q.Get("url"), Client: client})
	if err != nil {
		return err
	}
	e.Problems = a.problemsOf(&e.Explanation)
	if q.Get("format") != "text" {
		return writeJSON(w, e)
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	writeExplanation(w, &e)
	return nil
}

// explanation is the gateway's explanation, with the verdict and the problems of the selected rule.
type explanation struct {
	table.Explanation
	Verdict  *api.DownloadVerdict `json:"verdict,omitempty"`
	Problems []string             `json:"problems,omitempty"`
}

// problemsOf returns problems with the registry of the image that a rule serves.
func (a *API) problemsOf(e *table.Explanation) (list []string) {
	if a.opts.RegistryProblems == nil {
		return nil
	}
	for _, c := range e.Candidates {
		if !c.Wins {
			continue
		}
		view := a.opts.Catalog.View()
		registry := ""
		if p := view.Package(c.PackageID); p != nil && p.Image != nil {
			registry = p.Image.Registry
		}
		for col := range view.CollectionsOf(c.Owner) {
			if c.Kind == table.CollectionRule.String() && col.Pattern == c.Pattern {
				registry = col.Registry
			}
		}
		for _, p := range a.opts.RegistryProblems() {
			if registry != "" && p.Registry == container.RegistryHost(registry) && (p.Owner == "" || p.Owner == c.Owner) {
				list = append(list, p.Registry+": "+p.Detail)
			}
		}
	}
	return list
}

func writeExplanation(w io.Writer, e *explanation) {
	fmt.Fprintf(w, "%s %s\n%s\n", e.Method, e.URL, e.Summary)
	if e.Location != "" {
		fmt.Fprintf(w, "→ %s\n", e.Location)
	}
	if e.Counting != "" {
		fmt.Fprintf(w, "Counted as a download: %s\n", e.Counting)
	}
	if e.Verdict != nil {
		fmt.Fprintln(w, e.Verdict.Line(e.Summary))
	}
	for _, p := range e.Problems {
		fmt.Fprintf(w, "! %s\n", p)
	}
	for _, c := range e.Candidates {
		mark := " "
		switch {
		case c.Wins:
			mark = "✓"
		case c.Matches:
			mark = "·"
		}
		fmt.Fprintf(w, "\n%s %-10s %s", mark, c.Kind, c.Pattern)
		if c.Package != "" {
			fmt.Fprintf(w, "  (%s/%s)", c.Owner, c.Package)
		}
		fmt.Fprintf(w, "\n    %s\n", c.Why)
		for _, v := range c.Variables {
			fmt.Fprintf(w, "    %s = %s\n", v.Name, text.ReplaceFunc(v.Value, unicode.IsControl, unicode.ReplacementChar)) // the value is decoded
		}
	}
}
