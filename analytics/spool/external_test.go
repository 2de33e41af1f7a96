package spool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// startServers starts n external JetStream servers, as a cluster if there are several, and returns
// them with their URLs.
func startServers(t *testing.T, n int) (servers []*server.Server, urls string) {
	t.Helper()
	routes := ""
	for i := range n {
		opts := &server.Options{
			ServerName: fmt.Sprint("s", i), Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true,
			JetStream: true, StoreDir: t.TempDir(),
		}
		if n > 1 {
			opts.Cluster = server.ClusterOpts{Name: "operator", Host: "127.0.0.1", Port: server.RANDOM_PORT}
			opts.Routes = server.RoutesFromStr(routes)
		}
		s, err := server.NewServer(opts)
		require.NoError(t, err)
		s.Start()
		t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
		if !s.ReadyForConnections(testwait.Timeout) {
			t.Fatal("server not ready")
		}
		servers = append(servers, s)
		if i > 0 {
			urls += ","
			routes += ","
		}
		urls += s.ClientURL()
		if n > 1 {
			routes += "nats://" + s.ClusterAddr().String()
		}
	}
	if n > 1 {
		testwait.Until(t, "the servers have a leader", func() bool {
			for _, s := range servers {
				if s.JetStreamIsLeader() {
					return true
				}
			}
			return false
		})
	}
	return servers, urls
}

func TestExternalServersKeepTheStream(t *testing.T) {
	_, url := startServers(t, 1)
	dir := t.TempDir()
	s := open(t, Options{Dir: dir, Node: "n1", URL: url, MaxBytes: 1 << 30}) // the server reserves the space
	serve(t, s)
	other := open(t, Options{Node: "n2", URL: url, MaxBytes: 1 << 30})
	err := open(t, Options{Node: "n3", URL: url, MaxBytes: 1 << 30, Replicas: 3}).Writable()
	assert.ErrorContains(t, err, "replicas", "three replicas on one server")

	err = open(t, Options{Node: "n4", URL: url, MaxBytes: 1 << 60}).Writable()
	assert.ErrorContains(t, err, "lower --spool-max-bytes", "more space than the server has")

	first := s.Status().Incarnation
	mustPublish(t, s, "a")
	mustPublish(t, s, "b")
	if got := mustPublish(t, other, "a"); got != 1 {
		t.Errorf("another node's stream begins at %d, want 1", got)
	}
	// A reader on another node reports its position through the same servers.
	conn, err := other.Connect("ingest n2")
	require.NoError(t, err)
	defer conn.Close()
	assert.NoError(t, ReportPosition(conn, "n1", "n2", Position{Incarnation: first, Sequence: 2}, testwait.Timeout))
	st := s.Status()
	require.Len(t, st.Readers, 1, "Readers")
	assert.EqualValues(t, 2, st.Readers[0].Stored, "position of the reader")
	assert.Zero(t, st.Pending, "Pending")

	s.Close(t.Context())
	s = open(t, Options{Dir: dir, Node: "n1", URL: url})
	if got := mustPublish(t, s, "c"); got != 3 {
		t.Errorf("next sequence %d, want 3", got)
	}
	want := []status.Segment{{Incarnation: first, First: 1}, {Incarnation: s.Status().Incarnation, First: 3}}
	if got := segments(t, s); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("segments %v, want %v", got, want)
	}
	if err := ReportPosition(conn, "n1", "n2", Position{Incarnation: first, Sequence: 3}, testwait.Timeout); !errors.Is(err, ErrStale) {
		t.Errorf("position in the previous incarnation: %v", err)
	}
	st = s.Status()
	require.Len(t, st.Readers, 1, "readers after a restart")
	assert.EqualValues(t, 2, st.Readers[0].Stored, "position of the reader after a restart")
}

