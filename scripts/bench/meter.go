package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// meter measures what the steps of a job cost a node. After an error, it skips the remaining steps.
type meter struct {
	*process
	browser *http.Client // signed in as the operator
	costs   []cost
	err     error
}

type cost struct {
	what         string
	cpu          time.Duration
	memory, disk int64 // bytes: the peak during the step, and the data directory after it
}

// meterFlags let a node reach the servers that jobs start.
var meterFlags = []string{"--allow-private-origins"}

// measureJob does a job on a new node.
func measureJob(binary string, size int, job func(*meter, int)) ([]cost, error) {
	node, err := startNode(binary, 2, meterFlags...)
	if err != nil {
		return nil, err
	}
	defer node.stop()
	m := &meter{process: node}
	if m.err = m.signIn(); m.err == nil {
		job(m, size)
	}
	return m.costs, m.err
}

func (m *meter) signIn() error {
	link, err := m.cli("user", "sign-in-link", "operator").Output()
	secret := regexp.MustCompile(`secret=(\S+)`).FindSubmatch(link)
	if secret == nil {
		return errors.Join(errors.New("got no sign-in link"), err)
	}
	jar, _ := cookiejar.New(nil) // never fails
	m.browser = &http.Client{Jar: jar}
	resp, err := m.browser.PostForm("http://"+m.Admin+"/sign-in/link", url.Values{"secret": {string(secret[1])}})
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

func (m *meter) measure(what string, step func() error) {
	if m.err != nil {
		return
	}
	before, err := m.cpu()
	err = errors.Join(err, m.resetPeak(), step())
	after, cpuErr := m.cpu()
	memory, memoryErr := m.peak()
	m.costs = append(m.costs, cost{what, after - before, memory, m.disk()})
	if err = errors.Join(err, cpuErr, memoryErr); err != nil {
		m.err = fmt.Errorf("%s: %w", what, err)
	}
}

// repeat measures a step that changes nothing. It takes the mean of several runs, because a single short step may end before any
// garbage is collected.
func (m *meter) repeat(what string, step func() error) {
	const times = 10
	m.measure(what, func() (err error) {
		for range times {
			err = cmp.Or(err, step())
		}
		return err
	})
	if m.err == nil {
		m.costs[len(m.costs)-1].cpu /= times
	}
}

func (m *meter) command(what string, args ...string) {
	m.repeat(what, func() error { return m.run(args...) })
}

func (m *meter) page(what, path string) {
	m.repeat(what, func() error {
		_, err := countLines(m.browser, "http://"+m.Admin+path, "")
		return err
	})
}

func (m *meter) restart() {
	if m.err == nil {
		m.halt()
		m.err = m.start(2, meterFlags...)
	}
	m.measure("start", func() error { return nil })
	if m.err == nil {
		m.costs[len(m.costs)-1].cpu, m.err = m.cpu() // from the beginning of the process
	}
}

// run runs a command and discards its output.
func (m *meter) run(args ...string) error {
	var stderr bytes.Buffer
	cmd := m.cli(args...)
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w: %s", err, stderr.Bytes())
	}
	return nil
}

// view returns an admin page, or a panel as a page's script gets it.
func (m *meter) view(path string) (string, error) {
	req, err := http.NewRequest(http.MethodGet, "http://"+m.Admin+path, nil)
	if err != nil {
		return "", err
	}
	if strings.HasPrefix(path, "/panel/") {
		req.Header.Set("HX-Request", "true")
	}

	var page strings.Builder
	err = copyResponse(&page, m.browser, req)
	return page.String(), err
}

// metric returns the value of a counter without labels.
func (p *process) metric(name string) (int, error) {
	req, err := http.NewRequest(http.MethodGet, "http://node/metrics", nil)
	if err != nil {
		return 0, err
	}
	req.Header.Set("Accept-Encoding", "identity") // costs the node less

	var text strings.Builder
	if err := copyResponse(&text, p.local(), req); err != nil {
		return 0, err
	}

	line := regexp.MustCompile(`\n` + name + ` (\S+)`)
	if !line.MatchString(text.String()) {
		return 0, fmt.Errorf("the node has no metric %s", name)
	}
	return int(number(line, text.String())), nil
}

// lines returns the number of lines in a response of the local API.
func (m *meter) lines(path string) (int, error) { return countLines(m.local(), "http://node"+path, "") }

// countLines reads a response with status 200, and returns the number of its lines. host may be empty.
func countLines(client *http.Client, at, host string) (int, error) {
	req, err := http.NewRequest(http.MethodGet, at, nil)
	if err != nil {
		return 0, err
	}
	req.Host = host

	var lines lineCounter
	err = copyResponse(&lines, client, req)
	return int(lines), err
}

// copyResponse copies the body of a response with status 200.
func copyResponse(w io.Writer, client *http.Client, req *http.Request) error {
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK || resp.Request.URL.Path == "/sign-in" {
		return fmt.Errorf("%s: %s", resp.Request.URL, resp.Status)
	}
	_, err = io.Copy(w, resp.Body)
	return err
}

type lineCounter int

func (c *lineCounter) Write(p []byte) (int, error) {
	*c += lineCounter(bytes.Count(p, []byte{'\n'}))
	return len(p), nil
}

// disk returns the size of the data directory, but at least 10 MB, which even small jobs may take.
// It skips files that disappear meanwhile.
func (m *meter) disk() (bytes int64) {
	_ = filepath.Walk(m.dir, func(_ string, info fs.FileInfo, _ error) error {
		if info != nil {
			bytes += info.Size()
		}
		return nil
	})
	return max(bytes, 10e6)
}
