package notify

import (
	"html/template"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
)

// summaryMail is a summary as HTML. Mail programs block pictures and ignore most styles, so the
// bars are cells of tables with a height and a background color. There are no other colors, so that
// it is readable in dark mode.
var summaryMail = template.Must(template.New("").Parse(`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>{{.Title}}</title></head>
<body style="font-family:Arial,Helvetica,sans-serif;font-size:15px;line-height:1.5">
<h1 style="font-size:20px;margin:0 0 12px">{{.Title}}</h1>
{{with .Problems}}<p style="margin:0 0 16px"><b>Open problems:</b>{{range .}}<br>{{.}}{{end}}</p>
{{end}}<p style="margin:0 0 16px">{{.Text}}</p>
{{if .Bars}}<table role="img" aria-label="Chart of {{.Measure}} by day" cellpadding="0" cellspacing="0" border="0" style="margin:0 0 16px">
<tr>{{range .Bars}}<td valign="bottom" align="center" style="padding:0 {{$.Gap}}px;font-size:11px;line-height:16px">{{.Label}}<table cellpadding="0" cellspacing="0" border="0"><tr><td width="{{$.Width}}" height="{{.Height}}" bgcolor="#2f6fde" style="width:{{$.Width}}px;height:{{.Height}}px;font-size:1px;line-height:1px">&nbsp;</td></tr></table></td>{{end}}</tr>
<tr>{{range .Bars}}<td align="center" style="font-size:11px;line-height:18px">{{.Day}}</td>{{end}}</tr>
</table>
{{with .Highest}}<p style="margin:0 0 16px">Highest: {{.}}</p>
{{end}}{{end}}{{range .Tables}}<p style="margin:0 0 16px">{{range $i, $line := .}}{{if $i}}<br>{{$line}}{{else}}<b>{{$line}}</b>{{end}}{{end}}</p>
{{end}}<p style="margin:0 0 16px"><a href="{{.Details}}">Details</a> &middot; <a href="{{.Unsubscribe}}">Unsubscribe</a></p>
</body></html>
`))

// summaryData is what summaryMail shows.
type summaryData struct {
	Title, Text, Measure string
	Problems             []string
	Tables               [][]string // the paragraphs after the first, each split into lines
	Details, Unsubscribe string     // URLs

	Bars       []bar
	Width, Gap int    // of a bar, in pixels
	Highest    string // the busiest day and its count; set only for a month, whose bars have no labels
}

type bar struct {
	Label  string // count
	Day    string
	Height int // pixels
}

const barHeight = 120 // of the highest bar, in pixels

// summaryHTML returns the HTML part of an e-mail with a summary.
func summaryHTML(m Message, details, unsubscribe string) (string, error) {
	paragraphs := strings.Split(m.Text, "\n\n")
	if len(m.Summary.Problems) > 0 {
		paragraphs = paragraphs[1:]
	}

	data := summaryData{Title: m.Title, Problems: m.Summary.Problems, Text: paragraphs[0], Measure: m.Summary.Measure, Details: details, Unsubscribe: unsubscribe}
	for _, p := range paragraphs[1:] {
		data.Tables = append(data.Tables, strings.Split(p, "\n"))
	}

	if err := data.addChart(m.Summary.Days); err != nil {
		return "", err
	}

	var html strings.Builder
	err := summaryMail.Execute(&html, data)
	return html.String(), err
}

// addChart adds a bar for each day, unless all counts are zero.
func (data *summaryData) addChart(days []Count) error {
	var highest Count
	for _, d := range days {
		if d.Count > highest.Count {
			highest = d
		}
	}
	if highest.Count == 0 {
		return nil
	}

	isWeek := len(days) <= 7
	data.Width, data.Gap = 14, 1
	if isWeek {
		data.Width, data.Gap = 40, 4
	}

	for _, d := range days {
		at, err := time.Parse(time.DateOnly, d.Name)
		if err != nil {
			return err
		}

		b := bar{Day: at.Format("2"), Height: max(1, int(barHeight*d.Count/highest.Count))}
		if isWeek {
			b.Label = display.Compact(d.Count)
			b.Day = at.Format("Mon 2")
		} else if d == highest {
			data.Highest = display.Number(d.Count) + " on " + at.Format("2 January")
		}
		data.Bars = append(data.Bars, b)
	}
	return nil
}
