package main

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"
)

// Parts of h2load's report.
var (
	h2loadSucceeded = regexp.MustCompile(`(\d+) succeeded, 0 failed, 0 errored, 0 timeout`)
	h2loadOnly3xx   = regexp.MustCompile(`status codes: 0 2xx, \d+ 3xx, 0 4xx, 0 5xx`)
)

func sendOnOpenHTTP1(address string, duration time.Duration) (traffic, error) {
	return h2load(address, "http/1.1", duration)
}

func sendOnOpenHTTP2(address string, duration time.Duration) (traffic, error) {
	return h2load(address, "h2", duration)
}

// h2load sends requests on 32 open connections, one at a time on each, as clients of downloads do.
// protocol is a name for ALPN.
//
// h2load reports only the class of each status. checkRecords confirms that each one was 302, and a
// request at the end of the turn checks the Location.
func h2load(address, protocol string, duration time.Duration) (traffic, error) {
	out, err := pinned(1, "h2load",
		"--clients=32",
		"--max-concurrent-streams=1",
		fmt.Sprintf("--duration=%dms", duration.Milliseconds()),
		"--npn-list="+protocol,
		"--groups=X25519",
		"--header=user-agent: "+userAgent,
		"--connect-to="+address,
		"https://"+downloadHost+downloadPath,
	).CombinedOutput()
	if err != nil {
		return traffic{}, fmt.Errorf("h2load: %w\n%s", err, out)
	}
	report := string(out)

	for _, line := range []string{"TLS Protocol: TLSv1.3\n", "Application protocol: " + protocol + "\n"} {
		if !strings.Contains(report, line) {
			return traffic{}, fmt.Errorf("h2load did not report %q:\n%s", line, report)
		}
	}
	if !h2loadSucceeded.MatchString(report) || !h2loadOnly3xx.MatchString(report) {
		return traffic{}, fmt.Errorf("not all requests were redirected:\n%s", report)
	}

	if err := probeRedirect(address, protocol); err != nil {
		return traffic{}, err
	}
	return traffic{Redirects: int(number(h2loadSucceeded, report)), Elapsed: duration}, nil
}

// probeRedirect sends one request with a protocol, and checks the response.
func probeRedirect(address, protocol string) error {
	var protocols http.Protocols
	protocols.SetHTTP1(protocol == "http/1.1")
	protocols.SetHTTP2(protocol == "h2")
	transport := &http.Transport{
		Protocols:             &protocols,
		TLSClientConfig:       &tls.Config{ServerName: downloadHost, InsecureSkipVerify: true}, // self-signed
		ResponseHeaderTimeout: sendTimeout,
	}
	defer transport.CloseIdleConnections()

	req, err := http.NewRequest(http.MethodGet, "https://"+address+downloadPath, nil)
	if err != nil {
		return err
	}
	req.Host = downloadHost

	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return checkRedirect(resp)
}
