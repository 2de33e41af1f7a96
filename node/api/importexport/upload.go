package importexport

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/accesslog"
	"github.com/tallygate/tallygate/routing/event"
)

// upload is the body of an import: lines of JSON, a table, or access logs. Its content shows the format and
// the compression.
type upload struct {
	from       io.Reader
	isStream   bool   // the request doesn't declare its length
	zipped     bool   // declared as gzip
	charset    string // empty if not declared
	boundary   string // of the parts, if it has several access logs
	logOptions logOptions
	lines      *lines
	size       int64    // bytes read, decompressed
	keyless    *keyless // nil if the request has a key

	// [upload.open] sets one of these three.
	parts *multipart.Reader
	log   io.Reader
	imports.Records

	imports.Decoder // of the records

	unknownLog bool // no request could be read in the first lines of the log
}

// newUpload returns the reader for a request body. It takes the compression, the character set and the multipart boundary from the
// headers, and rejects unsupported encodings and media types. The format is detected later, from the content.
func (h *Handler) newUpload(ctx context.Context, header http.Header, body io.Reader, owner string, to artifact) (*upload, error) {
	u := &upload{from: body, isStream: header.Get("Content-Length") == "", lines: h.newLines(owner, to, h.newClosedDays(ctx))}
	switch strings.ToLower(strings.TrimSpace(header.Get("Content-Encoding"))) {
	case "", "identity", "zstd":
	case "gzip", "x-gzip":
		u.zipped = true
	default:
		return nil, refuse(http.StatusUnsupportedMediaType, "unsupported-encoding", "Content-Encoding must be gzip, zstd or absent")
	}

	media, params, err := mime.ParseMediaType(header.Get("Content-Type"))
	switch {
	case header.Get("Content-Type") == "":
	case err == nil && media == "multipart/form-data" && params["boundary"] != "":
		u.boundary = params["boundary"]
	case err == nil && slices.Contains(mediaTypes, media):
		u.charset = params["charset"]
	default:
		return nil, refuse(http.StatusUnsupportedMediaType, "unsupported-media-type",
			"Content-Type must be application/x-ndjson, text/csv for an export of events, or text/plain for an access log")
	}
	return u, nil
}

// mediaTypes lists the content types that clients declare for the supported formats.
var mediaTypes = []string{
	"text/csv", "text/tab-separated-values", "application/vnd.ms-excel",
	"application/ndjson", "application/x-ndjson", "application/jsonl", "application/json",
	"text/plain", "text/x-log", "application/octet-stream", "application/gzip", "application/x-gzip", "application/zstd",
	"application/x-www-form-urlencoded", // curl's default
	wire.ImportMedia,
}

// hasLogs reports whether an opened upload contains access logs.
func (u *upload) hasLogs() bool { return u.Records == nil }

// Summary implements [imports.Summarizer].
func (u *upload) Summary() []imports.Log {
	if s, ok := u.Decoder.(imports.Summarizer); ok {
		return s.Summary()
	}
	return nil
}

// open reads the beginning of the body. It returns an error for a format that can't be imported. If the body can't be read, the
// error is returned when the first record is read.
func (u *upload) open() error {
	in, err := imports.Decompress(u.from, u.zipped)
	if err != nil {
		u.Records, u.Decoder = imports.NewLines(failingReader{err}), u.lines
		return nil
	}
	if u.boundary != "" {
		return u.openForm(in)
	}
	if message := otherFormat(in); message != "" {
		return unsupportedFormat(message)
	}

	imports.SkipHole(in)
	content := io.Reader(in)
	if u.keyless != nil {
		u.keyless.from, content = in, u.keyless
	}
	decoded, err := text.NewReader(&counter{content, &u.size}, u.charset)
	if err != nil {
		return unsupportedFormat(err.Error())
	}
	body := bufio.NewReaderSize(decoded, imports.Buffer)
	if imports.StartsWithLongArray(body) {
		return unsupportedFormat(fmt.Sprintf("this is a JSON array in one line, but a line has at most %d bytes; %s", imports.MaxRecord, splitArray))
	}

	u.chooseFormat(body)
	return nil
}

// formPreview is how many bytes of a form are checked before the import begins, because a whole form may not fit into memory.
const formPreview = 1 << 20

