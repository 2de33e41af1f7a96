package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
)

// meter is a node whose commands and pages are measured.
type meter struct {
	*process
	browser *http.Client // signed in as the operator
}

// meterFlags let a node reach the servers that jobs start.
var meterFlags = []string{"--allow-private-origins"}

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
