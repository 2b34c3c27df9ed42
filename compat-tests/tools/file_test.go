package tools

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	compat "weir/compat-tests"
)

const fileParts = 3

// A producer sends a large text file, one record a line, and three consumers read exactly the same
// bytes. Each line begins with its number, so that the test can merge the partitions into the file
// again, and notices lines that are lost, duplicated, changed or out of order. WEIR_COMPAT_FILE_MB
// sets the size of the file; the default is 100.
func TestFile(t *testing.T) {
	megabytes := 100
	if text := os.Getenv("WEIR_COMPAT_FILE_MB"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil {
			t.Fatalf("WEIR_COMPAT_FILE_MB: %v", err)
		}
		megabytes = n
	}
	path, lines := writeFile(t, megabytes*1_000_000)
	b := compat.Shared(t)
	t.Run("kcat", func(t *testing.T) {
		topic := compat.CreateTopic(t, b, fileParts)
		kcat(t, b, nil, "-P", "-t", topic, "-l", path, "-X", "enable.idempotence=true")
		checkFile(t, b, topic, path, lines)
	})
	t.Run("ConsoleProducer", func(t *testing.T) {
		topic := compat.CreateTopic(t, b, fileParts)
		in, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer in.Close()
		tool(t, b, in, consoleProducer, "--topic", topic, "--message-send-max-retries", "2147483647", "--request-timeout-ms", "30000")
		checkFile(t, b, topic, path, lines)
	})
}

// writeFile creates the file and returns the number of its lines.
func writeFile(t *testing.T, size int) (path string, lines int) {
	path = filepath.Join(t.TempDir(), "lines.txt")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	out := bufio.NewWriterSize(file, 1<<20)
	random := rand.New(rand.NewSource(int64(size)))
	for written := 0; written < size; lines++ {
		text := make([]byte, random.Intn(200))
		for i := range text {
			text[i] = " abcdefghijklmnopqrstuvwxyz,.-ABC"[random.Intn(33)]
		}
		n, err := fmt.Fprintf(out, "%d %s\n", lines, text)
		if err != nil {
			t.Fatal(err)
		}
		written += n
	}
	if err := out.Flush(); err != nil {
		t.Fatal(err)
	}
	return path, lines
}

func checkFile(t *testing.T, b *compat.Broker, topic, path string, lines int) {
	t.Helper()
	var ends [fileParts]int64
	var sum int64
	for p := range ends {
		ends[p] = compat.EndOffset(t, b, topic, int32(p))
		sum += ends[p]
	}
	if sum != int64(lines) {
		t.Fatalf("%d lines were sent, but the partitions end at %v", lines, ends)
	}
	t.Run("to kcat", func(t *testing.T) {
		var parts [fileParts]io.Reader
		for p := range parts {
			parts[p] = kcatPartition(t, b, topic, p)
		}
		merge(t, path, parts)
	})
	for _, c := range []compat.Client{compat.FranzGo{}, compat.Sarama{}} {
		t.Run("to "+c.Name(), func(t *testing.T) {
			var parts [fileParts]io.Reader
			for p := range parts {
				parts[p] = clientPartition(t, c, b, topic, p, int(ends[p]))
			}
			merge(t, path, parts)
		})
	}
}

// kcatPartition lets kcat write the records of a partition to a file.
func kcatPartition(t *testing.T, b *compat.Broker, topic string, partition int) io.Reader {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), strconv.Itoa(partition)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	cmd := exec.Command("kcat", "-b", b.Addr, "-C", "-t", topic, "-p", strconv.Itoa(partition), "-o", "beginning", "-e", "-q")
	var stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = file, &stderr
	if err := cmd.Run(); err != nil {
		t.Fatalf("kcat cannot read partition %d: %v\n%s", partition, err, stderr.String())
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		t.Fatal(err)
	}
	return file
}

// clientPartition reads a partition with a Go client, and returns one line for each record.
func clientPartition(t *testing.T, c compat.Client, b *compat.Broker, topic string, partition, n int) io.Reader {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	var text bytes.Buffer
	records, err := c.Consume(ctx, b.Addr, topic, int32(partition), 0, n)
	if err != nil {
		t.Fatalf("%s cannot read partition %d: %v", c.Name(), partition, err)
	}
	for i, r := range records {
		if r.Offset != int64(i) {
			t.Fatalf("%s: record %d of partition %d has offset %d", c.Name(), i, partition, r.Offset)
		}
		text.Write(r.Value)
		text.WriteByte('\n')
	}
	return &text
}

// merge merges the partitions by the numbers of the lines, and compares the result with the file.
func merge(t *testing.T, path string, parts [fileParts]io.Reader) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var read [fileParts]*bufio.Reader
	var next [fileParts][]byte // the next line of each partition, or nil at its end
	for p := range parts {
		read[p] = bufio.NewReaderSize(parts[p], 1<<20)
		next[p] = line(t, read[p])
	}
	want := bufio.NewReaderSize(file, 1<<20)
	for n := 0; ; n++ {
		expected := line(t, want)
		if expected == nil {
			break
		}
		found := false
		for p := range next {
			if bytes.Equal(next[p], expected) {
				next[p], found = line(t, read[p]), true
				break
			}
		}
		if !found {
			t.Fatalf("line %d of the file is %q, but the next lines of the partitions are %q", n, expected, next)
		}
	}
	for p := range next {
		if next[p] != nil {
			t.Errorf("partition %d has more lines than the file; the first is %q", p, next[p])
		}
	}
}

// line returns the next line including its line break, or nil at the end of the file.
func line(t *testing.T, r *bufio.Reader) []byte {
	t.Helper()
	text, err := r.ReadBytes('\n')
	if err != nil && (err != io.EOF || len(text) > 0) {
		t.Fatalf("incomplete line %q: %v", text, err)
	}
	if len(text) == 0 {
		return nil
	}
	return text
}
