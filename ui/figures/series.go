package figures

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/explain"
	"github.com/tallygate/tallygate/ui/page"
)

// series is the time series of the selected measure.
type series struct {
	frame
	Measure measure
	Step    string
	Steps   []page.Link // days, weeks or months
	Splits  []page.Link // choose the lines
	Hint    string
	Chart   *chart
	Around  *around // nil: no release is selected
	Files   fileLinks

	// If it is divided by a dimension:
	By       dimension
	Shares   bool        // the lines are shares of the total
	Units    []page.Link // counts or shares
	Versions []page.Link // how versions are combined; none: the lines aren't versions
	Others   []page.Link // add a line
}

// Heading returns the heading of the chart.
func (p *series) Heading() string {
	heading := p.Measure.Label + " per " + p.Step
	if p.Shares {
		heading = "Share of " + strings.ToLower(heading)
	}
	if p.By.Key != "" {
		heading += " by " + strings.ToLower(p.By.One)
	}
	return heading
}

func (s *handler) series(ctx context.Context, st state) *series {
	p := &series{
		frame: frame{ID: "series", URL: st.at("/panel/series"), Refresh: st.period.current(st.now)},
		Step:  string(st.period.Step), Steps: st.stepLinks(), Files: st.files("/download/series"),
	}
	if st.split.By != "" && st.measure.Key == report.UniqueSources {
		p.Hint, st = "Unique sources can’t be divided, so the chart shows downloads.", st.additive()
	}
	p.Measure, p.Shares = st.measure, st.split.Shares && st.split.By != ""
	var lines []line
	var all []int64
	var change explain.Result
	var releases []explain.Release
	bySender := false
	err := parallel(ctx, func(ctx context.Context) (err error) {
		if st.split.By != "" {
			lines, all, err = s.divided(ctx, st, p)
			return err
		}
		lines, all, err = s.bySender(ctx, st)
		if bySender = len(lines) > 0; err == nil && !bySender {
			lines, err = s.undivided(ctx, st, all, p)
			all = nil
		}
		return err
	}, func(ctx context.Context) error {
		change, _ = s.explained(ctx, st) // the chart is of use without it
		return nil
	}, into(&releases, s.releases, st))
	p.addSplits(st, bySender)
	if err == nil {
		var said []string
		for _, l := range lines {
			if st.measure.Key == report.UniqueSources { // they can't be added up
				said = append(said, l.Label+" up to "+display.Number(highest(l.Counts)))
			} else {
				said = append(said, l.Label+" "+display.Number(sum(l.Counts)))
			}
		}
		p.Chart = newChart(st, lines, all, p.Heading()+", "+st.period.String()+": "+strings.Join(said, "; ")+".")
		p.Chart.Data.Picture = s.picture(st, p.Heading(), change)
		p.Chart.addNotes(s.notes(st))
		p.Around, err = s.addReleases(ctx, st, p.Chart, releases, change.Release)
	}
	s.settle(ctx, &p.frame, err)
	return p
}

// stepLinks returns the links to the steps that give the period more than one point, if there is a choice.
func (st state) stepLinks() (links []page.Link) {
	usual, _ := parsePeriod(url.Values{"period": {st.period.Key}, "tz": {st.period.Zone.String()}}, st.now)
	if presetOf(st.period.Key).days == 0 {
		usual = st.period
	}
	for _, step := range chosenSteps {
		p := usual.in(step, st.now)
		if current := step == st.period.Step; current || p.Step.Next(p.Step.Next(p.From)).Compare(p.To) <= 0 {
			links = append(links, page.Link{Label: display.Capital(string(step)), Href: st.withPeriod(p).withRelease(st.release).href(), Current: current})
		}
	}
	if len(links) < 2 {
		return nil
	}
	return links
}

var senderSlots = map[string]int{report.Person: peopleSlot, report.Automation: automationSlot, "": greySlot}

// bySender returns the counts of each bucket, and a line for each sender. There are no lines if the page shows
// the total or one sender, or if no sender is known.
func (s *handler) bySender(ctx context.Context, st state) (lines []line, all []int64, err error) {
	starts := st.period.buckets()
	points, err := s.points(ctx, st)
	if all = fill(starts, points); err != nil || st.split.Total || st.sender() != "" || st.measure.Key == report.UniqueSources {
		return nil, all, err
	}
	unknown := slices.Clone(all)
	for _, sender := range []string{report.Person, report.Automation} {
		if points, err = s.points(ctx, st.from(sender)); err != nil {
			return nil, nil, err
		}
		l := line{Slot: senderSlots[sender], Label: display.Name(string(report.BySender), sender), Counts: fill(starts, points)}
		for i, n := range l.Counts {
			unknown[i] = max(unknown[i]-n, 0)
		}
		if sum(l.Counts) > 0 {
			lines = append(lines, l)
		}
	}
	if len(lines) > 0 && sum(unknown) > 0 { // or the lines wouldn't add up to the total
		lines = append(lines, line{Slot: greySlot, Label: display.Unknown, Counts: unknown})
	}
	return lines, all, nil
}

// undivided returns a line with the counts of the period, and one for the period to compare with, if it has any.
func (s *handler) undivided(ctx context.Context, st state, counts []int64, p *series) ([]line, error) {
	lines := []line{{Slot: totalSlot, Label: "Total", Counts: counts}}
	if sender := st.sender(); sender != "" {
		lines[0].Slot, lines[0].Label = cmp.Or(senderSlots[sender], totalSlot), display.Name(string(report.BySender), sender)
	}
	earlier, than, ok := st.period.compared(st.compare)
	if !ok {
		return lines, nil
	}
	points, err := s.points(ctx, st.withPeriod(earlier))
	gone, err := expired(err)
	if gone {
		p.Hint = "The events of the " + than + " have expired."
	}
	// Months differ in length, so buckets are compared by their position.
	starts := earlier.buckets()
	before := fill(starts, points)
	for i, start := range starts {
		if earlier.partial(start, st.now) != "" {
			before[i] = report.Unknown
		}
	}
	if before = st.period.byDate(earlier, before); sum(before) > 0 {
		lines = append(lines, line{Slot: greySlot, Label: "Before", Counts: before[:min(len(before), len(counts))]})
	}
	return lines, err
}
