package commands

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/jsonline"
	"weir/internal/text/doubt"
	"weir/internal/text/textfile"
	"weir/schema/recordjson"
	"weir/schema/records"
	"weir/schema/serde"
)

// maxLine limits the memory for a line or an element of an array. It fits maxRecord in Base64.
const maxLine = 128 << 20

// inputSize is the buffer for the input of Produce.
const inputSize = 256 << 10

// input splits the standard input of a producer into records.
type input struct {
	*bufio.Scanner
	*producer
	splitter  recordjson.Splitter // of plain lines, it has only the position
	lines     *textfile.Reader    // nil unless the input is plain lines
	isJSON    bool
	separator []byte // of keys
	block     []byte // clone appends to it
}

func (p *producer) newInput(ctx context.Context) *input {
	in := &input{producer: p, separator: []byte(cmp.Or(p.what.KeySeparator, "\t"))}
	switch w := &p.what; {
	case w.Tombstone && w.Key != nil:
		in.Scanner = bufio.NewScanner(strings.NewReader("\n")) // one record, without any input
	case w.ValueFile != "" && !w.UseSchemas:
		in.Scanner = bufio.NewScanner(p.In)
		in.Split(splitWhole)
	case p.JSON || w.UseSchemas && !w.Keys && !w.Tombstone:
		var source io.Reader = textfile.NewReader(p.In)
		if p.JSON {
			source = textfile.NewLineReader(p.In) // records can have kcat's bytes, so their parser checks them
		}
		isValue := !p.JSON && (w.ValueFile != "" || p.parser.MayTakeArray(ctx, w.Topic))
		if !p.JSON && !isValue {
			source, isValue = p.peekArray(ctx, source)
		}
		if in.isJSON = true; isValue {
			in.splitter.Layout = recordjson.Lines // an array is one value
		}
		in.Scanner = bufio.NewScanner(source)
		if w.ValueFile == "" {
			in.Split(in.splitter.Split)
		} else {
			in.Split(in.splitOneValue)
		}
	default:
		in.lines = textfile.NewLineReader(p.In)
		in.Scanner = bufio.NewScanner(in.lines)
	}
	in.Buffer(make([]byte, inputSize), maxLine)
	p.parser.Warn = func(_, text string) { p.warnf("%s: %s", in.position(), text) }
	return in
}

// peekArray reports whether the input begins with an array that fits the schema, which MayTakeArray can
// miss: a JSON Schema may accept only some arrays. It returns the whole input.
func (p *producer) peekArray(ctx context.Context, in io.Reader) (all io.Reader, fits bool) {
	var seen bytes.Buffer
	var first json.RawMessage
	err := json.NewDecoder(io.TeeReader(io.LimitReader(in, maxBatch), &seen)).Decode(&first)
	if seen.Len() < maxBatch && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) {
		return &seen, false // a terminal reports its end only once
	}
	fits = err == nil && first[0] == '[' &&
		p.parser.EncodeText(ctx, &kgo.Record{Topic: p.what.Topic, Value: first}, records.Value) == nil
	return io.MultiReader(&seen, in), fits
}

// splitWhole is a bufio.SplitFunc for which all input is one token, even if it is empty.
func splitWhole(data []byte, atEOF bool) (int, []byte, error) {
	if !atEOF {
		return 0, nil, nil
	}
	return len(data), data, bufio.ErrFinalToken
}

// splitOneValue is a bufio.SplitFunc for input that must be a single JSON value.
func (in *input) splitOneValue(data []byte, atEOF bool) (int, []byte, error) {
	if !atEOF {
		return 0, nil, nil
	}
	n, value, err := in.splitter.Split(data, true)
	if err != nil {
		return 0, nil, err
	}
	if _, next, err := in.splitter.Split(data[n:], true); value == nil || next != nil || err != nil {
		return 0, nil, errors.New("--value-file needs exactly one JSON value to encode; pass several on standard input, without the flag")
	}
	return len(data), value, bufio.ErrFinalToken
}

func isOpeningLine(line []byte) bool {
	text := string(bytes.Trim(line, " \t"))
	return text == "{" || text == "[" || text == "[{"
}

// next is Scan, except that it skips the empty lines between keys and values, which cannot be records.
func (in *input) next() bool {
	for in.Scan() {
		if !in.what.Keys || in.isJSON || len(in.Bytes()) > 0 {
			return true
		}
		in.splitter.At.Line++
	}
	return false
}

func (in *input) position() recordjson.Position { return in.splitter.At }

