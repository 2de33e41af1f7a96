package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/routing/accesslog"
	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/tools/compare"
)

// comparison has the flags of explain --compare.
type comparison struct {
	Compare    string `env:"-" group:"Comparison" predictor:"file" help:"List of URLs, CSV file, access log or folder of logs whose requests to compare with the gateway's answers. Files can be compressed with gzip or zstd. - reads standard input." placeholder:"FILE"`
	With       string `env:"-" group:"Comparison" help:"URL of the old server, to ask it instead of using the logged answers. Redirects to other hosts are then followed." placeholder:"URL"`
	SecondName string `env:"-" group:"Comparison" help:"Host name of the old server after the move, such as old.acme.org. Used to recognize redirects to it. Default: the host in --with, unless it is a compared domain." placeholder:"NAME"`
	Sample     int    `env:"-" group:"Comparison" default:"200" help:"How many different requests of each route the old server gets at most." placeholder:"N"`
	Examples   int    `env:"-" group:"Comparison" default:"5" help:"How many URLs to show for each route and kind of difference. 0: all." placeholder:"N"`
	Domain     string `env:"-" group:"Comparison" help:"Domain whose routes apply to all lines, if they have no host or another one." placeholder:"DOMAIN"`
	Owner      string `env:"-" group:"Comparison" help:"Organization or user whose routes apply, if several have added the domain." placeholder:"OWNER"`
	UserAgent  string `env:"-" group:"Comparison" help:"User-Agent for lines without one. Default: tallygate." placeholder:"TEXT"`
	LogFormat  string `env:"-" group:"Comparison" xor:"described" help:"nginx's log_format, in single quotes, if the format isn't recognized." placeholder:"FORMAT"`
	Fields     string `env:"-" group:"Comparison" xor:"described" help:"Names of JSON fields that aren't recognized, such as time=started,location=response.to." placeholder:"FIELD=NAME,..."`

	AcceptRedirects bool `env:"-" group:"Comparison" help:"Accept a redirect in place of a 200 if it ends in a file, and known sizes are equal. Needs --with."`
}

const defaultUserAgent = "tallygate"

// hasFlags reports whether a flag without a default is set.
func (c *comparison) hasFlags() bool {
	return cmp.Or(c.With, c.SecondName, c.Domain, c.Owner, c.UserAgent, c.LogFormat, c.Fields) != "" || c.AcceptRedirects
}

// compare compares the requests in a file, prints the report, and returns an error unless they are the same.
func (c *explainCommand) compare(ctx context.Context, env *environment) error {
	opts, err := c.compareOptions()
	if err != nil {
		return err
	}
	files, err := comparedFiles(env, c.Compare, opts.Format)
	if err != nil {
		return err
	}

	// Fail before a long log is read if the node can't answer.
	if _, err := c.preview(ctx, nil); err != nil {
		return err
	}

	progress := newSteps(env)
	defer progress.clear()
	opts.Progress = progress.show

	compared := compare.New(opts)
	for _, name := range files {
		if err := readCompared(ctx, env, compared, name); err != nil {
			return err
		}
	}
	report, err := compared.Finish(ctx)
	if err != nil {
		return err
	}

	progress.clear()
	if c.Output == "table" {
		err = printComparison(env.stdout, report)
	} else {
		err = c.encode(env.stdout, report)
	}
	return errors.Join(err, failureOfComparison(report))
}

// compareOptions checks the flags.
func (c *explainCommand) compareOptions() (opts compare.Options, err error) {
	opts = compare.Options{
		Preview:   c.preview,
		Sample:    c.Sample,
		Examples:  c.Examples,
		Domain:    clientaddress.Host(spellDomain(c.Domain)),
		Method:    strings.ToUpper(c.Method),
		UserAgent: cmp.Or(oneLine(c.UserAgent), defaultUserAgent),

		AcceptRedirects: c.AcceptRedirects,
	}

	switch {
	case opts.Method != http.MethodGet && opts.Method != http.MethodHead:
		return opts, usage("--method %s: a comparison sends only requests that change nothing; use GET or HEAD", c.Method)
	case c.AcceptRedirects && c.With == "":
		return opts, usage("--accept-redirects: redirects are only verified with the old server; add --with URL")
	case c.Sample < 1:
		return opts, usage("--sample %d: must be at least 1", c.Sample)
	case c.Examples < 0:
		return opts, usage("--examples %d: must be a number of URLs, or 0 for all", c.Examples)
	case c.Domain != "" && opts.Domain == "":
		return opts, usage("--domain %q: must be a name such as get.acme.org", c.Domain)
	}

	if opts.Format, err = accesslog.NewComparisonFormat(c.LogFormat, c.Fields); err != nil {
		return opts, usage("%v", err)
	}

	if c.SecondName != "" {
		if opts.SecondName, err = compare.ParseSecondName(c.SecondName); err != nil {
			return opts, usage("--second-name: %v", err)
		}
	}

	if c.With == "" {
		return opts, nil
	}
	if opts.Old, err = compare.NewOldServer(c.With); err != nil {
		return opts, usage("--with: %v", err)
	}
	return opts, nil
}

