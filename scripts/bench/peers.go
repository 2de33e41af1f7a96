package main

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// peer is another server that returns the same redirect, with a minimal configuration.
type peer struct {
	name   string
	binary string
	args   func(dir, config string) []string

	config         string // with the placeholders that startPeer fills in
	loggedRedirect string // status 302 in a line of the access log
}

const (
	target    = "https://origin.example/releases/1.2/rocket-linux.tgz"
	accessLog = "access.log" // in the directory of a peer
)

const nginxMain = `daemon off;
master_process off;
error_log stderr crit;
pid nginx.pid;
events { worker_connections 1024; }
`

// Before version 1.23.4, nginx offers TLS 1.3 only if ssl_protocols enables it.
const nginxHTTPS = nginxMain + `http {
	access_log $LOG;
	keepalive_requests 100000000;
	server {
		listen 127.0.0.1:$PORT ssl http2;
		ssl_protocols TLSv1.3;
		ssl_certificate $CERTIFICATE;
		ssl_certificate_key $KEY;
		location ~ ^/dl/([^/]+)/([^/]+)\.tgz$ {
			return 302 https://origin.example/releases/$1/rocket-$2.tgz;
		}
	}
}
`

const caddyGlobal = `{
	admin off
	auto_https off
	persist_config off
	log {
		output discard
	}
}
`

// The log stays in one file, so that its lines can be counted.
const caddyHTTPS = caddyGlobal + `:$PORT {
	bind 127.0.0.1
	tls $CERTIFICATE $KEY
	log {
		output file $LOG {
			roll_disabled
		}
	}
	@download path_regexp file ^/dl/([^/]+)/([^/]+)\.tgz$
	redir @download https://origin.example/releases/{re.file.1}/rocket-{re.file.2}.tgz 302
}
`

func (b *bench) knownPeers() []peer {
	return []peer{
		{
			name:           "nginx",
			binary:         "nginx",
			args:           func(dir, config string) []string { return []string{"-p", dir, "-e", "stderr", "-c", config} },
			config:         nginxHTTPS,
			loggedRedirect: `" 302 `,
		},
		{
			name:           "Caddy",
			binary:         b.caddy,
			args:           func(_, config string) []string { return []string{"run", "--adapter", "caddyfile", "--config", config} },
			config:         caddyHTTPS,
			loggedRedirect: `"status":302`,
		},
	}
}

func (p peer) installed() bool {
	_, err := exec.LookPath(p.binary)
	return err == nil
}

// startPeer starts a peer on the core for servers. Without a certificates directory, its configuration must use plain HTTP.
func startPeer(p peer, certificates string) (*process, error) {
	dir, err := os.MkdirTemp("", "tallygate-bench-")
	if err != nil {
		return nil, err
	}
	address, err := freeAddress()
	if err != nil {
		return nil, err
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}

	scheme := "http://"
	if certificates != "" {
		scheme = "https://"
	}
	text := strings.NewReplacer(
		"$PORT", port,
		"$LOG", filepath.Join(dir, accessLog),
		"$CERTIFICATE", filepath.Join(certificates, certificateFile),
		"$KEY", filepath.Join(certificates, keyFile),
	).Replace(p.config)
	config := filepath.Join(dir, "config")
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		return nil, err
	}

	started := &process{dir: dir, Gateway: address, cmd: pinned(0, p.binary, p.args(dir, config)...)}
	started.cmd.Env = append(os.Environ(), "HOME="+dir)
	started.cmd.Stderr = os.Stderr
	if err := started.cmd.Start(); err != nil {
		return nil, err
	}
	if err := awaitServer(scheme + address + "/"); err != nil {
		started.stop()
		return nil, fmt.Errorf("%s did not start: %w", p.name, err)
	}
	return started, nil
}

// freeAddress returns a free address, for servers that can't report their port.
func freeAddress() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

// awaitServer waits until a server responds, with any status.
func awaitServer(url string) error {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	deadline := time.Now().Add(30 * time.Second)
	for {
		resp, err := client.Get(url)
		if err == nil {
			return resp.Body.Close()
		}
		if time.Now().After(deadline) {
			return err
		}
		time.Sleep(5 * time.Millisecond)
	}
}
