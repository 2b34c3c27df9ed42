package tools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/client"
	"weir/client/stored"
	"weir/cmd/weir/internal/tools/flags"
	"weir/protocol/record"
	"weir/wal"
)

// dumpTool is a run of kafka-dump-log.
type dumpTool struct {
	*flags.Options
	out, errs                                     io.Writer
	print, verify, sanity, files, maxSize, maxLen *flags.Option
	deep, valueDecoder, keyDecoder, bare          *flags.Option
	offsets, txns, shares                         *flags.Option
	foreign                                       []*flags.Option // for records that Weir lacks

	keyOf, valueOf deserializer
	gaps           map[string][][2]int64 // offsets that do not follow each other, by file
}

func newDumpTool(s Streams) *dumpTool {
	o := flags.NewOptions(false)
	t := &dumpTool{Options: o, out: s.Out, errs: s.Err, gaps: map[string][][2]int64{}}
	t.print = o.Flag("print-data-log", "Print the keys and values of records. Every decoder option implies it.")
	t.verify = o.Flag("verify-index-only", "Check an index, but do not print it.")
	t.sanity = o.Flag("index-sanity-check", "Only check that an index is readable.")
	t.files = o.Value("files", "file1, file2, ...",
		"REQUIRED: The files to print: Weir's segments (PARTITION/wal/NNN), their indexes (.idx) and lists of "+
			"aborted transactions (.aborted), Kafka's segments (.log), or the directory of a partition.")
	t.maxSize = o.Value("max-message-size", "size", "Accepted for scripts. Batches of any size are read.").Integer().
		Default("5242880")
	t.maxLen = o.Value("max-bytes", "size", "Read this much of a file at most.").Integer().Default("2147483647")
	t.deep = o.Flag("deep-iteration", "Print the records of each batch. --print-data-log implies it.")
	t.valueDecoder = o.Value("value-decoder-class", "", "The class name of the decoder of values.").Optional().
		Default(decoderPackage + "StringDecoder")
	t.keyDecoder = o.Value("key-decoder-class", "", "The class name of the decoder of keys.").Optional().
		Default(decoderPackage + "StringDecoder")
	t.offsets = o.Flag("offsets-decoder", "The records are those of the topic __consumer_offsets.")
	t.txns = o.Flag("transaction-log-decoder", "The records are those of the topic __transaction_state.")
	t.shares = o.Flag("share-group-state-decoder", "The records are those of the topic __share_group_state.")
	for _, name := range []string{"cluster-metadata-decoder", "remote-log-metadata-decoder"} {
		t.foreign = append(t.foreign, o.Flag(name, "Not supported: Weir has no such records."))
	}
	t.bare = o.Flag("skip-record-metadata", "Print keys and values without offsets and sizes. Control records are "+
		"left out.")
	return t
}

const decoderPackage = "org.apache.kafka.tools.api."

// decoders are the classes of --key-decoder-class and --value-decoder-class.
var logDecoders = map[string]deserializer{
	decoderPackage + "StringDecoder":  deserializers[serialization+"StringDeserializer"],
	decoderPackage + "DefaultDecoder": deserializers[serialization+"StringDeserializer"],
	decoderPackage + "IntegerDecoder": deserializers[serialization+"IntegerDeserializer"],
	decoderPackage + "LongDecoder":    deserializers[serialization+"LongDeserializer"],
}

func runDumpLog(ctx context.Context, args []string, s Streams) int {
	t := newDumpTool(s)
	const about = "This tool helps to parse a log file and dump its contents to the console, useful for debugging a " +
		"seemingly corrupt log segment."
	if err := t.Parse(args); err != nil {
		return s.exception(javaError("joptsimple.UnrecognizedOptionException", err.Error()))
	}
	if code, done := s.begin(t.Options, t.Named("help"), t.Named("version"), about); done {
		return code
	}
	if err := t.Need(t.files); err != nil {
		return s.misuse(err)
	}
	for _, d := range t.foreign {
		if d.Given() {
			return s.ended(fmt.Errorf("%s: Weir's segments have no such records", dashed(d)))
		}
	}
	for name := range strings.SplitSeq(t.files.Text(), ",") {
		if err := t.dump(ctx, name); err != nil {
			return s.exception(err)
		}
	}
	for _, name := range sortedKeys(t.gaps) {
		fmt.Fprintf(s.Err, "Non-consecutive offsets in %s\n", name)
		for _, pair := range t.gaps[name] {
			fmt.Fprintf(s.Err, "  %d is followed by %d\n", pair[0], pair[1])
		}
	}
	return 0
}