// openForm prepares to read a body with several access logs. It refuses a field that asks for a dry run, which would otherwise be
// read as a log.
func (u *upload) openForm(in *bufio.Reader) error {
	size := formPreview
	if u.isStream {
		size = in.Buffered() // waiting for more would delay the lines that have arrived
	}
	body := bufio.NewReaderSize(in, size)
	head, _ := body.Peek(size) // an error will occur again when the logs are read

	preview := multipart.NewReader(bytes.NewReader(head), u.boundary)
	for part, err := preview.NextPart(); err == nil; part, err = preview.NextPart() {
		if api.IsDryRunName(part.FormName()) {
			return invalidParameter(wire.DryRunParam + " can't be a field of the form, so nothing was stored; put it into the query")
		}
	}

	u.parts = multipart.NewReader(body, u.boundary)
	return nil
}

// chooseFormat decides by the first lines of the text how to read it.
func (u *upload) chooseFormat(body *bufio.Reader) {
	if u.logOptions.needLog() {
		u.log = body
		return
	}

	if table := imports.FindTable(body); table != nil {
		u.Records, u.Decoder = table, newRows(u.lines, table)
		return
	}

	switch {
	case imports.DetectLog(body, accesslog.Format{}).IsLog:
		u.log = body
	case isUnknownLog(body):
		u.log, u.unknownLog = body, true
	case looksLikeJSON(body):
		u.Records, u.Decoder = imports.NewLines(body), u.lines
	default:
		u.Records, u.Decoder = imports.NewLines(body), rejectLines{}
	}
}

// isUnknownLog reports whether the buffered lines, whose format wasn't recognized, seem to be from an access log.
func isUnknownLog(body *bufio.Reader) bool {
	const enough = 64 << 10
	head, _ := body.Peek(body.Buffered()) // never fails: it is in the buffer

	// An exported event has a path too, and may have a method among its variables.
	var first map[string]json.RawMessage
	err := json.NewDecoder(bytes.NewReader(bytes.TrimLeft(head, "[ \t\r\n"))).Decode(&first)
	isExport := err == nil && imports.IsHeader(slices.Sorted(maps.Keys(first)))

	return !isExport && accesslog.LooksLikeLog(string(head[:min(len(head), enough)]))
}

func unsupportedFormat(message string) error {
	return refuse(http.StatusUnsupportedMediaType, "unsupported-format", message)
}

type failingReader struct{ err error }

func (f failingReader) Read([]byte) (int, error) { return 0, f.err }

// counter counts the bytes that were read.
type counter struct {
	r io.Reader
	n *int64
}

func (c *counter) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	*c.n += int64(n)
	return n, err
}

// looksLikeJSON reports whether a buffered line begins like an object or array.
func looksLikeJSON(r *bufio.Reader) bool {
	head, _ := r.Peek(r.Buffered()) // never fails: it is in the buffer
	for line := range bytes.Lines(head) {
		if line = bytes.TrimSpace(line); len(line) > 0 && (line[0] == '{' || line[0] == '[') {
			return true
		}
	}
	return false
}

// rejectLines rejects all lines of a text that is neither JSON nor a table of events.
type rejectLines struct{}

func (rejectLines) Decode([]byte) (*event.Event, *imports.Log) {
	return nil, undecodable("each line must be one JSON object; a table needs a header with at least the columns id and time, " +
		"and an access log in an unknown format needs --log-format")
}

const saveAsCSV = "this is a spreadsheet: save it as CSV"

// otherFormats are formats that people try to import: their first four bytes, what else their
// beginning contains, and the message.
var otherFormats = []struct{ magic, contains, message string }{
	{"PK\x03\x04", "[Content_Types].xml", saveAsCSV},
	{"PK\x03\x04", "xl/", saveAsCSV},
	{"PK\x03\x04", "opendocument.spreadsheet", saveAsCSV},
	{"PK\x03\x04", "", "this is a zip archive: unpack it and import the files in it"},
	{"\xd0\xcf\x11\xe0", "", saveAsCSV}, // Excel before 2007
	{"PAR1", "", "this is a Parquet file: give it to `tallygate import` without further compression, or send the export as lines of JSON (format=ndjson)"},
	{"\xfd7zX", "", "this file is compressed with xz: decompress it, or use gzip"},
	{"BZh9", "", "this file is compressed with bzip2: decompress it, or use gzip"},
}

// otherFormat returns the message for a body that isn't text.
func otherFormat(in *bufio.Reader) string {
	magic, _ := in.Peek(4) // an error will occur again when the first record is read
	for _, f := range otherFormats {
		if string(magic) != f.magic {
			continue
		}
		if head, _ := in.Peek(in.Size()); bytes.Contains(head, []byte(f.contains)) {
			return f.message
		}
	}
	return ""
}
