package serverconfig

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

var group = regexp.MustCompile(`\$([1-9])`)

// caddy writes a Caddyfile.
func (w *writer) caddy(b io.Writer) {
	for _, s := range w.sites {
		fmt.Fprintf(b, "\n%s {\n\tlog {\n\t\toutput file %s\n\t\tformat json\n\t}\n", s.name, logPath("caddy"))
		fmt.Fprint(b, "\tmap {method} {found} {\n\t\tGET 302\n\t\tHEAD 302\n\t\tdefault 307\n\t}\n")
		fmt.Fprint(b, "\tmap {uri} {answer} {target} {\n")
		about := ""
		var reasons []string // they stay out of the map, which would expand what is in them
		for _, r := range s.responses {
			if r.about != about {
				about = r.about
				fmt.Fprintf(b, "\t\t%s%s\n", comment, oneLine(about))
			}
			if r.code == gone {
				if !slices.Contains(reasons, r.text) {
					reasons = append(reasons, r.text)
				}
				r.text = fmt.Sprint("withdrawn", slices.Index(reasons, r.text)+1)
			}
			fmt.Fprintf(b, "\t\t%s %s %s\n", caddyQuoted("~"+r.expr), r.code, caddyQuoted(group.ReplaceAllString(r.text, "$${$1}")))
		}
		fmt.Fprint(b, "\t\tdefault 404 \"\"\n\t}\n\troute {\n")
		fmt.Fprint(b, "\t\tvars dollar $\n\t\tvars backslash `\\`\n")
		if len(s.images) > 0 {
			s.caddyImages(b)
		}
		fmt.Fprint(b, "\t\theader Access-Control-Allow-Origin *\n\t\theader Cache-Control no-store\n")
		fmt.Fprint(b, "\t\t@found vars {answer} found\n\t\tredir @found {target} {found}\n")
		fmt.Fprint(b, "\t\t@redirect vars {answer} 301 302 307 308\n\t\tredir @redirect {target} {answer}\n")
		for i, reason := range reasons {
			fmt.Fprintf(b, "\t\t@withdrawn%d vars {target} withdrawn%[1]d\n\t\trespond @withdrawn%[1]d %s %s\n", i+1, caddyLiteral(reason), gone)
		}
		fmt.Fprint(b, "\t\theader Content-Type text/html\n\t\trespond {target} {answer}\n\t}\n}\n")
	}
}

// caddyQuoted quotes a text for a Caddyfile. Backquotes would need no escapes, but `caddy fmt`
// changes the text between them.
func caddyQuoted(s string) string { return `"` + strings.ReplaceAll(s, `"`, `\"`) + `"` }

// caddyEscapes are for what Caddy would read as a placeholder, a variable of its environment or an escape.
var caddyEscapes = strings.NewReplacer("{", `\{`, "}", `\}`, "$", "{vars.dollar}", `\`, "{vars.backslash}")

// caddyLiteral quotes the body of a response, which Caddy sends as plain text.
func caddyLiteral(s string) string { return caddyQuoted(caddyEscapes.Replace(s)) }

func (s *site) caddyImages(b io.Writer) {
	login := func(scope string) string {
		return caddyQuoted(`Bearer realm="{scheme}://{hostport}/token",service="` + s.name + `"` + scope)
	}
	fmt.Fprint(b, "\t\t@registry path /v2 /v2/\n\t\thandle @registry {\n")
	if s.tokens != nil {
		fmt.Fprintf(b, "\t\t\t@anonymous not header Authorization *\n\t\t\theader @anonymous WWW-Authenticate %s\n\t\t\trespond @anonymous 401\n", login(""))
	}
	fmt.Fprint(b, "\t\t\theader Docker-Distribution-Api-Version registry/2.0\n\t\t\trespond 200\n\t\t}\n")
	for i, img := range s.images {
		name := fmt.Sprintf("image%d", i+1)
		fmt.Fprintf(b, "\t\t%s%s\n\t\t@%s path_regexp %s %s\n\t\thandle @%s {\n", comment, oneLine(img.about), name, name, caddyQuoted(img.expr), name)
		if img.gone != "" {
			fmt.Fprintf(b, "\t\t\trespond %s %s\n\t\t}\n", caddyLiteral(img.gone), gone)
			continue
		}
		if img.token {
			fmt.Fprintf(b, "\t\t\t@anonymous not header Authorization *\n\t\t\theader @anonymous WWW-Authenticate %s\n\t\t\trespond @anonymous 401\n",
				login(`,scope="repository:{re.`+name+`.1}:pull"`))
		}
		fmt.Fprintf(b, "\t\t\trewrite * /v2/%s/{re.%s.2}\n\t\t\treverse_proxy %s {\n\t\t\t\theader_up Host {upstream_hostport}\n",
			strings.ReplaceAll(img.repository, "$1", "{re."+name+".1}"), name, img.registry)
		if !img.token {
			fmt.Fprint(b, "\t\t\t\theader_up -Authorization\n")
		}
		fmt.Fprintf(b, "\t\t\t\theader_down Location ^/ %s/\n\t\t\t}\n\t\t}\n", img.registry)
	}
	fmt.Fprint(b, "\t\trespond /v2/* 404\n")
}
