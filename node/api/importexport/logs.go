package importexport

import (
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/accesslog"
	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/event"
)

// logOptions are the parameters of an import that concern access logs.
type logOptions struct {
	format    accesslog.Format
	domain    string
	server    string
	redirects routing.Redirects
	context   int64 // see [wire.ContextParam]
	follows   bool  // the request includes [wire.ContextParam]
	appends   bool  // see [wire.AppendParam]
}

func parseLogOptions(query url.Values) (o logOptions, err error) {
	if o.format, err = accesslog.NewFormat(query.Get(wire.LogFormatParam), query.Get(wire.FieldsParam)); err != nil {
		return o, invalidParameter(err.Error())
	}

	o.appends = query.Get(wire.AppendParam) != ""
	o.server = query.Get(wire.ServerParam)
	if given := query.Get(wire.DomainParam); given != "" {
		if o.domain = clientaddress.Host(given); o.domain == "" {
			return o, invalidParameter("the domain must be a name such as get.acme.org")
		}
	}

	switch o.redirects = routing.Redirects(query.Get(wire.RedirectsParam)); o.redirects {
	case routing.SomeRedirects, routing.AllRedirects, routing.NoRedirects:
	default:
		return o, invalidParameter(wire.RedirectsParam + " must be all or none")
	}

	if given := query.Get(wire.ContextParam); given != "" {
		o.follows = true
		if o.context, err = strconv.ParseInt(given, 10, 64); err != nil || o.context < 0 {
			return o, invalidParameter(wire.ContextParam + " must be a number of lines")
		}
	}
	return o, nil
}

// needLog reports whether an option makes sense only for an access log.
func (o *logOptions) needLog() bool {
	return o.format.Given() || o.domain != "" || o.server != "" || o.redirects != "" || o.follows
}

func invalidParameter(message string) error {
	return refuse(http.StatusUnprocessableEntity, "invalid-parameter", message)
}

// logs is a body with one or several access logs. It implements [imports.Stream].
type logs struct {
	opts     logOptions
	ids      *accesslog.IDs
	replayer *routing.Replayer
	latest   time.Time // requests with a later time are rejected
	closed   *closedDays

	parts  *multipart.Reader // nil if the body is one file
	name   string            // of the current file; may be empty
	lines  *imports.Lines    // of the current file; nil before the first and between two
	array  arrayDetector
	parser *accesslog.Parser

	inContext bool // the current line was imported before
	unknown   bool // the format wasn't recognized, and no request has been read since

	hints    logHints
	networks networkWarning
}

// openLogs returns the stream of an upload that has access logs.
func (h *Handler) openLogs(in *upload, view *catalog.View, q *imports.Request, to artifact) (*logs, error) {
	if to.pixel != nil {
		return nil, invalidParameter("an access log can't be imported into a tracking pixel; leave the pixel out, and its views count with the rest")
	}

	l := &logs{closed: in.lines.closed, opts: in.logOptions, ids: accesslog.NewIDs(in.logOptions.server), parts: in.parts, latest: h.opts.Now().Add(24 * time.Hour)}
	l.unknown, l.networks = in.unknownLog, h.newNetworkWarning(q)
	l.hints.choseRedirects = l.opts.redirects != routing.SomeRedirects
	l.hints.appends = l.opts.appends
	if in.parts == nil {
		l.beginFile("", in.log)
	}

	ids := view.IDs()
	imageID := func(collection *catalog.Collection, repository string, pulled bool) string {
		if pulled && !q.DryRun && !l.inContext && h.opts.RequestPackage != nil {
			h.opts.RequestPackage(collection, repository)
		}
		return ids.Image(collection.Owner, repository)
	}

	var err error
	l.replayer, err = routing.NewReplayer(routing.ReplayOptions{
		View:       view,
		BaseDomain: h.opts.BaseDomain,
		Owner:      q.Owner,
		Package:    to.pkg,
		Domain:     l.opts.domain,
		Redirects:  l.opts.redirects,
		IDs:        l.ids,
		ImageID:    imageID,
		Enricher:   h.opts.Enricher,
		Clients:    h.opts.Clients,
		Logger:     h.opts.Logger,
		Node:       h.opts.Node,
		Region:     h.opts.Region,
	})
	if unknown, ok := errors.AsType[*routing.UnknownDomainError](err); ok {
		return nil, invalidParameter(unknown.Error())
	}
	return l, err
}

func (l *logs) beginFile(name string, text io.Reader) {
	const maxName = 255
	l.name, l.lines, l.parser = event.Cut(name, maxName), imports.NewLines(text), accesslog.NewParser(l.opts.format)
	l.array = arrayDetector{}
	l.ids.BeginFile()
	l.hints.beginFile()
}

