package store

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime"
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

// load returns messages like those of a busy gateway: 256 events each, half pulls and half files,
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

// BenchmarkIngest compares [Store.Write] with DuckDB's appender alone. It reports the rows per
// second of both, and their ratio.
func BenchmarkIngest(b *testing.B) {
	const perWrite = 40 // messages, about 10,000 rows
	var ours, bare time.Duration
	rows := 0
	for b.Loop() {
		b.StopTimer()
		messages := load(4 * perWrite)
		s := open(b, Options{Threads: runtime.NumCPU()})
		b.StartTimer()
		start := time.Now()
		for i := 0; i < len(messages); i += perWrite {
			mustWrite(b, s, messages[i:i+perWrite]...)
		}
		ours += time.Since(start)
		b.StopTimer()
		rows += len(messages) * 256
		start = time.Now()
		for i := 0; i < len(messages); i += perWrite {
			w := &write{store: s, offsets: map[stream]uint64{}}
			for j := range messages[i : i+perWrite] {
				messages[i+j].Incarnation[0] = 2
			}
			w.collect(messages[i : i+perWrite])
			tx, err := s.writer.BeginTx(ctxBackground, nil)
			if err != nil {
				b.Fatal(err)
			}
			if err := w.appendRows(); err != nil {
				b.Fatal(err)
			}
			if err := tx.Commit(); err != nil {
				b.Fatal(err)
			}
		}
		bare += time.Since(start)
		if err := s.Close(ctxBackground); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
	}
	b.ReportMetric(float64(rows)/ours.Seconds(), "rows/s")
	b.ReportMetric(float64(rows)/bare.Seconds(), "bare-rows/s")
	b.ReportMetric(bare.Seconds()/ours.Seconds(), "ratio")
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
		if err := run(b.Context(), s.writer, "CHECKPOINT"); err != nil {
			b.Fatal(err)
		}
		var used float64
		if err := s.db.Load().QueryRow("SELECT used_blocks * block_size FROM pragma_database_size()").Scan(&used); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(used/float64(len(messages)*256), "B/row")
		if err := s.Close(ctxBackground); err != nil {
			b.Fatal(err)
		}
	}
}
