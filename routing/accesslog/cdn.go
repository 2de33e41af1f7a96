package accesslog

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/routing/clientaddress"
)

// splitS3 splits a line of Amazon S3's server access log. Further fields may follow.
//
//	OWNER BUCKET [TIME] ADDRESS REQUESTER ID OPERATION KEY "REQUEST" STATUS ERROR SENT SIZE MS MS "REFERER" "AGENT"
func splitS3(line string, v *values) error {
	head, rest, _ := strings.Cut(line, " [")
	when, rest, _ := strings.Cut(rest, "] ")
	_, bucket, _ := strings.Cut(head, " ")

	w := words{rest: rest}
	var f [14]string
	for i := range f {
		f[i] = w.next()
	}
	operation, key, firstLine := f[3], f[4], f[5]

	switch {
	case strings.Count(head, " ") != 1 || strings.Count(operation, ".") < 2 || operation != strings.ToUpper(operation):
		return errUnknown
	case w.incomplete:
		return errIncomplete
	case !strings.HasSuffix(operation, ".OBJECT"): // such as a request for a file's permissions
		return ErrNoRequest
	}

	// Clients name the bucket either in the host or in the path.
	if !strings.HasPrefix(key, bucket+"/") {
		firstLine = strings.Replace(firstLine, " /"+bucket+"/", " /", 1)
	}

	v.set(timeOfDay, when)
	v.set(host, bucket)
	v.set(address, f[0])
	v.set(requestID, f[2])
	v.set(request, firstLine)
	v.set(status, f[6])
	v.set(size, f[8])
	v.set(length, f[9])
	v.set(referer, f[12])
	v.set(userAgent, f[13])
	return nil
}

// splitBunny splits a line of Bunny's log, and reports whether the line has that format. The format doesn't record the HTTP
// method.
//
//	CACHE|STATUS|TIME|SIZE|ZONE|ADDRESS|REFERER|URL|EDGE|AGENT|ID|COUNTRY[|BODY SIZE|RANGE|AUTHORIZATION]
func splitBunny(line string, v *values) bool {
	if strings.Count(line, "|") < 11 {
		return false
	}
	f := strings.Split(line, "|")
	if len(f[1]) != len("200") || !strings.Contains(f[7], "://") {
		return false
	}

	*v = values{}
	v.set(status, f[1])
	v.set(timeOfDay, f[2])
	v.set(size, f[3])
	v.set(address, f[5])
	v.set(referer, f[6])
	v.set(path, f[7])
	v.set(userAgent, f[9])
	v.set(requestID, f[10])
	if len(f) == 15 {
		v.set(byteRange, f[13])
	}
	return true
}

// table is a log in the W3C's extended format, as CloudFront and IIS write it. A comment names the columns.
type table struct {
	columns []alias // an unknown column has rank zero
}

// readComment reads the names of the columns, if a comment has them.
func (t *table) readComment(line string) {
	names, ok := strings.CutPrefix(line, "#Fields:")
	if !ok {
		return
	}

	t.columns = nil
	for name := range strings.FieldsSeq(names) {
		t.columns = append(t.columns, aliases[normalName(name)])
	}
}

// split splits a line into the table's columns, and reports whether the line is a row of the table.
func (t *table) split(line string, v *values) bool {
	isCloudFront := strings.Contains(line, "\t")
	separator := " "
	if isCloudFront {
		separator = "\t"
	}

	row := strings.Split(line, separator)
	if len(row) != len(t.columns) {
		return false
	}
	for i, column := range t.columns {
		if column.rank > 0 {
			v.offer(column, row[i])
		}
	}

	if isCloudFront {
		decodeCloudFront(v)
	} else {
		v.text[userAgent] = strings.ReplaceAll(v.text[userAgent], "+", " ")
	}
	return true
}

// decodeCloudFront undoes CloudFront's encoding, which turns %2B into %252B.
func decodeCloudFront(v *values) {
	for _, f := range []field{path, query, referer, userAgent} {
		v.text[f] = strings.ReplaceAll(v.text[f], "%25", "%")
	}
	v.text[userAgent] = decodeAgent(v.text[userAgent])
}

// decodeAgent decodes a percent-encoded User-Agent. If an escape is invalid or cut off, it decodes only the spaces.
func decodeAgent(agent string) string {
	if decoded, err := url.PathUnescape(agent); err == nil {
		return decoded
	}
	return strings.ReplaceAll(agent, "%20", " ")
}

// decodeIfEncoded decodes a User-Agent that may be percent-encoded, as Akamai writes it. One with a space isn't encoded.
func decodeIfEncoded(agent string) string {
	if strings.Contains(agent, " ") {
		return agent
	}
	return decodeAgent(agent)
}

// lacksFirstSlash reports whether a request's target is a path without its first slash, as Akamai writes it. The other forms of a
// target are a URL, the host of CONNECT, and the "*" of OPTIONS (RFC 9112, section 3.2).
func lacksFirstSlash(verb, target string) bool {
	scheme, _, hasScheme := strings.Cut(target, "://")
	isURL := hasScheme && !strings.ContainsAny(scheme, "/?")
	isPath := target != "" && target != "*" && verb != http.MethodConnect && !isURL
	return isPath && !strings.HasPrefix(target, "/")
}

// decodeGoogleStorage makes the bucket the host and the object the path, however the client has named them.
func decodeGoogleStorage(v *values, r *Request) {
	v.text[userAgent] = strings.ReplaceAll(v.text[userAgent], ",gzip(gfe)", "") // Google's servers append it
	if !strings.HasSuffix(r.Host, ".googleapis.com") {
		return
	}

	bucket := v.text[googleBucket]
	object, isAPI := strings.CutPrefix(strings.TrimPrefix(r.Target, "/download"), "/storage/v1/b/"+bucket+"/o/")
	switch {
	case isAPI && strings.Contains(object, "alt=media"): // otherwise, it asks for metadata
		r.Target = "/" + strings.ReplaceAll(object, "%2F", "/")
	case r.Host == "storage.googleapis.com" && strings.HasPrefix(r.Target, "/"+bucket+"/"):
		r.Target = r.Target[len("/"+bucket):]
	}
	r.Host = clientaddress.Host(bucket)
}