// dump prints a file, or the data files of a partition.
func (t *dumpTool) dump(ctx context.Context, name string) error {
	name = partitionDir(name)
	if info, err := os.Stat(name); err == nil && info.IsDir() { // any error: opening it reports the error
		files, err := dataFiles(name)
		for _, file := range files {
			if err = t.dump(ctx, file); err != nil {
				break
			}
		}
		return err
	}
	fmt.Fprintf(t.out, "Dumping %s\n", name)
	switch suffix := filepath.Ext(name); {
	case suffix == ".log", suffix == "" && digits(filepath.Base(name)):
		return t.dumpBatches(ctx, name, suffix == "")
	case suffix == ".damaged": // the original of a segment, in a cut tail
		return t.dumpBatches(ctx, name, true)
	case suffix == ".idx":
		return t.dumpIndex(name)
	case suffix == ".aborted":
		return t.dumpAborted(name)
	}
	fmt.Fprintf(t.errs, "Ignoring unknown file %s\n", name)
	return nil
}

// partitionDir returns the directory of a partition such as data/orders-0. Its name ends with the
// id of the topic, which the user may leave out. Other names are returned as they are.
func partitionDir(name string) string {
	if _, err := os.Stat(name); !errors.Is(err, os.ErrNotExist) {
		return name
	}
	found, _ := filepath.Glob(name + ".*")
	if len(found) != 1 {
		return name
	}
	if info, err := os.Stat(found[0]); err != nil || !info.IsDir() { // any error: opening the name reports an error
		return name
	}
	return found[0]
}

// dataFiles returns the data files in the directory of a partition, or in its directory wal.
func dataFiles(dir string) ([]string, error) {
	for _, sub := range []string{"wal", "."} {
		entries, err := os.ReadDir(filepath.Join(dir, sub))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		var all []string
		for _, e := range entries {
			all = append(all, filepath.Join(dir, sub, e.Name()))
		}
		all = slices.DeleteFunc(all, func(name string) bool { return !digits(filepath.Base(name)) })
		if len(all) > 0 {
			return all, nil
		}
	}
	return nil, fmt.Errorf("%s is not a partition directory: it has no segments", dir)
}

