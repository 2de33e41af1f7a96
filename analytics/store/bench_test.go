package store

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// pseudonym returns 64 bits as random as a keyed hash.
func pseudonym(n int) (id [16]byte) {
	binary.BigEndian.PutUint64(id[:], rand.New(rand.NewPCG(uint64(n), 0)).Uint64())
	return id
}

// load returns messages as a busy gateway sends them: 256 events each, half pulls and half files,
// of 500 packages within seconds.
func load(messages int) []Message {
	list := make([]Message, messages)
	now := time.Now()
	n := 0
	for i := range list {
		m := Message{Node: "n1", Incarnation: [16]byte{1}, Sequence: uint64(i + 1)}
		for range 256 {
			n++
			at := now.Add(time.Duration(n) * 10 * time.Microsecond)
			e := &event.Event{
				ID: event.NewID(at), Time: at, Type: event.BinaryDownload, Owner: "acme",
				PackageID: fmt.Sprintf("0189f7ea-ae2c-7809-8aeb-b819cf5e%04x", n%500), Package: fmt.Sprintf("package-%d", n%500),
				PackageType: "file", Domain: "acme.gateway.example.com", Path: fmt.Sprintf("/files/1.%d/linux/x.tar.gz", n%60),
				Version: fmt.Sprintf("1.%d", n%60), Platform: "linux", Arch: "amd64", Client: "curl", ClientVersion: "8.5.0",
				ClientClass: "client", UserAgent: "curl/8.5.0", Variables: []event.Variable{{Name: "platform", Value: "linux"}, {Name: "version", Value: fmt.Sprintf("1.%d", n%60)}},
				SourceID: pseudonym(n), EndpointID: pseudonym(-n),
				Country: "DE", Countable: true, Status: 302, OriginHost: "downloads.example.com", Node: "edge-1", Region: "eu",
			}
			if n%2 == 0 {
				e.Type, e.PackageType, e.Reference = event.ManifestFetch, "docker", "latest"
				e.Variables = nil
			}
			m.Events = append(m.Events, e)
		}
		list[i] = m
	}
	return list
}

// BenchmarkDisk reports the size of an event in the database, including the rollups of its day.
// `make guard` compares it with main.
func BenchmarkDisk(b *testing.B) {
	messages := load(480) // a row group of DuckDB
	b.ReportAllocs()
	for b.Loop() {
		s := open(b, Options{})
		for part := range slices.Chunk(messages, 40) {
			mustWrite(b, s, part...)
		}
		if _, err := s.Roll(b.Context(), time.Now().AddDate(0, 0, 2)); err != nil {
			b.Fatal(err)
		}
		if err := run(b.Context(), s.engine.writer, "CHECKPOINT"); err != nil {
			b.Fatal(err)
		}
		var used float64
		if err := s.engine.db.Load().QueryRow("SELECT used_blocks * block_size FROM pragma_database_size()").Scan(&used); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(used/float64(len(messages)*256), "B/row")
		mustClose(b, s)
	}
}
