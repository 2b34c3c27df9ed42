// Appender appends the batch on standard input to the log t-0 in the given directory. TestFallback
// builds it with different versions of tidwall/wal.
package main

import (
	"io"
	"log"
	"log/slog"
	"os"

	"weir/protocol/record"
	"weir/wal"
)

func main() {
	batch, err := io.ReadAll(os.Stdin)
	must(err)
	d, err := wal.OpenDir(os.Args[1], wal.Options{Logger: slog.Default(), ReserveBytes: -1})
	must(err)
	l, err := d.Log("t-0")
	must(err)
	base := record.Batch(batch).BaseOffset()
	must(l.Append(batch, record.Set{Base: base, Next: base + 1}))
	must(d.Close())
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