func (t *dumpTool) dumpBatches(ctx context.Context, name string, entries bool) error {
	limit := int64(t.maxLen.Int())
	if err := first(t.ValueError(), t.findDecoders()); err != nil {
		return err
	}
	if !entries {
		base, _, _ := strings.Cut(filepath.Base(name), ".")
		start, err := strconv.ParseInt(base, 10, 64)
		if err != nil {
			return javaError("java.lang.NumberFormatException", fmt.Sprintf("For input string: %q", base))
		}
		fmt.Fprintf(t.out, "Log starting offset: %d\n", start)
	}
	f, err := os.Open(name)
	if errors.Is(err, os.ErrNotExist) {
		return javaError("java.nio.file.NoSuchFileException", name)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	batches := wal.NewBatches(io.NewSectionReader(f, 0, max(limit, 0)), entries)
	last := int64(-1)
	for first := true; ctx.Err() == nil; first = false {
		pos, b, err := batches.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if errors.Is(err, wal.ErrCorrupt) {
			if limit == math.MaxInt32 {
				fmt.Fprintf(t.out, "Found %d invalid bytes at the end of %s\n", info.Size()-pos, filepath.Base(name))
			}
			return nil
		}
		if err != nil {
			return err
		}
		if first && entries {
			fmt.Fprintf(t.out, "Log starting offset: %d\n", b.BaseOffset())
		}
		if _, err := io.WriteString(t.out, describeBatch(b, pos)); err != nil {
			return err // the program that reads the output has ended
		}
		if t.deep.Given() || t.contents() {
			if last, err = t.dumpRecords(name, b, last); err != nil {
				return err
			}
		}
	}
	return nil
}

// findDecoders looks up the classes of the decoders.
func (t *dumpTool) findDecoders() error {
	var key, value bool
	t.keyOf, key = logDecoders[t.keyDecoder.Text()]
	t.valueOf, value = logDecoders[t.valueDecoder.Text()]
	if !key || !value {
		return javaError("java.lang.RuntimeException", "Failed to load decoder class")
	}
	return nil
}

func javaError(class, message string) error { return &client.Exception{Class: class, Message: message} }

func (t *dumpTool) contents() bool {
	return flags.Given(t.print, t.valueDecoder, t.keyDecoder, t.offsets, t.txns, t.shares) > 0
}

func timestampType(b record.Batch) string {
	if b.LogAppendTime() {
		return "LogAppendTime"
	}
	return "CreateTime"
}

func describeBatch(b record.Batch, pos int64) string {
	horizon := "OptionalLong.empty"
	if ms, ok := b.DeleteHorizonMs(); ok {
		horizon = fmt.Sprintf("OptionalLong[%d]", ms)
	}
	return fmt.Sprintf("baseOffset: %d lastOffset: %d count: %d baseSequence: %d lastSequence: %d producerId: %d "+
		"producerEpoch: %d "+
		"partitionLeaderEpoch: %d isTransactional: %t isControl: %t deleteHorizonMs: %s position: %d %s: %d size: %d "+
		"magic: %d "+
		"compresscodec: %s crc: %d isvalid: %t\n",
		b.BaseOffset(), b.LastOffset(), b.Count(), b.BaseSequence(), b.LastSequence(), b.ProducerID(),
		b.ProducerEpoch(),
		b.LeaderEpoch(), b.Transactional(), b.Control(), horizon, pos, timestampType(b), b.MaxTimestamp(), b.Size(),
		b.Magic(),
		b.Codec(), b.CRC(), b.CheckCRC())
}

// dumpRecords prints the records of a batch. last is the offset of the record before it, or -1.
func (t *dumpTool) dumpRecords(name string, b record.Batch, last int64) (int64, error) {
	var line []byte
	var failed error
	err := record.Records(b, func(r *record.Record) bool {
		if last >= 0 && r.Offset != last+1 {
			path, _ := filepath.Abs(name)
			t.gaps[path] = append(t.gaps[path], [2]int64{last, r.Offset})
		}
		last = r.Offset
		line = line[:0]
		if !t.bare.Given() {
			line = appendMetadata(line, b, r)
		}
		if t.contents() && !b.Control() {
			metadata := len(line)
			if line, failed = t.appendContents(line, r); failed != nil {
				_, _ = t.out.Write(line[:metadata]) // printed before the error, as in Kafka
			}
		}
		if failed == nil {
			_, failed = t.out.Write(append(line, '\n'))
		}
		return failed == nil
	})
	if err != nil {
		return last, fmt.Errorf("%s: the batch at offset %d is damaged: %w", name, b.BaseOffset(), err)
	}
	return last, failed
}

func appendMetadata(line []byte, b record.Batch, r *record.Record) []byte {
	size := func(data []byte) int {
		if data == nil {
			return -1
		}
		return len(data)
	}
	sequence := int32(-1)
	if b.BaseSequence() >= 0 {
		sequence = record.AddSequence(b.BaseSequence(), int32(r.Offset-b.BaseOffset()))
	}
	var headers []string
	r.EachHeader(func(key, _ []byte) bool {
		headers = append(headers, string(key))
		return true
	})
	line = fmt.Appendf(line, "| offset: %d %s: %d keySize: %d valueSize: %d sequence: %d headerKeys: [%s]",
		r.Offset, timestampType(b), r.Timestamp, size(r.Key), size(r.Value), sequence, strings.Join(headers, ","))
	if !b.Control() {
		return line
	}
	kind, epoch, ok := record.ParseMarker(r)
	if !ok {
		return append(line, " controlType: UNKNOWN(-1)"...)
	}
	return fmt.Appendf(line, " endTxnMarker: %s coordinatorEpoch: %d", []string{"ABORT", "COMMIT"}[kind&1], epoch)
}

func (t *dumpTool) appendContents(line []byte, r *record.Record) ([]byte, error) {
	prefix := " "
	if t.bare.Given() {
		prefix = "| "
	}
	if flags.Given(t.offsets, t.txns, t.shares) > 0 {
		return t.appendCoordinated(line, prefix, r)
	}
	var err error
	if r.Key != nil {
		if line, err = t.keyOf(append(line, prefix+"key: "...), r.Key); err != nil {
			return line, err
		}
		prefix = " "
	}
	if r.Value != nil {
		line, err = t.valueOf(append(line, prefix+"payload: "...), r.Value)
	}
	return line, err
}

// appendCoordinated appends a record of a coordinator as JSON.
func (t *dumpTool) appendCoordinated(line []byte, prefix string, r *record.Record) ([]byte, error) {
	if r.Key == nil {
		return line, javaError("java.lang.RuntimeException",
			fmt.Sprintf("Failed to decode message at offset %d using the specified decoder (message had a missing key)",
				r.Offset))
	}
	coordinator := "groups"
	switch {
	case t.offsets.Given():
	case t.txns.Given():
		coordinator = "transactions"
	default:
		coordinator = "shares"
	}
	key, value := stored.DumpText(coordinator, r.Offset, r.Key, r.Value)
	line = append(line, prefix+"key: "+key...)
	if value != "" {
		line = append(line, " payload: "+value...)
	}
	return line, nil
}

func (t *dumpTool) dumpIndex(name string) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	points, err := wal.DecodeIndex(text)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", name, err)
	case len(points) == 0:
		fmt.Fprintf(t.out, "%s is empty.\n", name)
	case t.sanity.Given():
		fmt.Fprintf(t.out, "%s passed sanity check.\n", name)
	case !t.verify.Given():
		for _, p := range points {
			fmt.Fprintf(t.out, "offset: %d position: %d\n", p.Offset, p.Position)
		}
	}
	return nil
}

func (t *dumpTool) dumpAborted(name string) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	_, txns, err := wal.DecodeAborted(text)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	for _, a := range txns {
		fmt.Fprintf(t.out, "version: 0 producerId: %d firstOffset: %d lastOffset: %d\n",
			a.ProducerID, a.FirstOffset, a.LastOffset)
	}
	return nil
}
