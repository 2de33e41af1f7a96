package spool

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func TestReadersAreKeptAfterARestart(t *testing.T) {
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	for _, id := range []string{"a", "b", "c"} {
		mustPublish(t, s, id)
	}
	if st := s.Status(); st.Messages != 3 || st.Pending != 3 {
		t.Errorf("%d messages, %d pending", st.Messages, st.Pending)
	}
	s.AddReader("away")
	s.AddReader("new")
	s.AddReader("gone")
	s.SetPosition("away", 2)
	s.RemoveReader("gone")
	s.SetPosition("gone", 3)
	s.Close(t.Context())
	s = open(t, Options{Dir: dir})
	st := s.Status()
	if len(st.Readers) != 2 || st.Readers[0].Node != "away" || st.Readers[0].Behind != 1 || st.Readers[1].Behind != 3 || !st.Readers[1].Reported.IsZero() {
		t.Errorf("readers %+v", st.Readers)
	}
	if st.Pending != 3 || st.Unshipped != 1 {
		t.Errorf("pending %d, unshipped %d", st.Pending, st.Unshipped)
	}
	s.AddReader("gone")
	s.SetPosition("gone", 3)
	if got := s.Unshipped(); got != 0 {
		t.Errorf("unshipped %d, want 0", got)
	}
}

func TestReaderPositionIsCorrectedAfterLostMessages(t *testing.T) {
	s := open(t, Options{})
	mustPublish(t, s, "a")
	s.SetPosition("r", 7)
	s.mu.Lock()
	s.clampReaders(1)
	s.mu.Unlock()
	mustPublish(t, s, "b")
	if got := s.Pending(); got != 1 {
		t.Errorf("pending %d, want 1", got)
	}
}

func TestFullStreamDropsMessagesThatOneReaderHas(t *testing.T) {
	s := open(t, Options{MaxBytes: 4 << 20})
	serve(t, s)
	s.AddReader("near")
	s.AddReader("away")
	n := uint64(0)
	fill := func() {
		until(t, "the stream is full", func() bool {
			if _, err := publish(t, s, uuid.NewString(), 100<<10); err == nil {
				n++
				return false
			}
			return errors.Is(s.Writable(), ErrFull)
		})
	}
	fill()
	if st := s.Status(); st.First > 1 || st.Unshipped != n { // 0 before the first check of the stream
		t.Fatalf("removed messages that no reader has: %+v", st)
	}
	until(t, "the oldest message is known", func() bool { return time.Since(s.Status().Oldest) < time.Hour })
	s.SetPosition("near", n)
	// A check that began before the stream was full may also report it as writable.
	until(t, "writable again, with the oldest messages removed", func() bool { return s.Writable() == nil && s.Status().First > 1 })
	st := s.Status()
	if st.Readers[0].Node != "away" || st.Readers[0].Dropped != st.First-1 || st.Readers[1].Dropped != 0 || st.First > n {
		t.Errorf("status %+v", st)
	}
	if !st.Oldest.IsZero() {
		t.Errorf("oldest unshipped %v, want none", st.Oldest)
	}
}

func TestOldMessagesAreRemovedAfterAllReadersStoredThem(t *testing.T) {
	s := open(t, Options{})
	for _, id := range []string{"a", "b", "c", "d"} {
		mustPublish(t, s, id)
	}
	stream := mustStream(t, s)
	third, err := stream.GetMsg(t.Context(), 3)
	if err != nil {
		t.Fatal(err)
	}
	info, err := stream.Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		before time.Time
		upTo   uint64
		want   uint64
	}{
		{third.Time, 4, 2},
		{third.Time, 1, 1},
		{time.Now().Add(time.Hour), 4, 4},
		{time.Now().Add(-time.Hour), 4, 0},
	} {
		if got, err := olderThan(t.Context(), stream, info.State, test.before, test.upTo); err != nil || got != test.want {
			t.Errorf("older than %v up to %d: %d, %v; want %d", test.before, test.upTo, got, err, test.want)
		}
	}
	s.opts.MaxAge = -time.Hour // all messages are older
	for _, taken := range []uint64{0, 2} {
		s.SetPosition("r", taken)
		if _, err := s.retain(t.Context(), stream, info.State, s.opts.MaxBytes); err != nil {
			t.Fatal(err)
		}
		if info, err = stream.Info(t.Context()); err != nil || info.State.FirstSeq != taken+1 {
			t.Errorf("first %d, %v; want %d", info.State.FirstSeq, err, taken+1)
		}
	}
}

