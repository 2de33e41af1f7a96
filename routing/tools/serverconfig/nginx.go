package serverconfig

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/accesslog"
)

// maxNginxText is the longest text in a configuration, in bytes, with room for its quotes. nginx
// reads up to 4096.
const maxNginxText = 3500

// nginx writes a file for the directory conf.d or sites-enabled, which is included in the block http.
func (w *writer) nginx(b io.Writer) {
	fmt.Fprint(b, "\nmap $request_method $tallygate_found {\n\tGET 302;\n\tHEAD 302;\n\tdefault 307;\n}\n")
	nginxLogFormat(b)
	for i, s := range w.sites {
		answer := fmt.Sprintf("$tallygate_%d", i+1)
		fmt.Fprintf(b, "\nmap $request_uri %s {\n", answer)
		about := ""
		var codes []string
		for _, r := range s.responses {
			if r.about != about {
				about = r.about
				fmt.Fprintf(b, "\t%s%s\n", comment, oneLine(about))
			}
			code := r.code
			if code == found {
				code = "${tallygate_found}"
				codes = append(codes, "302", "307")
			} else {
				codes = append(codes, code)
			}
			fmt.Fprintf(b, "\t%s %s;\n", quoted("~"+r.expr), quoted(code+" "+r.text))
		}
		fmt.Fprintf(b, "}\nserver {\n\tlisten 80;\n\tlisten [::]:80;\n\tserver_name %s;\n", s.name)
		fmt.Fprintf(b, "\taccess_log %s tallygate;\n", logPath("nginx"))
		if len(s.images) > 0 {
			s.nginxImages(b)
		}
		fmt.Fprint(b, "\tlocation / {\n\t\tdefault_type text/html;\n\t\tadd_header Access-Control-Allow-Origin * always;\n\t\tadd_header Cache-Control no-store always;\n")
		slices.Sort(codes)
		for _, code := range slices.Compact(codes) {
			fmt.Fprintf(b, "\t\tif (%s ~ \"^%s (.*)$\") {\n\t\t\treturn %s $1;\n\t\t}\n", answer, code, code)
		}
		fmt.Fprint(b, "\t\treturn 404;\n\t}\n}\n")
	}
}

// nginxLogFormat writes the format of a log with all that an import reads.
func nginxLogFormat(b io.Writer) {
	fmt.Fprint(b, "\nlog_format tallygate escape=json '{'")
	for i, name := range accesslog.NginxVariables() {
		if i > 0 {
			fmt.Fprint(b, ",'")
		}
		fmt.Fprintf(b, "\n\t'\"%s\":\"$%s\"", name, name)
	}
	fmt.Fprint(b, "}';\n")
}

var nginxEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// quoted quotes a text for nginx.
func quoted(s string) string { return `"` + nginxEscapes.Replace(s) + `"` }

func (s *site) nginxImages(b io.Writer) {
	login := func(scope string) string {
		return "\t\tif ($http_authorization = \"\") {\n\t\t\tadd_header WWW-Authenticate 'Bearer realm=\"$scheme://$http_host/token\",service=\"" + s.name + "\"" +
			scope + "' always;\n\t\t\treturn 401;\n\t\t}\n"
	}
	fmt.Fprintf(b, "\t%sThe DNS server of this machine, to find registries.\n\tresolver 127.0.0.53;\n", comment)
	fmt.Fprint(b, "\tlocation ~ ^/v2/?$ {\n")
	if s.tokens != nil {
		fmt.Fprint(b, login(""))
	}
	fmt.Fprint(b, "\t\tadd_header Docker-Distribution-Api-Version registry/2.0;\n\t\treturn 200;\n\t}\n")
	for _, img := range s.images {
		if img.gone != "" {
			fmt.Fprintf(b, "\tlocation ~ %s {\n\t\treturn %s %s;\n\t}\n", quoted(img.expr), gone, quoted(img.gone))
			continue
		}
		scheme, host, _ := strings.Cut(img.registry, "://")
		fmt.Fprintf(b, "\t%s%s\n\tlocation ~ %s {\n\t\tset $name $1;\n\t\tset $rest $2;\n", comment, oneLine(img.about), quoted(img.expr))
		if img.token {
			fmt.Fprint(b, login(`,scope="repository:$name:pull"`))
		}
		fmt.Fprintf(b, "\t\tset $registry %s;\n\t\trewrite ^ /v2/%s/$rest break;\n\t\tproxy_pass %s://$registry;\n\t\tproxy_http_version 1.1;\n\t\tproxy_set_header Host $registry;\n",
			host, strings.ReplaceAll(img.repository, "$1", "$name"), scheme)
		if scheme == "https" {
			fmt.Fprint(b, "\t\tproxy_ssl_server_name on;\n\t\tproxy_ssl_verify on;\n\t\tproxy_ssl_verify_depth 4;\n\t\tproxy_ssl_trusted_certificate /etc/ssl/certs/ca-certificates.crt;\n")
		}
		if !img.token {
			fmt.Fprint(b, "\t\tproxy_set_header Authorization \"\";\n")
		}
		fmt.Fprintf(b, "\t\tproxy_redirect / %s/;\n\t}\n", img.registry)
	}
	fmt.Fprint(b, "\tlocation /v2/ {\n\t\treturn 404;\n\t}\n")
}
