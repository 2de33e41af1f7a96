package nameserver

import (
	"context"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestServeUDPAndTCP(t *testing.T) {
	s := newServer(t, 0, testGateways(), testRegions())
	s.address = "127.0.0.1:0"
	for range 2 { // the port must be free again after Serve returns
		require.NoError(t, s.Bind())
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- s.Serve(ctx) }()
		for _, network := range []string{"udp", "tcp"} {
			client := &dns.Client{Net: network}
			r, _, err := client.Exchange(query("gw.example.org.", dns.TypeA), s.Address())
			require.NoError(t, err, network)
			assert.Equal(t, "A 192.0.2.1", summary(r.Answer), "answer over %s", network)
		}

		texts, err := s.Text(ctx, "_acme-challenge.docker.gw.example.org")
		assert.NoError(t, err)
		assert.Equal(t, []string{"a-digest"}, texts, "TXT records of the challenge")

		cancel()
		if err := <-done; err == nil {
			t.Error("Serve returned no error")
		}
	}

	// The supervisor restarts Serve without calling Bind.
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	assert.ErrorIs(t, s.Serve(ended), context.Canceled, "Serve after a restart")
}

// Invalid packets get a short error or no response, so that the server can't amplify an attack.
func TestInvalidPacketsAreNotAmplified(t *testing.T) {
	s := newServer(t, 0, testGateways(), testRegions())
	s.address = "127.0.0.1:0"
	require.NoError(t, s.Bind())
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Serve(ctx) }()
	defer func() { cancel(); <-done }()
	conn, err := dns.Dial("udp", s.Address())
	require.NoError(t, err)
	defer conn.Close()
	response := query("gw.example.org.", dns.TypeA)
	response.Response = true
	broken := append([]byte{1, 2, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0}, 0xc0, 0xff, 0, 1, 0, 1)
	packed, err := response.Pack()
	require.NoError(t, err)
	for _, packet := range [][]byte{nil, {0}, packed, broken} {
		_, err := conn.Write(packet)
		require.NoError(t, err)
	}
	q := query("gw.example.org.", dns.TypeA)
	require.NoError(t, conn.WriteMsg(q))
	for { // responses may arrive in any order
		r, err := conn.ReadMsg()
		require.NoError(t, err)
		if r.Id == q.Id && len(r.Answer) > 0 {
			break
		}
		assert.EqualValues(t, 0x0102, r.Id, "ID of the response to an invalid packet")
		assert.Equal(t, dns.RcodeFormatError, r.Rcode, "code of the response to an invalid packet")
		assert.LessOrEqual(t, r.Len(), len(broken), "the response must not be larger than the invalid packet")
	}
}

func TestPacketsWithManyRecordsAreRejected(t *testing.T) {
	for h, want := range map[dns.Header]dns.MsgAcceptAction{
		{Qdcount: 1, Ancount: 1, Nscount: 1, Arcount: 4}: dns.MsgAccept,
		{Qdcount: 2}: dns.MsgReject, {Ancount: 2}: dns.MsgReject, {Nscount: 2}: dns.MsgReject, {Arcount: 5}: dns.MsgReject,
	} {
		if got := accept(h); got != want {
			t.Errorf("%+v: got %v, want %v", h, got, want)
		}
	}
}
