//go:build unix

package segments

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"weir/broker/internal/replication/remotelog"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// BenchmarkOpen opens partitions that Kafka has stopped, as a broker does at its start.
func BenchmarkOpen(b *testing.B) {
	const partitions = 1000
	dir := b.TempDir()
	for i := range partitions {
		folder := filepath.Join(dir, fmt.Sprintf("t-%d", i))
		for name, text := range map[string]string{
			"00000000000000000000.log": "x", "00000000000000000000.index": "",
			"00000000000000000000.timeindex": "", "leader-epoch-checkpoint": "0\n1\n0 0\n",
			"partition.metadata": "version: 0", "00000000000000000100.snapshot": "",
		} {
			err := os.MkdirAll(folder, 0o755)
			if err == nil {
				err = os.WriteFile(filepath.Join(folder, name), []byte(text), 0o644)
			}
			if err != nil {
				b.Fatal(err)
			}
		}
	}
	before := processorTime()
	for b.Loop() {
		for i := range partitions {
			if _, err := Open(vfs.OS, filepath.Join(dir, fmt.Sprintf("t-%d", i)), Options{Flushed: 100, Clean: true}); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.ReportMetric(float64((processorTime()-before).Microseconds())/float64(b.N*partitions), "cpu-µs/partition")
}

// processorTime returns the processor time of this process.
func processorTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkRead reads a segment of 256 MiB as a consumer does, and sends it to a socket.
func BenchmarkRead(b *testing.B) {
	for _, size := range []int{200, 16 << 10, 1 << 20} {
		b.Run(fmt.Sprint(size), func(b *testing.B) { benchmarkRead(b, size) })
	}
	b.Run("whole", func(b *testing.B) { benchmarkRead(b, 0) })
}

// benchmarkRead sends batches of one record. With size 0, it sends slices of the file without
// looking at them, which is what Kafka does.
func benchmarkRead(b *testing.B, size int) {
	isWhole := size == 0
	if isWhole {
		size = 16 << 10
	}
	dir := b.TempDir()
	var data []byte
	batch := record.Builder{}
	batch.Add(1, nil, make([]byte, size))
	next := int64(0)
	for len(data) < 256<<20 {
		batch.BaseOffset = next
		data = batch.AppendTo(data)
		next++
	}
	if err := os.WriteFile(filepath.Join(dir, fileName(0, logSuffix)), data, 0o644); err != nil {
		b.Fatal(err)
	}
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		b.Fatal(err)
	}
	go func() {
		for buf := make([]byte, 1<<20); ; {
			if n, err := syscall.Read(pair[1], buf); err != nil || n == 0 {
				return
			}
		}
	}()
	p, err := Open(vfs.OS, dir, Options{Flushed: next, Clean: true})
	if err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(len(data)))
	before := processorTime()
	defer func() {
		used := processorTime() - before
		b.ReportMetric(used.Seconds()*1000/float64(b.N)/float64(len(data)>>20), "cpu-ms/MiB")
	}()
	send := func(r *record.Data) {
		for _, piece := range r.Pieces {
			if piece.Bytes != nil {
				_, err = syscall.Write(pair[0], piece.Bytes)
			}
			for at := piece.Pos; piece.Bytes == nil && at < piece.Pos+int64(piece.N); {
				if _, err = syscall.Sendfile(pair[0], piece.FD, &at, int(piece.Pos+int64(piece.N)-at)); err != nil {
					break
				}
			}
			if err != nil {
				b.Fatal(err)
			}
		}
	}
	f, err := os.Open(filepath.Join(dir, fileName(0, logSuffix)))
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	for b.Loop() {
		for at := 0; isWhole && at < len(data); at += 1 << 20 {
			send(&record.Data{Pieces: []record.Piece{{FD: int(f.Fd()), Pos: int64(at), N: min(len(data)-at, 1<<20)}}})
		}
		for from := int64(0); !isWhole && from < next; {
			var r remotelog.Batches
			q := remotelog.Range{From: from, Limit: next, MaxBytes: 1 << 20, AtLeastOne: true}
			if err := p.Read(b.Context(), &q, &r); err != nil || r.Records.Size == 0 {
				b.Fatal(err, from)
			}
			send(&r.Records)
			from += int64(r.Records.Size / batch.Size())
			r.Records.Release()
		}
	}
}
