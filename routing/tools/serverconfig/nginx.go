package serverconfig

import (
	_ "embed"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/template"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/accesslog"
)

// maxNginxText is the longest text in a configuration, in bytes, with room for its quotes. nginx
// reads up to 4096.
const maxNginxText = 3500

//go:embed nginx.conf.tmpl
var nginxTemplate string

type nginxFile struct {
	LogVariables []string
	LogPath      string
	Sites        []nginxSite
}

type nginxSite struct {
	Name        string
	Answer      string // the variable with the status and the text of the response
	Responses   []nginxResponse
	Codes       []string // the status codes that Answer can contain, except 410
	Images      []nginxImage
	NeedsTokens bool

	HasWithdrawn bool // Answer can also contain 410
}

type nginxResponse struct {
	Heading          string // empty if the previous response is of the same rule
	Expr, Code, Text string
}

type nginxImage struct {
	Heading, Expr, Gone      string
	Scheme, Host, Repository string
	NeedsToken               bool
}

// nginx writes the configuration for nginx.
func (w *writer) nginx(b io.Writer) error {
	file := nginxFile{LogVariables: accesslog.NginxVariables(), LogPath: logPath("nginx")}
	for i, s := range w.sites {
		file.Sites = append(file.Sites, s.forNginx(fmt.Sprintf("$tallygate_%d", i+1)))
	}

	t := template.New("nginx").Funcs(template.FuncMap{"quoted": quoted})
	return template.Must(t.Parse(nginxTemplate)).Execute(b, file)
}

func (s *site) forNginx(answer string) nginxSite {
	out := nginxSite{Name: s.name, Answer: answer, Images: slicesx.Map(s.images, image.forNginx), NeedsTokens: s.tokens != nil}
	for i, r := range s.responses {
		line := nginxResponse{Expr: r.expr, Code: r.code, Text: r.text}
		if i == 0 || r.about != s.responses[i-1].about {
			line.Heading = oneLine(r.about)
		}

		codes := []string{r.code}
		switch r.code {
		case found:
			line.Code, codes = "${tallygate_found}", []string{"302", "307"}
		case gone:
			line.Text, codes, out.HasWithdrawn = nginxLiteral(r.text), nil, true
		}
		out.Responses = append(out.Responses, line)
		out.Codes = append(out.Codes, codes...)
	}

	slices.Sort(out.Codes)
	out.Codes = slices.Compact(out.Codes)
	return out
}

func (img image) forNginx() nginxImage {
	scheme, host, _ := strings.Cut(img.registry, "://")
	return nginxImage{
		Heading: oneLine(img.about), Expr: img.expr, Gone: nginxLiteral(img.gone),
		Scheme: scheme, Host: host, Repository: strings.ReplaceAll(img.repository, "$1", "$name"),
		NeedsToken: img.token,
	}
}

// nginxLiteral keeps nginx from reading variables in a text. It has no escape for the dollar sign.
func nginxLiteral(s string) string { return strings.ReplaceAll(s, "$", "${tallygate_dollar}") }

var nginxEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// quoted quotes a text for nginx.
func quoted(s string) string { return `"` + nginxEscapes.Replace(s) + `"` }