func TestReadersMayOnlyReadAndReportTheirPosition(t *testing.T) {
	ca := issue(t, nil)
	pool := x509.NewCertPool()
	pool.AddCert(ca.Leaf)
	names := map[string]string{} // by serial number
	s := open(t, Options{
		Listen: "127.0.0.1:0",
		TLS: &tls.Config{
			Certificates: []tls.Certificate{issue(t, &ca)}, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13,
		},
		Identify: func(state *tls.ConnectionState) (string, error) {
			if name := names[state.PeerCertificates[0].SerialNumber.String()]; name != "" {
				return name, nil
			}
			return "", errors.New("not a member")
		},
	})
	mustPublish(t, s, "a")
	dial := func(name string) (*nats.Conn, error) {
		cert := issue(t, &ca)
		names[cert.Leaf.SerialNumber.String()] = name
		return nats.Connect("tls://"+s.Addr(), nats.TLSHandshakeFirst(), nats.NoReconnect(), nats.Timeout(30*time.Second),
			nats.Secure(&tls.Config{RootCAs: pool, ServerName: "spool", Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS13}),
			nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	}
	if conn, err := dial(""); err == nil {
		conn.Close()
		t.Error("connected with the certificate of an unknown node")
	}
	conn, err := dial("r1")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	incarnation := s.Status().Incarnation
	if err := ReportPosition(conn, "n1", "r1", Position{incarnation, 1}, 30*time.Second); err != nil {
		t.Error(err)
	}
	if err := ReportPosition(conn, "n1", "r2", Position{incarnation, 1}, 300*time.Millisecond); err == nil {
		t.Error("reported the position of another reader")
	}
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(300*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := js.Publish(t.Context(), s.subject, []byte("x")); err == nil {
		t.Error("published to the stream")
	}
	if err := js.DeleteStream(t.Context(), s.stream); err == nil {
		t.Error("deleted the stream")
	}
	tryReplySubjects(t, s, conn)
	if st := s.Status(); len(st.Readers) != 1 || st.Readers[0].Node != "r1" || s.last.Load() != 1 {
		t.Errorf("status %+v", st)
	}
	s.Disconnect("r1")
	until(t, "the connection is closed", conn.IsClosed)
}

// tryReplySubjects asks the server to send replies to subjects on which a reader may not publish.
// The replies would purge the stream, or add a message.
func tryReplySubjects(t *testing.T, s *Spool, conn *nats.Conn) {
	t.Helper()
	next := "$JS.API.CONSUMER.MSG.NEXT." + s.stream + ".c"
	ask := func(subject, request string) {
		t.Helper()
		if _, err := conn.Request(subject, []byte(request), 30*time.Second); err != nil {
			t.Fatal(err)
		}
	}
	ask("$JS.API.CONSUMER.CREATE."+s.stream+".c", `{"stream_name":"`+s.stream+`","config":{"name":"c","deliver_policy":"new","ack_policy":"none"}}`)
	for _, subject := range []string{"$JS.API.STREAM.PURGE." + s.stream, s.subject} {
		if err := conn.PublishRequest(next, subject, []byte(`{"no_wait":true}`)); err != nil {
			t.Fatal(err)
		}
	}
	ask(next, `{"no_wait":true}`) // is answered after the requests above
	for _, subject := range []string{"$JS.API.STREAM.PURGE." + s.stream, PositionSubject("n1", "r2")} {
		ask("$JS.API.CONSUMER.CREATE."+s.stream, `{"stream_name":"`+s.stream+`","config":{"deliver_subject":"`+subject+`","deliver_policy":"all","ack_policy":"none","headers_only":true}}`)
	}
	time.Sleep(100 * time.Millisecond) // enough for the replies to have an effect
	stream, err := s.running.Load().js.Stream(t.Context(), s.stream)
	if err != nil {
		t.Fatal(err)
	}
	if state := stream.CachedInfo().State; state.FirstSeq != 1 || state.LastSeq != 1 {
		t.Errorf("the stream was changed: %+v", state)
	}
}
