package wire

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
	"github.com/tallygate/tallygate/node/api"
)

// maxMistakes is the number of errors of a file that are listed.
const maxMistakes = 20

// Screen returns the error for the catalog files that [document.File.Screen] refuses, or nil. The command calls it so that it
// uploads no such file, and the node for its other clients.
func Screen(files []document.File, prune bool) error {
	var problems []*document.Problem
	for _, file := range files {
		if problem := file.Screen(prune); problem != nil {
			problems = append(problems, problem)
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return Mistakes(problems)
}

// Mistakes returns an error with the first errors of a file, and the number of the others.
func Mistakes(problems []*document.Problem) error {
	total := len(problems) + problems[len(problems)-1].More
	p := &api.Error{Status: http.StatusUnprocessableEntity, Title: strconv.Itoa(total) + " errors in the file"}
	switch {
	case total == 1:
		p.Title = "an error in the file"
	case total >= syntax.MaxCounted:
		p.Title = "at least " + p.Title
	}
	for _, m := range problems[:min(len(problems), maxMistakes)] {
		p.Errors = append(p.Errors, api.FieldError{
			File: m.File, Line: m.Line, Column: m.Column, Field: m.Path, Message: m.Message, Fix: m.Fix,
		})
	}
	if more := total - len(p.Errors); more > 0 {
		p.Errors = append(p.Errors, api.FieldError{
			Message: fmt.Sprintf("and %d more", more), Fix: fmt.Sprintf("fix these %d, then apply the file again to see the next", len(p.Errors)),
		})
	}
	return p
}