// comparedFiles returns the access logs in a folder, or else the name itself.
func comparedFiles(env *environment, name string, format accesslog.Format) ([]string, error) {
	if name == "-" {
		return []string{name}, nil
	}

	info, err := os.Stat(name)
	if err != nil || !info.IsDir() {
		return []string{name}, err
	}
	logs, err := logsIn(env, name, format)
	return slicesx.Map(logs, func(log logFile) string { return log.name }), err
}

// readCompared adds the lines of a file to a comparison.
func readCompared(ctx context.Context, env *environment, compared *compare.Comparison, name string) error {
	file := env.stdin
	if name == "-" {
		name = "standard input"
	} else {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		file = f
	}

	content, err := imports.OpenLog(file)
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}

	compared.StartFile(name)
	if err := compared.AddCSV(ctx, content); !errors.Is(err, compare.ErrNotCSV) {
		return err
	}

	lines := imports.NewLines(content)
	for ctx.Err() == nil {
		line, number, err := lines.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case imports.IsTooLong(err):
			compared.AddUnreadable(number, errors.New("the line is too long; put each URL or request on a line of its own"))
			continue
		case err != nil:
			return fmt.Errorf("read %s after line %d: %w", name, number, err)
		}

		content := imports.LogLine(line)
		if imports.HasZeroBytes(content) {
			compared.AddUnreadable(number, imports.ErrEncoding)
			continue
		}
		if err := compared.AddLine(ctx, number, content, lines.Cut()); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// preview is [compare.Options.Preview].
func (c *explainCommand) preview(ctx context.Context, requests []compare.Request) ([]compare.Preview, error) {
	query := api.PreviewQuery{Owner: c.Owner, Client: c.Client, Requests: []api.PreviewRequest{}}
	for _, r := range requests {
		query.Requests = append(query.Requests, api.PreviewRequest(r))
	}

	var out api.Previews
	err := c.ask(ctx, http.MethodPost, "/v1/previews", nil, query, &out)

	return slicesx.Map(out.Previews, func(p api.Preview) compare.Preview {
		return compare.Preview{Owner: p.Owner, Package: p.Package, Route: p.Route, Counting: p.Counting, Answer: compare.Answer(p.Answer)}
	}), err
}

// failureOfComparison returns an error if a comparison found differences, or if it was too incomplete to rule them out.
func failureOfComparison(r *compare.Report) error {
	var errs []error
	if r.Different > 0 {
		errs = append(errs, errors.New(text.Count(r.Different, "request gets", "requests get")+" another answer"))
	}
	if compared := r.Same + r.Different; 2*r.FailOnBothSides > compared {
		errs = append(errs, fmt.Errorf("%d of %d compared requests fail on both sides, which proves nothing; "+
			"check the URLs and --domain and that this machine reaches the targets without a proxy, or leave out the requests of scanners", r.FailOnBothSides, compared))
	}
	if r.OldServerError != "" {
		errs = append(errs, errors.New("the old server gave no answer for "+oneLine(r.OldServerError)))
	}

	switch {
	case r.Unreadable > r.Readable:
		errs = append(errs, errors.New("most lines are neither a URL nor a logged request: "+oneLine(r.FirstUnreadable)))
	case r.FirstLostRow != "":
		errs = append(errs, errors.New("not all URLs were compared: "+oneLine(r.FirstLostRow)))
	case r.Requests == 0:
		errs = append(errs, errors.New("nothing was compared, because the file has no requests; give a list with one URL on each line, or an access log"))
	case r.Requests == r.NotCompared && len(errs) == 0:
		errs = append(errs, errors.New("nothing was compared: "+string(mainReason(r))))
	case mainReason(r) == compare.TargetLimits:
		errs = append(errs, errors.New("too little was compared: "+string(compare.TargetLimits)))
	}
	return errors.Join(errs...)
}

// mainReason returns the verdict of the largest result.
func mainReason(r *compare.Report) compare.Verdict {
	var largest compare.Result
	consider := func(results []*compare.Result) {
		for _, result := range results {
			if result.Requests > largest.Requests {
				largest = *result
			}
		}
	}

	consider(r.LeftOut)
	for _, route := range r.Routes {
		consider(route.Results)
	}
	return largest.Verdict
}