// nextFile begins the next file, or returns [io.EOF].
func (l *logs) nextFile() error {
	if l.parts == nil {
		return io.EOF
	}

	part, err := l.parts.NextPart()
	if err != nil {
		return endOfParts(err)
	}

	if text, err := imports.OpenLog(part); err == nil {
		l.beginFile(part.FileName(), text)
	} else {
		l.beginFile(part.FileName(), failingReader{err})
	}
	return nil
}

// endOfParts converts an error from reading the next part, so that [io.EOF] always means that all parts were read. If the body is
// truncated, package multipart returns a wrapped io.EOF, which becomes [io.ErrUnexpectedEOF].
func endOfParts(err error) error {
	if errors.Is(errors.Unwrap(err), io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// Next implements [imports.Stream].
func (l *logs) Next() (imports.Line, error) {
	for {
		if l.lines == nil {
			if err := l.nextFile(); err != nil {
				return imports.Line{}, err
			}
		}

		var line imports.Line
		text, number, err := l.lines.Next()
		l.inContext = number <= l.opts.context

		switch {
		case errors.Is(err, io.EOF):
			l.lines = nil
			continue
		case imports.IsTooLong(err):
			line = l.unreadable("the line is too long for a request")
		case err != nil && l.parts != nil:
			// Skip only the rest of this file. If the request body itself is broken, reading the next part will fail too.
			line, l.lines = l.unreadable("the file is damaged or incomplete, so the rest of it is left out"), nil
			line.Number, line.Problem.Type = number+1, imports.DamagedFile
			return line, nil
		case err != nil:
			return line, err
		default:
			line = l.decode(imports.LogLine(text))
		}

		if !l.inContext {
			line.Number = number - l.opts.context
			return line, nil
		}
	}
}

// decode converts a log line to an event, or to the reason why the line is left out or unreadable.
func (l *logs) decode(text string) imports.Line {
	if !l.array.decided { // spares a copy of each later line
		l.array.add([]byte(text))
	}

	request, err := l.parser.Parse(text, l.lines.Cut())
	switch {
	case err != nil && imports.HasZeroBytes(text):
		return l.unreadable(imports.ErrEncoding.Error())
	case err != nil && text != "" && l.array.found:
		return l.unreadable("each line must be one request, but this file is a JSON array; " + splitArray)
	case l.unknown && errors.Is(err, accesslog.ErrNoRequest) && accesslog.LooksLikeRequest(text):
		return l.unreadable("unknown format of an access log; describe it with --log-format, or JSON with --fields")
	case errors.Is(err, accesslog.ErrHeader):
		l.hints.hasOtherLine = true
		return imports.Line{IsHeader: true}
	case text == "", errors.Is(err, accesslog.ErrNoRequest):
		l.hints.hasOtherLine = true
		return imports.Line{LeftOut: wire.NoRequest}
	case err != nil:
		l.hints.addUnreadable(text)
		return l.unreadable(err.Error())
	case request.Time.After(l.latest):
		return l.unreadable("the time is more than a day in the future")
	}

	l.unknown = false
	result := l.replayer.Replay(request)
	line := imports.Line{Event: result.Event, LeftOut: result.LeftOut, Retracted: result.Retracted}

	if request.Status == http.StatusOK && request.Size >= 0 {
		line.Response = imports.Response{Path: request.Path(), Sent: request.Size, Length: request.Length}
	}

	isUnmatched := result.LeftOut == routing.NoRoute || result.LeftOut == routing.OtherHost
	if isUnmatched && request.Status < http.StatusBadRequest { // skip failed requests, such as the probes of scanners
		line.Unmatched = &imports.Unmatched{Host: request.Host, Path: request.Path()}
	}

	line.Retracted = slices.DeleteFunc(line.Retracted, func(e *event.Event) bool { return l.closed.contain(e.Time) })
	if line.Event != nil && l.closed.contain(line.Event.Time) {
		line.Event, line.LeftOut = nil, wire.Expired
	}

	if !l.inContext {
		l.hints.add(request, line.Event)
	}
	if !l.inContext && line.Event != nil {
		l.networks.add(request.Addr)
	}
	return line
}

func (l *logs) unreadable(why string) imports.Line {
	problem := undecodable(why)
	problem.File = l.name
	return imports.Line{Problem: problem}
}

// Summary implements [imports.Summarizer].
func (l *logs) Summary() []imports.Log { return append(l.networks.summary(), l.hints.warnings()...) }