// parse converts the text that Scan has found.
func (in *input) parse(ctx context.Context, n *numbered) error {
	if !in.isJSON {
		in.splitter.At.Line++
	}
	n.line = in.position().Line
	if err := in.Scanner.Err(); isInvalidText(err) { // Scan returns the part of a line before an error
		return in.advise(err)
	} else if err != nil {
		return fmt.Errorf("cannot read the input: %w", err)
	}
	if n.line == 1 && in.lines != nil && in.lines.Mark.IsUTF16() {
		in.warnf("the input is UTF-16, as PowerShell writes it; the records are converted to UTF-8")
	}
	r := &n.record
	r.Topic = in.what.Topic
	if in.JSON {
		partition, err := in.parser.ParseRecord(ctx, in.Bytes(), r)
		r.Headers = append(r.Headers, in.what.Headers...)
		if partition != nil && in.what.KeepPartitions {
			r.Partition, n.placed = *partition, true
		}
		return in.advise(err)
	}
	r.Key, r.Value, r.Headers = in.what.Key, in.clone(in.Bytes()), in.what.Headers
	switch {
	case in.what.Tombstone && r.Key == nil && len(r.Value) == 0:
		return errors.New("the line is empty: with --tombstone and without --key, each line is a key")
	case in.what.Tombstone && r.Key == nil:
		r.Key, r.Value = r.Value, nil
	case in.what.Tombstone:
		r.Value = nil
	case in.what.Keys:
		ok := false
		if r.Key, r.Value, ok = bytes.Cut(r.Value, in.separator); !ok && in.what.KeySeparator != "" {
			return fmt.Errorf("no %q separates the key from the value", in.separator)
		} else if !ok {
			return errors.New("no tab separates the key from the value; --key-separator sets another separator")
		}
	case n.line == 1 && in.what.ValueFile == "" && !in.isJSON && !in.what.Verbatim && isOpeningLine(r.Value):
		return doubt.New("this looks like the start of indented JSON, but each line would become a record. For a record of "+
			"each JSON value, pipe the input through jq -c", doubt.Choice{To: "write one record", Flag: "--value-file -"},
			doubt.Choice{To: "write each line", Flag: "--verbatim"})
	}
	if err := in.parser.EncodeText(ctx, r, records.Key); err != nil {
		if _, ok := errors.AsType[*records.Mismatch](err); ok && !json.Valid(r.Key) {
			return fmt.Errorf(`%w. A key with a schema is JSON, so a string needs quotation marks: '"anna"'`, err)
		}
		return in.advise(err)
	}
	return in.advise(in.parser.EncodeText(ctx, r, records.Value))
}

// clone copies a line out of the scanner's buffer. The copy of an empty line is not nil.
func (in *input) clone(line []byte) []byte {
	if len(line) > bytesPerBlock/8 {
		return bytes.Clone(line)
	}
	if len(line) >= cap(in.block)-len(in.block) {
		in.block = make([]byte, 0, bytesPerBlock)
	}
	from := len(in.block)
	in.block = append(in.block, line...)
	return slices.Clip(in.block[from:])
}

// advise adds the command line that the user probably needs.
func (in *input) advise(err error) error {
	switch {
	case in.lines != nil && isInvalidText(err):
		return fmt.Errorf("%w. For a binary value that begins like a byte-order mark, use --value-file", err)
	case errors.Is(err, recordjson.ErrNotRecord), errors.Is(err, recordjson.ErrNoValue), errors.Is(err, jsonline.ErrNotJSON):
		return fmt.Errorf("%w. To produce each line as a value, omit --json: %s", err, in.commandLine("produce", in.what.Topic))
	case errors.Is(err, records.ErrNoFile):
		return fmt.Errorf("%w: add --schema-file, or --key-schema-file for keys", err)
	case errors.Is(err, serde.ErrPlaintext):
		return fmt.Errorf("%w: use the application's serializer, or add --ignore-encrypt-rules", err)
	case errors.Is(err, jsonline.ErrNoEncoder):
		return fmt.Errorf("%w: add --encode, or --schema-registry with the registry's URL", err)
	}
	return err
}

// failure returns why Scan has ended early, or nil.
func (in *input) failure() error {
	err, at := in.Scanner.Err(), in.position()
	if !in.isJSON {
		at.Line++
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, bufio.ErrTooLong):
		return fmt.Errorf("line %d: the record is too large: it exceeds %d MiB", at.Line, maxLine>>20)
	}
	if in.isJSON && isInvalidText(err) {
		at.Line = in.splitter.Newlines + 1 // the splitter has consumed all text before it
	}
	at.Line = max(at.Line, 1)
	return fmt.Errorf("%s: %w", at, in.advise(err))
}

func isInvalidText(err error) bool {
	_, ok := errors.AsType[textfile.InvalidError](err)
	return ok
}
