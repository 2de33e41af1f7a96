package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"text/tabwriter"
	"time"

	analytics "github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/node/api"
)

// byChannel is the value of --by that lists public counts. It is no dimension of the gateway's own counts.
const byChannel analytics.Dimension = "channel"

// showChannels prints all public counts. reports is the path of the owner's reports.
func (c *statsCommand) showChannels(ctx context.Context, env *environment, name, reports string, query url.Values) error {
	var list api.ChannelsReport
	if err := c.ask(ctx, http.MethodGet, reports+"/channels", query, nil, &list); err != nil {
		return err
	}
	if c.Output != "table" {
		return c.encode(env.stdout, list)
	}

	w := tabwriter.NewWriter(env.stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, heading(name, list.Period))
	if len(list.Results) == 0 {
		fmt.Fprint(w, "\nNo package has a source of public counts. Add one with `tallygate create public-count`.\n")
	}
	writeFigures(w, list.Results)
	return w.Flush()
}

// writeChannels prints the public counts of a summary.
func writeChannels(w io.Writer, s *api.SummaryReport) {
	writeFigures(w, s.Channels)
	if s.MoreChannels > 0 {
		fmt.Fprintf(w, "  and %d more; list all with --by channel\n", s.MoreChannels)
	}
	if s.ChannelsHidden != "" {
		fmt.Fprintf(w, "\nOther channels are hidden, because %s.\n", s.ChannelsHidden)
	}
}

func writeFigures(w io.Writer, figures []api.ChannelFigure) {
	if len(figures) == 0 {
		return
	}

	fmt.Fprint(w, "\nPUBLIC COUNTS (not part of the gateway's)\n")
	for _, f := range figures {
		_, name, _ := strings.Cut(f.Source, ":")
		fmt.Fprintf(w, "  %s\t%s\t%s\n", f.Service, oneLine(name), describeFigure(f))
	}
}

// describeFigure returns what is known of a source, such as "about 1,200 in 26 days, up 12%, 80,000 of all time".
func describeFigure(f api.ChannelFigure) string {
	var parts []string
	if f.Downloads != nil {
		text := display.Number(*f.Downloads) + " in " + count(f.KnownDays, "day")
		if f.Estimated {
			text = "about " + text
		}
		parts = append(parts, text)
	}
	if f.Change != "" && f.Compared != nil && f.Compared.Days < f.EndedDays {
		parts = append(parts, f.Compared.String())
	}
	if f.Change != "" {
		parts = append(parts, f.Change)
	}
	if f.Total != nil {
		parts = append(parts, display.Number(*f.Total)+" of all time")
	}

	text := cmp.Or(strings.Join(parts, ", "), "unknown")

	notice := oneLine(f.Problem)
	if f.Stale && f.ReadAt != nil {
		notice = strings.TrimSpace("Last read on " + time.Time(*f.ReadAt).UTC().Format(time.DateOnly) + ". " + notice)
	}
	if notice != "" {
		text += " (" + notice + ")"
	}
	return text
}
