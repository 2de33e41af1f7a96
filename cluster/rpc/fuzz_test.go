package rpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func FuzzBody(f *testing.F) {
	ok, _ := encode(echoRequest{Text: "x", N: 1})
	f.Add(ok)
	f.Add([]byte{})
	f.Add([]byte("\xbf\xff"))
	f.Add([]byte("\x9b\xff\xff\xff\xff\xff\xff\xff\xff"))
	f.Add(bytes.Repeat([]byte{0x81}, 1000))
	h := Func(1<<10, echo)
	f.Fuzz(func(t *testing.T, body []byte) {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body)))
		switch code := w.Header().Get(headerCode); {
		case w.Code == http.StatusOK && code == "":
		case code == CodeBadRequest, code == CodeTooLarge:
		default:
			t.Errorf("status %d, code %q", w.Code, code)
		}
	})
}

func FuzzJoinRequest(f *testing.F) {
	ok, _ := encode(JoinRequest{NodeID: "n", CSR: []byte{1}, Clock: time.Unix(1, 0)})
	ring, exporter := newCluster(f).joiner(f, "n"), []byte{1}
	envelope, _ := encode(joinEnvelope{Proof: []byte{1}, Request: ok})
	f.Add(ok, true)
	f.Add(envelope, false)
	f.Add([]byte("\xa1\x65clock\x00"), true)
	accept := func(context.Context, JoinRequest) (JoinAnswer, error) { return JoinAnswer{}, nil }
	h := JoinFunc(ring, accept)
	f.Fuzz(func(t *testing.T, b []byte, wrap bool) {
		if wrap { // with a valid proof
			b, _ = encode(joinEnvelope{Proof: ring.Key().JoinProof(exporter, b), Request: b})
		}
		r := httptest.NewRequest(http.MethodPost, joinPath, bytes.NewReader(b))
		r = r.WithContext(context.WithValue(r.Context(), exporterKey, exporter))
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		switch code := w.Header().Get(headerCode); {
		case w.Code == http.StatusOK && code == "":
		case code == CodeBadRequest, code == CodeTooLarge, code == CodeWrongKey:
		default:
			t.Errorf("status %d, code %q", w.Code, code)
		}
	})
}

func FuzzFirstBytes(f *testing.F) {
	n := newCluster(f).node(f, "a", true)
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Add([]byte("\x16\x03\x01\x00\x05\x01\x00\x00\x01\x00"))
	f.Add(binary.BigEndian.AppendUint64(nil, 1<<63))
	f.Fuzz(func(t *testing.T, b []byte) {
		near, far := net.Pipe()
		n.mux.ServeConn(near)
		go func() {
			far.Write(b)
			far.SetReadDeadline(time.Now().Add(10 * time.Millisecond)) // it sends an alert, or waits for more data
			io.Copy(io.Discard, far)
			far.Close()
		}()
		testwait.Until(t, "the connection is closed", func() bool {
			_, err := near.Write(nil)
			return err != nil
		})
	})
}
