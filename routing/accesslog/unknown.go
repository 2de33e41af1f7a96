package accesslog

import (
	"net/http"
	"regexp"
	"strings"
)

// suggestions are the log formats that the reference manual lists. They aren't applied automatically: if a log was already
// imported with a different format, its lines would get different IDs, and count twice.
var suggestions = []struct{ server, logFormat string }{
	{
		"AWS Application Load Balancer",
		`$type $time_iso8601 $elb $remote_addr:$remote_port $target $t1 $t2 $t3 $status $target_status $received $bytes_sent "$request" "$http_user_agent"`,
	},
	{
		"Envoy",
		`[$time_iso8601] "$request" $status $flags $received $body_bytes_sent $t1 $t2 "$http_x_forwarded_for" "$http_user_agent" "$request_id" "$host"`,
	},
	{
		"HAProxy",
		`$remote_addr:$remote_port [$time_local] $frontend $backend $timers $status $bytes_sent $state "$request"`,
	},
	{
		"Nginx Proxy Manager",
		`[$time_local] $upstream_cache_status $upstream_status $status - $request_method $scheme $host "$request_uri" [Client $remote_addr] [Length $body_bytes_sent] [Gzip $gzip_ratio] [Sent-to $server] "$http_user_agent" "$http_referer"`,
	},
	{
		"Google Cloud Storage",
		`"$msec","$remote_addr","$type","$region","$request_method","$request_uri","$status","$received","$bytes_sent","$t1","$host","$http_referer","$http_user_agent","$request_id","$operation","$gcs_bucket"`,
	},
}

// Suggest returns the server that seems to have written a line, and the log format that reads it. Both may be empty.
func Suggest(line string) (server, logFormat string) {
	for _, s := range suggestions {
		format, _ := NewFormat(s.logFormat, "") // tests check that every suggestion is valid
		r, err := NewParser(format).Parse(line, false)
		if err == nil && r.Size >= 0 {
			return s.server, s.logFormat
		}
	}
	return "", ""
}

// eventKey matches a key such as $time.
var eventKey = regexp.MustCompile(`"\$\w+"\s*:`)

// LooksLikeLog reports whether the first lines of a file seem to be from an access log, in whatever format.
func LooksLikeLog(head string) bool {
	if eventKey.MatchString(head) {
		return false
	}

	var lines, logged int
	for line := range strings.Lines(head) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}

		lines++
		_, isEntry := systemMessage(line)
		if isEntry || LooksLikeRequest(line) {
			logged++
		}
	}
	return logged > 0 && logged >= lines/2
}

// LooksLikeRequest reports whether a line seems to have a request, in whatever format.
func LooksLikeRequest(line string) bool {
	line = unwrapContainer(line)
	if message, ok := systemMessage(line); ok {
		line = message
	}
	return mentionsRequest(line)
}

// mentionsRequest reports whether a text has a path or URL, and a method or an address.
func mentionsRequest(text string) bool {
	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t\"',;|=[]\\", r) }

	var hasPath, hasClient bool
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		switch {
		case word[0] == '/', strings.HasPrefix(word, "http://"), strings.HasPrefix(word, "https://"):
			hasPath = true
		case word == http.MethodGet, word == http.MethodHead, word == http.MethodPost, parseAddress(word).IsValid():
			hasClient = true
		}
	}

	isErrorOfNginx := strings.Contains(text, ", client: ")
	return hasPath && hasClient && !isErrorOfNginx
}
