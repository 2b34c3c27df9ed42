package v2

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/httpmemory"
)

// recordAnswer is a record as clients read it. Its key and its value are bytes, JSON or nil.
type recordAnswer struct {
	Topic     string
	Key       any
	Value     any
	Partition int32
	Offset    int64
}

// recordList is the answer to a request for records.
type recordList []recordAnswer

// answerPiece is how much of a long answer is written at once. Each piece is a system call.
const answerPiece = 64 << 10

// write writes the list as JSON. Package json would need several times the memory of a large value.
func (l recordList) write(w io.Writer) error {
	out := bufio.NewWriterSize(w, min(answerPiece, 4096*(len(l)+1)))
	separator := "["
	for i := range l {
		r := &l[i]
		// Names of topics have no characters that JSON escapes.
		head := append(out.AvailableBuffer(), separator...)
		head = append(append(head, `{"topic":"`...), r.Topic...)
		_, _ = out.Write(append(head, `","key":`...))
		writeData(out, r.Key)
		_, _ = out.WriteString(`,"value":`)
		writeData(out, r.Value)
		tail := append(out.AvailableBuffer(), `,"partition":`...)
		tail = append(strconv.AppendInt(tail, int64(r.Partition), 10), `,"offset":`...)
		_, _ = out.Write(append(strconv.AppendInt(tail, r.Offset, 10), '}'))
		separator = ","
	}
	if len(l) == 0 {
		_, _ = out.WriteString("[")
	}
	_, _ = out.WriteString("]\n")
	return out.Flush() // with the first error of the calls above
}

func writeData(out *bufio.Writer, data any) {
	switch d := data.(type) {
	case []byte:
		_ = out.WriteByte('"')
		text := base64.NewEncoder(base64.StdEncoding, out)
		_, _ = text.Write(d)
		_ = text.Close()
		_ = out.WriteByte('"')
	case json.RawMessage:
		_, _ = out.Write(d)
	default:
		_, _ = out.WriteString("null")
	}
}

const (
	// answerCost is what a record of an answer needs beside its data.
	answerCost = 300
	// schemaCost is how many bytes a record that has a schema needs for each byte of its data.
	schemaCost = 4
)

// answerMemory reserves the memory for the records of an answer.
type answerMemory struct {
	ctx    context.Context
	hasAny bool
}

// reserve reserves the memory for a record. It waits only for the first one: the client can read
// the others with its next request.
func (m *answerMemory) reserve(r *kgo.Record, format string) error {
	size := len(r.Key) + len(r.Value)
	if hasSchemas(format) {
		size *= schemaCost
	}
	size += answerCost
	lease := httpmemory.FromContext(m.ctx)
	if !m.hasAny {
		m.hasAny = true
		if format == binaryType && size > lease.Largest() { // it is already in memory, and is not copied
			size = lease.Largest() / 2
		}
		return lease.Reserve(m.ctx, size)
	}
	if !lease.TryReserve(size) {
		return httpmemory.ErrBusy
	}
	return nil
}
