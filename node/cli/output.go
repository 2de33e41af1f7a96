package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http/httptrace"
	"net/textproto"
	"os"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/schollz/progressbar/v3"
	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/api/wire"
)

// output selects the output format: a table for people, or JSON or YAML with the API's
// field names for programs.
type output struct {
	Output string `env:"-" short:"o" default:"table" enum:"table,json,yaml" help:"Output format: table, json or yaml."`
}

// outputFile is a file that a command creates, or standard output.
type outputFile struct {
	io.Writer
	name     string    // for messages
	messages io.Writer // where to write messages for people
	file     *os.File  // nil: standard output
}

// createOutput creates a file that only its owner can read. The name "-" means standard output. The parameter "how" is os.O_EXCL
// for a new file, or os.O_TRUNC.
func createOutput(env *environment, name string, how int) (*outputFile, error) {
	if name == "-" {
		if isTerminal(env.stdout) {
			return nil, usage("standard output is a terminal, which would damage the file; redirect it, and run docker exec, kubectl exec or ssh without -t")
		}
		return &outputFile{Writer: raw(env.stdout), name: "standard output", messages: env.stderr}, nil
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|how, 0o600)
	return &outputFile{Writer: f, name: name, messages: env.stdout, file: f}, err
}

// Close writes the file to the disk and closes it.
func (f *outputFile) Close() error {
	if f.file == nil {
		return nil
	}
	return errors.Join(f.file.Sync(), f.file.Close())
}

// discard removes an incomplete file.
func (f *outputFile) discard() error {
	if f.file == nil {
		return nil
	}
	_ = f.file.Close() // it may be closed
	return os.Remove(f.name)
}

// list writes items as a table with a line of cells for each, or as JSON or YAML.
func list[T any](o output, w io.Writer, items []T, titles string, cells func(T) []any) error {
	if o.Output != "table" {
		return o.encode(w, items)
	}

	if width := terminalWidth(w); width > 0 {
		table := newTerminalTable(strings.Split(titles, ","), slicesx.Map(items, cells), time.Now())
		_, err := io.WriteString(w, table.format(width))
		return err
	}

	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, strings.ReplaceAll(titles, ",", "\t"))
	for _, item := range items {
		fmt.Fprintln(t, slicesx.Join(cells(item), "\t", func(cell any) string { return oneLine(fmt.Sprint(cell)) }))
	}
	return t.Flush()
}

// oneLine replaces the line feeds and tabs that a [textStream] lets pass, with all other control characters. Untrusted text could add
// lines or columns with them.
func oneLine(s string) string { return text.ReplaceFunc(s, unicode.IsControl, ' ') }

// encode writes a value as JSON or YAML, with the same names and order of fields.
func (o output) encode(w io.Writer, value any) error {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	if err := enc.Encode(value); err != nil {
		return err
	}
	if o.Output == "yaml" {
		var node yaml.Node
		if err := yaml.Unmarshal(b.Bytes(), &node); err != nil { // JSON is YAML
			return err
		}
		blockStyle(&node)
		b.Reset()
		enc := yaml.NewEncoder(&b)
		enc.SetIndent(2)
		if err := enc.Encode(&node); err != nil {
			return err
		}
	}
	_, err := w.Write(b.Bytes())
	return err
}

// blockStyle converts JSON syntax to YAML block style and removes unnecessary quotes.
// Strings that YAML 1.1 parsers read as booleans, such as "yes", keep them.
func blockStyle(n *yaml.Node) {
	n.Style = 0
	if n.Kind == yaml.ScalarNode && n.Tag == "!!str" {
		if alone, err := yaml.Marshal(n.Value); err != nil || alone[0] == '"' {
			n.Style = yaml.DoubleQuotedStyle
		}
	}
	for _, inner := range n.Content {
		blockStyle(inner)
	}
}

// barDelay is how long an operation must take before its progress is shown.
const barDelay = 700 * time.Millisecond

// newBar returns a progress bar that writes only to a terminal. A total of -1 means
// unknown.
func newBar(env *environment, total int64, what string, asBytes bool) *progressbar.ProgressBar {
	return progressbar.NewOptions64(
		total,
		progressbar.OptionSetWriter(raw(env.stderr)),
		progressbar.OptionSetVisibility(isTerminal(env.stderr)),
		progressbar.OptionSetDescription(what),
		progressbar.OptionShowBytes(asBytes),
		progressbar.OptionShowCount(),
		progressbar.OptionClearOnFinish(),
		progressbar.OptionThrottle(100*time.Millisecond),
	)
}

// sending shows how much of a request body has been sent.
func sending(env *environment, body io.Reader, size int64, what string) (io.Reader, *progressbar.ProgressBar) {
	bar := newBar(env, size, what, true)
	r := progressbar.NewReader(body, bar)
	return &r, bar
}

// watching shows the progress that a node reports with [wire.ProgressHeader], and its warnings. Call the
// returned function to remove the bar.
func watching(ctx context.Context, env *environment, what string) (context.Context, func()) {
	var bar *progressbar.ProgressBar
	begun := time.Now()
	trace := &httptrace.ClientTrace{Got1xxResponse: func(_ int, header textproto.MIMEHeader) error {
		if warning := header.Get(wire.WarningHeader); warning != "" {
			fmt.Fprintln(env.stderr, "warning:", warning)
		}

		done, total, ok := strings.Cut(header.Get(wire.ProgressHeader), "/")
		of, err := strconv.ParseInt(total, 10, 64)
		if !ok || err != nil || time.Since(begun) < barDelay {
			return nil
		}
		if bar == nil {
			bar = newBar(env, of, what, false)
		}
		n, _ := strconv.ParseInt(done, 10, 64)
		_ = bar.Set64(n) // fails only if the terminal is gone
		return nil
	}}
	return httptrace.WithClientTrace(ctx, trace), func() {
		if bar != nil {
			_ = bar.Clear()
		}
	}
}

// afterAWhile prints a message to stderr if the command is still waiting after barDelay.
// Call the returned function when it has finished.
func afterAWhile(env *environment, what string) func() {
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-done:
		case <-time.After(barDelay):
			_, _ = fmt.Fprintln(env.stderr, what) // fails only if stderr is closed
		}
	}()
	return func() {
		close(done)
		<-ended
	}
}

// readInput returns the content of a file, or of standard input for "-".
func readInput(name string, stdin io.Reader) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(stdin)
	}
	return os.ReadFile(name)
}
