package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/node/api"
)

// announce prints a preview for the kinds of objects that change statistics. proceed is false if
// the object must not be created.
func (c *createCommand) announce(ctx context.Context, env *environment, t target, fields map[string]any) (proceed bool, err error) {
	switch kind := t.kind.names[0]; {
	case kind == "exclusion":
		return !c.DryRun, c.previewExclusion(ctx, env, t, fields)
	case c.DryRun:
		return false, usage("--dry-run works only for exclusions; `tallygate apply --dry-run` shows other changes")
	case kind == "erasure":
		return true, c.announceErasure(ctx, env, t, fields)
	}
	return true, nil
}

// previewExclusion prints what an exclusion takes away.
func (c *createCommand) previewExclusion(ctx context.Context, env *environment, t target, fields map[string]any) error {
	var preview api.ExclusionPreview
	err := c.ask(ctx, http.MethodPost, t.path+"/preview", nil, fields, &preview)

	// A missing preview isn't fatal: creating an exclusion needs neither statistics nor the right to read them.
	refused, _ := errors.AsType[*api.Error](err)
	onlyFiguresAreMissing := refused != nil && (refused.Code == "no-figures" || refused.Code == "token-lacks-scope")
	if onlyFiguresAreMissing && !c.DryRun {
		fmt.Fprintln(env.stderr, "warning: can't show what this takes away:", refused.Message)
		return nil
	}
	if err != nil {
		return t.missed(err)
	}

	out := env.stdout
	if c.Output != "table" && c.DryRun {
		return c.encode(out, preview)
	}
	if c.Output != "table" {
		out = env.stderr // programs read the exclusion from standard output
	}

	if cidr, _ := fields["cidr"].(string); cidr == "" {
		if err := writeExcludedDays(out, preview); err != nil {
			return err
		}
	}
	_, err = fmt.Fprintln(out, strings.Join(preview.Notes, "\n"))
	return err
}

// maxExcludedDays is the number of days that a preview lists as a table.
const maxExcludedDays = 31

func writeExcludedDays(w io.Writer, preview api.ExclusionPreview) error {
	days := preview.Days
	if len(days) == 0 {
		_, err := fmt.Fprintln(w, "No stored event matches, apart from any that are already excluded.")
		return err
	}

	fmt.Fprintf(w, "This takes away %s on %s:\n", excludedText(preview.Total), count(len(days), "day"))
	if earlier := len(days) - maxExcludedDays; earlier > 0 {
		fmt.Fprintf(w, "The first is %s. These are the last %d; --dry-run -o json lists all.\n", days[0].Day, maxExcludedDays)
		days = days[earlier:]
	}
	return list(output{Output: "table"}, w, days, "DAY,DOWNLOADS,VIEWS,EVENTS,UPDATE CHECKS,REQUESTS", func(d api.ExcludedDay) []any {
		return []any{d.Day, d.Downloads, d.Views, d.Events, d.UpdateChecks, d.Requests}
	})
}

// excludedText returns the figures that aren't zero, such as "3 downloads, 1 view".
func excludedText(total api.ExcludedCounts) string {
	var parts []string
	add := func(n int64, thing string) {
		if n > 0 {
			parts = append(parts, count(int(n), thing))
		}
	}
	add(total.Downloads, "download")
	add(total.Views, "view")
	add(total.Events, "event")
	add(total.UpdateChecks, "update check")
	return cmp.Or(strings.Join(parts, ", "), count(int(total.Requests), "uncounted request"))
}

// announceErasure prints a preview of the events that contain the variable, and returns an error unless the user
// confirms the erasure.
func (c *createCommand) announceErasure(ctx context.Context, env *environment, t target, fields map[string]any) error {
	variable, _ := fields["variable"].(string)
	pkg, _ := fields["package"].(string)
	pixel, _ := fields["pixel"].(string)
	switch {
	case variable == "" || pkg == "" && pixel == "":
		return usage("an erasure needs package and variable, or pixel and variable; for example: tallygate create erasure acme package=rocket variable=email")
	case c.Addr != "":
		return errNeedsPerson
	}

	var preview api.ErasurePreview
	err := c.ask(ctx, http.MethodPost, t.path+"/preview", nil, fields, &preview)

	// An erasure needs no statistics.
	if refused, _ := errors.AsType[*api.Error](err); refused != nil && refused.Code == "no-figures" {
		fmt.Fprintln(env.stderr, "warning: can't count the events that have this variable, so check its spelling:", refused.Message)
	} else if err != nil {
		return t.missed(err)
	}
	for _, note := range preview.Notes {
		fmt.Fprintln(env.stderr, note)
	}

	return c.confirmErasure(ctx, env, isTerminal(env.stdin), cmp.Or(pkg, pixel), variable)
}

// confirmErasure warns that an erasure is final. It returns an error unless --yes is given or the user agrees at a terminal.
func (c *createCommand) confirmErasure(ctx context.Context, env *environment, atTerminal bool, pkg, variable string) error {
	fmt.Fprintln(env.stderr, display.ErasureNote)
	switch {
	case c.Yes:
		return nil
	case !atTerminal:
		return usage("nothing was erased, because there is no terminal to confirm it; add --yes")
	case !agrees(ctx, env, fmt.Sprintf("Erase %s from all events of %s?", variable, pkg)):
		return errors.New("nothing was erased; answer y, or add --yes")
	}
	return nil
}
