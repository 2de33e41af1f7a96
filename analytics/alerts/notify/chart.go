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
<p style="margin:0 0 16px">{{.Text}}</p>
{{if .Bars}}<table role="img" aria-label="Chart of {{.Measure}} by day" cellpadding="0" cellspacing="0" border="0" style="margin:0 0 16px">
<tr>{{range .Bars}}<td valign="bottom" align="center" style="padding:0 {{$.Gap}}px;font-size:11px;line-height:16px">{{.Label}}<table cellpadding="0" cellspacing="0" border="0"><tr><td width="{{$.Width}}" height="{{.Height}}" bgcolor="#2f6fde" style="width:{{$.Width}}px;height:{{.Height}}px;font-size:1px;line-height:1px">&nbsp;</td></tr></table></td>{{end}}</tr>
<tr>{{range .Bars}}<td align="center" style="font-size:11px;line-height:18px">{{.Day}}</td>{{end}}</tr>
</table>
{{with .Highest}}<p style="margin:0 0 16px">Highest: {{.}}</p>
{{end}}{{end}}{{range .Tables}}<p style="margin:0 0 16px">{{range $i, $line := .}}{{if $i}}<br>{{$line}}{{else}}<b>{{$line}}</b>{{end}}{{end}}</p>
{{end}}<p style="margin:0 0 16px"><a href="{{.Details}}">Details</a> &middot; <a href="{{.Unsubscribe}}">Unsubscribe</a></p>
</body></html>
`))

type bar struct {
	Label  string // count
	Day    string
	Height int // pixels
}

const barHeight = 120 // of the highest bar, in pixels

// summaryHTML returns the HTML part of an e-mail with a summary.
func summaryHTML(m Message, details, unsubscribe string) (string, error) {
	paragraphs := strings.Split(m.Text, "\n\n")
	data := struct {
		Title, Text, Measure string
		Highest              string // day of a month
		Bars                 []bar
		Width, Gap           int
		Tables               [][]string
		Details, Unsubscribe string
	}{Title: m.Title, Text: paragraphs[0], Measure: m.Summary.Measure, Width: 40, Gap: 4, Details: details, Unsubscribe: unsubscribe}
	for _, p := range paragraphs[1:] {
		data.Tables = append(data.Tables, strings.Split(p, "\n"))
	}
	week := len(m.Summary.Days) <= 7
	if !week {
		data.Width, data.Gap = 14, 1
	}
	var highest Count
	for _, d := range m.Summary.Days {
		if d.Count > highest.Count {
			highest = d
		}
	}
	for _, d := range m.Summary.Days {
		if highest.Count == 0 {
			break
		}
		at, err := time.Parse(time.DateOnly, d.Name)
		if err != nil {
			return "", err
		}
		b := bar{Day: at.Format("2"), Height: max(1, int(barHeight*d.Count/highest.Count))}
		if week {
			b.Label, b.Day = display.Compact(d.Count), at.Format("Mon 2")
		} else if d == highest {
			data.Highest = display.Number(d.Count) + " on " + at.Format("2 January")
		}
		data.Bars = append(data.Bars, b)
	}
	var html strings.Builder
	err := summaryMail.Execute(&html, data)
	return html.String(), err
}