func TestUnreadMessagesSurviveTemporaryUseOfExternalServers(t *testing.T) {
	_, url := startServers(t, 1)
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	s.AddReader("r")
	mustPublish(t, s, "unread")
	s.Close(t.Context())
	s = open(t, Options{Dir: dir, URL: url})
	mustPublish(t, s, "a")
	s.SetPosition("r", mustPublish(t, s, "b"))
	s.Close(t.Context())
	if pending := open(t, Options{Dir: dir}).Pending(); pending != 1 {
		t.Errorf("%d unread messages, want 1", pending)
	}
}

func TestPublishingContinuesWhenAnExternalServerFails(t *testing.T) {
	if testing.Short() {
		t.Skip("runs in make e2e-full: it waits for two elections of NATS servers")
	}
	servers, urls := startServers(t, 3)
	s := open(t, Options{Node: "n1", URL: urls, Replicas: 3})
	serve(t, s)
	testwait.Until(t, "writable", func() bool { return s.Writable() == nil })
	acked := map[uint64]string{}
	i := 0
	put := func() bool {
		i++
		id := fmt.Sprint("batch-", i)
		sequence, err := publishWithin(time.Second, s, id, 100)
		if err == nil {
			acked[sequence] = id
		}
		return err == nil
	}
	testwait.Until(t, "the stream accepts batches", func() bool { return put() && len(acked) >= 20 })
	info, err := mustStream(t, s).Info(context.Background())
	require.NoError(t, err)
	require.Equal(t, 3, info.Config.Replicas, "replicas of the stream")
	require.NotNil(t, info.Cluster, "cluster of the stream")

	for _, server := range servers {
		if server.Name() == info.Cluster.Leader {
			server.Shutdown()
			server.WaitForShutdown()
		}
	}
	before := len(acked)
	testwait.Until(t, "the stream accepts batches again", func() bool { return put() && len(acked) >= before+20 })
	for sequence, id := range acked {
		var msg *jetstream.RawStreamMsg
		testwait.Until(t, "message readable", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			msg, err = mustStream(t, s).GetMsg(ctx, sequence)
			return err == nil
		})
		if msg.Header.Get(jetstream.MsgIDHeader) != id {
			t.Errorf("acknowledged message %d has id %s, want %s", sequence, msg.Header.Get(jetstream.MsgIDHeader), id)
		}
	}
}

func TestCredentialsFromWindowsAreRead(t *testing.T) {
	const file = "-----BEGIN NATS USER JWT-----\r\neyJ0.eyJ1.c2ln\r\n------END NATS USER JWT------\r\n"
	utf16 := []byte("\xFF\xFE")
	for _, b := range []byte(file) {
		utf16 = append(utf16, b, 0)
	}
	for name, data := range map[string][]byte{"UTF-8 with a byte order mark": []byte("\uFEFF" + file), "UTF-16": utf16} {
		path := filepath.Join(t.TempDir(), "user.creds")
		require.NoError(t, os.WriteFile(path, data, 0o600))
		var o nats.Options
		if err := credentials(path)(&o); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		jwt, err := o.UserJWT()
		require.NoError(t, err, name)
		assert.Equal(t, "eyJ0.eyJ1.c2ln", jwt, "%s: jwt", name)
	}
}

// An old server would accept the stream and lose its metadata.
func TestOldServersAreRefused(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			fmt.Fprint(conn, `INFO {"server_id":"old","version":"2.9.25","proto":1,"headers":true,"max_payload":1048576,"jetstream":true}`+"\r\n")
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				if lines.Text() == "PING" {
					fmt.Fprint(conn, "PONG\r\n")
				}
			}
			conn.Close()
		}
	}()
	s := open(t, Options{Node: "n1", URL: "nats://" + listener.Addr().String()})
	assert.ErrorContains(t, s.Writable(), "has version 2.9.25; it needs 2.10 or later")
	for version, want := range map[string]bool{"2.10.0": true, "2.15.2-RC.1": true, "3.0.0": true, "2.2.6": false, "1.4.1": false, "": false} {
		if supported(version) != want {
			t.Errorf("supported(%q) = %t", version, !want)
		}
	}
}
