package record

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"

	"weir/internal/sys/budget"
	"weir/protocol"
)

// Options contains the parameters of Validate: properties of the Produce request and of the topic.
// A MaxMessageBytes of 0 refuses all batches.
type Options struct {
	ProduceVersion int16 // version of the Produce request
	// The broker itself appends the records, so control batches and any base offset are allowed.
	Internal        bool
	Compacted       bool // cleanup.policy includes compact, so every record needs a key
	Topic           string
	Partition       int32 // Topic and Partition are used only in error messages
	LogAppendTime   bool  // message.timestamp.type
	NowMs           int64
	BeforeMaxMs     int64 // message.timestamp.before.max.ms
	AfterMaxMs      int64 // message.timestamp.after.max.ms
	MaxMessageBytes int32 // max.message.bytes: the size limit of a batch in the log
	// max.decompressed.message.bytes: the size limit of a record in a compressed batch; 0 means
	// none.
	MaxRecordBytes int32
	Target         Target // compression.type
	Convert        Convert
}

// Convert converts records of message format v0 or v1 into a batch of format v2, which Validate
// then checks. Requests before Produce v3 need it; they are refused if it is nil.
type Convert func(recs []byte, o *Options) ([]byte, *Error)

// Target tells how to compress batches in the log. The zero value keeps the compression of the
// producer.
type Target struct {
	Recompress bool
	Codec      Codec
	Level      int // compression level for batches that use another codec
}

// ParseTarget parses compression.type and the compression levels. The error wraps ErrMalformed.
func ParseTarget(compressionType string, gzipLevel, lz4Level, zstdLevel int) (Target, error) {
	if compressionType == "producer" {
		return Target{}, nil
	}
	c, err := ParseCodec(compressionType)
	if err != nil {
		return Target{}, err
	}
	level := [...]int{
		Uncompressed: 0,
		Gzip:         gzipLevel,
		Snappy:       0,
		LZ4:          lz4Level,
		Zstd:         zstdLevel,
	}[c]
	return Target{Recompress: true, Codec: c, Level: level}, nil
}

// RecordError tells why a record of a batch was refused.
type RecordError = protocol.RecordError

// Error tells why a record set was refused. Message is for the client; as in Kafka, it is empty if
// the error does not concern single records. Records has at most MaxRecordErrors elements.
type Error struct {
	Code    protocol.Code
	Message string
	Records []RecordError
	// Early reports that Kafka finds the error before it looks for the partition
	// (ProduceRequest.validateRecords).
	Early  bool
	detail string
}

// Error returns the code and the details, for logs.
func (e *Error) Error() string { return e.Code.String() + ": " + e.detail }

// Detail returns the details. It uses Kafka's wording where Kafka sends the details to clients.
func (e *Error) Detail() string { return e.detail }

// Unwrap returns the code.
func (e *Error) Unwrap() error { return e.Code }

// MaxRecordErrors bounds the list of refused records in a response.
//
// Differs from Kafka: a Produce response lists at most 1,000 rejected records. Kafka lists all.
const MaxRecordErrors = 1000

// MaxDecompressed returns how many bytes a compressed batch may decompress to.
func (o *Options) MaxDecompressed() int {
	return min(o.configuredDecompressed(), mostDecompressed())
}

func (o *Options) configuredDecompressed() int { return max(64<<20, 16*int(o.MaxMessageBytes)) }

// NewError returns an error for a whole record set, with details for the log.
func NewError(c protocol.Code, detail string) *Error { return &Error{Code: c, detail: detail} }

func refuse(c protocol.Code, format string, args ...any) *Error {
	return &Error{Code: c, detail: fmt.Sprintf(format, args...)}
}

// encoderBytes is about the memory of a compressor.
const encoderBytes = 1 << 20

// minLength is the smallest valid length of any message format, that of v0.
const minLength = 14

// Validate checks the record set of one partition in a Produce request. It performs the same checks
// as Kafka's leader (ProduceRequest.validateRecords, UnifiedLog.analyzeAndValidateRecords and
// LogValidator) in the same order, because the order determines the error code.
//
// out is recs without data after the batch. It is changed in place (timestamp type, largest
// timestamp, CRC), or newly allocated if the records had to be compressed again. The offsets in set
// start at 0; use Assign and Set.At to set the final ones. After an error, recs may be partly
// changed.
//
// A compressed batch may decompress to at most 64 MiB or 16 times MaxMessageBytes, whichever is
// larger. Beyond that the error is MESSAGE_TOO_LARGE, which makes producers split the batch.
//
// Differs from Kafka:
//   - A compressed batch may decompress to at most 64 MiB or 16 times max.message.bytes, whichever
//     is larger, and to less under a memory limit. Kafka has no such limit.
//   - Wrong offset deltas in uncompressed batches are corrected. Kafka keeps them.
//   - A wrong length of a compressed record, or excess bits in a varint, is INVALID_RECORD. Kafka
//     ignores both.
func Validate(recs []byte, o Options) (out []byte, set Set, verr *Error) {
	b, verr := onlyBatch(recs, &o)
	if verr != nil {
		verr.Early = true
		return nil, Set{}, verr
	}
	if verr = checkHeader(b, &o); verr != nil {
		return nil, Set{}, verr
	}
	limit := o.MaxDecompressed()
	data, buf, err := openBodyGated(b, limit)
	if err == ErrTooLarge {
		verr = refuse(protocol.MessageTooLarge, "a batch of %d bytes decompresses to more than %d", len(b), limit)
		if limit < o.configuredDecompressed() {
			verr.Message = fmt.Sprintf("%s, the most that the broker's memory limit of %s allows", verr.detail,
				budget.Process().Limits.DescribeMemory())
		}
		return nil, Set{}, verr
	}
	if err != nil {
		// Kafka's decoders throw a plain KafkaException here, which has no error code of
		// its own.
		return nil, Set{}, refuse(protocol.UnknownServerError, "%v", err)
	}
	defer buf.close()
	s := recordScan{b: b, min: -1, max: -1}
	if verr = s.scanRecords(&o, data); verr != nil {
		return nil, Set{}, verr
	}
	target := b.Codec()
	if o.Target.Recompress && !(b.Control() && target == Uncompressed) {
		target = o.Target.Codec
	}
	if s.renumber || target != b.Codec() {
		if buf == nil { // otherwise, its reservation limits how many encoders run
			lease := budget.Process().Work.Hold(len(data) + encoderBytes)
			defer lease.Release()
		}
		if b, verr = s.rebuildBatch(&o, data, target); verr != nil {
			return nil, Set{}, verr
		}
	}
	if o.LogAppendTime {
		s.max = o.NowMs
		b.SetAppendTime(s.max)
	} else {
		b.SetMaxTimestamp(s.max)
	}
	set = Set{
		Next:               b.NextOffset(),
		MaxTimestamp:       s.max,
		MaxTimestampOffset: b.LastOffset(),
		LeaderEpoch:        -1,
		Records:            b.Count(),
	}
	set.Base = b.BaseOffset()
	if s.max < 0 {
		set.MaxTimestampOffset = -1
	}
	return b, set, nil
}

// splitBatch splits the first batch of any message format off b. Like Kafka's
// ByteBufferLogInputStream, it treats data that is too short as no batch, not as an invalid one.
func splitBatch(b []byte) (batch, rest []byte, verr *Error) {
	if len(b) < lengthOverhead {
		return nil, nil, nil
	}
	n := Batch(b).int32At(posLength)
	if n < minLength {
		return nil, nil, refuse(protocol.CorruptMessage,
			"Record size %d is less than the minimum record overhead (%d)", n, minLength)
	}
	if len(b) <= posMagic {
		return nil, nil, nil
	}
	if m := Batch(b).Magic(); m < 0 || m > 2 {
		return nil, nil, refuse(protocol.CorruptMessage, "Invalid magic found in record: %d", m)
	}
	end := int64(n) + lengthOverhead
	switch {
	case end > math.MaxInt32: // in Java the sum overflows
		return nil, nil, refuse(protocol.UnknownServerError, "batch length %d", n)
	case end > int64(len(b)):
		return nil, nil, nil
	}
	return b[:end:end], b[end:], nil
}

// Transactional reports whether the first batch of a record set is transactional. Kafka finds the
// returned error at the same early stage, and refuses the whole request.
func Transactional(recs []byte) (bool, *Error) {
	first, _, verr := splitBatch(recs)
	if verr != nil || first == nil {
		return false, verr
	}
	return Batch(first).Magic() == 2 && Batch(first).Transactional(), nil
}

// CheckSet returns an error if Kafka could not read the batches of a record set at all. Kafka has
// no code for this error and refuses the whole request.
func CheckSet(recs []byte, produceVersion int16) *Error {
	_, verr := onlyBatch(recs, &Options{ProduceVersion: produceVersion})
	if verr != nil && verr.Code == protocol.UnknownServerError {
		return verr
	}
	return nil
}

// onlyBatch returns the single batch of format v2 that a request of version 3 and later may
// contain.
func onlyBatch(recs []byte, o *Options) (Batch, *Error) {
	first, rest, verr := splitBatch(recs)
	if verr != nil {
		return nil, verr
	}
	if first == nil {
		return nil, refuse(protocol.InvalidRecord, "no batch in %d bytes", len(recs))
	}
	b := Batch(first)
	if m := b.Magic(); m != 2 {
		return convertOldFormat(recs, m, o)
	}
	if o.ProduceVersion < 7 && !o.Internal {
		switch c := b.Codec(); {
		case c == Zstd:
			return nil, refuse(protocol.UnsupportedCompressionType, "zstd in Produce v%d",
				o.ProduceVersion)
		case !c.Valid():
			return nil, unknownCodecError(c)
		}
	}
	next, _, verr := splitBatch(rest)
	if verr != nil {
		return nil, verr
	}
	if next != nil {
		return nil, refuse(protocol.InvalidRecord, "more than one batch")
	}
	return b, nil
}

// unknownCodecError refuses an unknown codec. Kafka has no code for this: it throws an
// IllegalArgumentException.
func unknownCodecError(c Codec) *Error {
	return refuse(protocol.UnknownServerError, "compression codec %d", c)
}

// convertOldFormat passes records of an old format to o.Convert.
func convertOldFormat(recs []byte, magic int8, o *Options) (Batch, *Error) {
	switch {
	case o.ProduceVersion >= 3:
		return nil, refuse(protocol.InvalidRecord, "magic %d in Produce v%d", magic,
			o.ProduceVersion)
	case o.Convert == nil:
		return nil, refuse(protocol.UnsupportedForMessageFormat, "magic %d", magic)
	}
	own := *o // an argument of an unknown function escapes to the heap
	recs, verr := o.Convert(recs, &own)
	if verr != nil {
		return nil, verr
	}
	b, rest, err := Next(recs)
	if err != nil || len(rest) > 0 {
		return nil, refuse(protocol.UnknownServerError, "converted to no batch: %v", err)
	}
	return b, nil
}

// checkHeader checks the header of a batch.
func checkHeader(b Batch, o *Options) *Error {
	size := len(b)
	if size >= posBaseOffset+8 && b.BaseOffset() != 0 && !o.Internal {
		return refuse(protocol.InvalidRecord, "base offset %d, not 0", b.BaseOffset())
	}
	if size > int(o.MaxMessageBytes) {
		return refuse(protocol.MessageTooLarge, "a batch of %d bytes exceeds the limit of %d",
			size, o.MaxMessageBytes)
	}
	if size < HeaderSize {
		return refuse(protocol.CorruptMessage, "a batch of %d bytes", size)
	}
	if !b.CheckCRC() {
		return refuse(protocol.CorruptMessage, "stored CRC %08x", b.CRC())
	}
	if !b.Codec().Valid() {
		return unknownCodecError(b.Codec())
	}
	base := b.BaseOffset()
	last := b.LastOffsetDelta()
	count := b.Count()
	switch {
	case last < 0 || base < 0 || base > math.MaxInt64-1-int64(last):
		return refuse(protocol.InvalidRecord, "offsets from %d with last offset delta %d", base,
			last)
	case count <= 0:
		return refuse(protocol.InvalidRecord, "count %d", count)
	case int64(last)+1 != int64(count):
		return refuse(protocol.InvalidRecord, "last offset delta %d with count %d", last, count)
	case o.Internal:
		return nil
	case b.Control():
		return refuse(protocol.InvalidRecord, "a control batch from a client")
	case b.ProducerID() >= 0 && b.BaseSequence() < 0:
		return refuse(protocol.InvalidRecord, "base sequence %d of producer id %d",
			b.BaseSequence(), b.ProducerID())
	}
	return nil
}

// lookAhead is how far ahead of the current record data is loaded into the CPU cache. The CPU
// cannot predict these addresses, as the position of a record is known only after the previous one
// has been parsed.
const lookAhead = 2 << 10

// recordScan is the state of one pass over the records of a batch.
type recordScan struct {
	b        Batch
	min, max int64 // smallest and largest timestamp so far, starting at -1
	renumber bool  // an offset delta differs from the record's index
	ahead    byte  // only keeps the compiler from removing the loads ahead
	refused  int   // number of refused records
	badTime  bool  // a refused record has an invalid timestamp
	errs     []RecordError
}

func (s *recordScan) scanRecords(o *Options, data []byte) *Error {
	b := s.b
	count := b.Count()
	first := b.FirstTimestamp()
	appended := b.LogAppendTime()
	limit := int32(math.MaxInt32)
	if o.MaxRecordBytes > 0 && b.Codec() != Uncompressed {
		limit = o.MaxRecordBytes
	}
	var r skimmed
	records := data
	keyed := true
	renumber := false
	ahead := byte(0)
	low, high := int64(math.MaxInt64), int64(math.MinInt64)
	for i := int32(0); i < count; i++ {
		if len(data) > lookAhead {
			ahead |= data[lookAhead]
		}
		next := r.skimPlain(data)
		if next == 0 {
			next = r.skimRecord(data)
		}
		if next < 0 {
			if b.Codec() == Uncompressed && hasEndlessVarint(data) {
				return refuse(protocol.UnknownServerError,
					"record %d of %d has an unterminated length", i, count)
			}
			return refuse(protocol.InvalidRecord, "record %d of %d is malformed", i, count)
		}
		if r.body > limit {
			return refuse(protocol.InvalidRecord, "record %d is larger than %d bytes", i, limit)
		}
		data = data[next:]
		renumber = renumber || r.offsetDelta != i
		keyed = keyed && r.keyed
		ts := first + r.timestampDelta
		low = min(low, ts)
		high = max(high, ts)
	}
	if len(data) > 0 {
		return refuse(protocol.InvalidRecord, "%d bytes after the last of %d records", len(data),
			count)
	}
	s.ahead = ahead
	if appended {
		low, high = b.MaxTimestamp(), b.MaxTimestamp()
	}
	s.renumber = renumber
	s.min = min(s.min, low)
	s.max = max(s.max, high)
	if appended || o.Compacted && !keyed || !o.LogAppendTime && !o.inTime(low, high) {
		s.checkAll(o, records)
	}
	if s.refused > 0 {
		return s.rejectionError()
	}
	return nil
}

// inTime reports whether all timestamps between low and high are accepted. It returns false if
// these two values do not suffice to tell.
func (o *Options) inTime(low, high int64) bool {
	const far = 1 << 62 // differences between smaller values do not overflow
	return low > -far && high < far && o.NowMs > -far && o.NowMs < far &&
		o.NowMs-low <= o.BeforeMaxMs && high-o.NowMs <= o.AfterMaxMs
}

// checkAll applies the rules of the topic to each record. All records are well formed.
func (s *recordScan) checkAll(o *Options, records []byte) {
	var r skimmed
	first := s.b.FirstTimestamp()
	appended := s.b.LogAppendTime()
	for i := range s.b.Count() {
		records = records[r.skimRecord(records):]
		ts := first + r.timestampDelta
		if appended {
			ts = s.b.MaxTimestamp()
		}
		s.checkRecord(o, i, ts, r.keyed, appended)
	}
}

// hasEndlessVarint reports whether b starts with a varint of more than five bytes. As the size of a
// record in an uncompressed batch, it causes an exception without an error code in Kafka. All other
// defects of a record are INVALID_RECORD.
func hasEndlessVarint(b []byte) bool {
	return len(b) >= 5 && b[0]&b[1]&b[2]&b[3]&b[4]&0x80 != 0
}

// checkRecord applies the rules of the topic to a record.
func (s *recordScan) checkRecord(o *Options, i int32, ts int64, keyed, appended bool) {
	if o.Compacted && !keyed {
		message := ""
		if len(s.errs) < MaxRecordErrors {
			message = fmt.Sprintf("Compacted topic cannot accept message without key in topic "+
				"partition %s-%d", o.Topic, o.Partition)
		}
		s.rejectRecord(i, false, message)
		return
	}
	if !o.LogAppendTime && ts != -1 {
		// The differences overflow in the same way as in Kafka.
		if d := o.NowMs - ts; d > o.BeforeMaxMs || -d > o.AfterMaxMs {
			if len(s.errs) < MaxRecordErrors {
				s.rejectRecord(i, true,
					fmt.Sprintf("timestamp %d is not within [%d, %d]", ts, o.NowMs-o.BeforeMaxMs,
						o.NowMs+o.AfterMaxMs))
			} else {
				s.rejectRecord(i, true, "")
			}
		}
	} else if appended {
		s.rejectRecord(i, true, "a producer must not set the timestamp type to LogAppendTime")
	}
}

func (s *recordScan) rejectRecord(i int32, badTime bool, message string) {
	s.refused++
	s.badTime = s.badTime || badTime
	if len(s.errs) < MaxRecordErrors {
		s.errs = append(s.errs, RecordError{Index: i, Message: message})
	}
}

// rejectionError returns the error for refused records. A single invalid timestamp determines the
// code.
func (s *recordScan) rejectionError() *Error {
	e := &Error{Code: protocol.InvalidRecord, Records: s.errs}
	if s.badTime {
		e.Code = protocol.InvalidTimestamp
		e.Message = "One or more records have been rejected due to invalid timestamp"
	} else {
		e.Message = DescribeRefusals(s.refused, s.errs)
	}
	e.detail = fmt.Sprintf("%d of %d records, the first at %d: %s", s.refused, s.b.Count(),
		s.errs[0].Index, s.errs[0].Message)
	return e
}

// DescribeRefusals returns Kafka's message for a batch of which several records are refused.
func DescribeRefusals(total int, errors []RecordError) string {
	var first []string
	for _, r := range errors[:min(len(errors), 3)] {
		first = append(first,
			fmt.Sprintf("RecordError(batchIndex=%d, message='%s')", r.Index, r.Message))
	}
	return fmt.Sprintf("One or more records have been rejected due to %d record errors in total, "+
		"and only showing the first three errors at most: [%s]", total, strings.Join(first, ", "))
}

// rebuildBatch encodes the batch again from its decompressed records, which scan has accepted, with
// offset deltas 0..n-1.
func (s *recordScan) rebuildBatch(o *Options, data []byte, target Codec) (Batch, *Error) {
	if target == Uncompressed && !s.renumber && HeaderSize+len(data) > int(o.MaxMessageBytes) {
		return nil, refuse(protocol.MessageTooLarge, "a batch of %d bytes without compression",
			HeaderSize+len(data))
	}
	recode := target != Uncompressed || s.b.Codec() != Uncompressed
	if recode {
		// Kafka detects these errors only when it encodes a batch again, and throws
		// exceptions without an error code.
		switch pid := s.b.ProducerID(); {
		case pid == -1 && s.b.Transactional() || pid != -1 && (s.b.ProducerEpoch() == -1 ||
			s.b.BaseSequence() < 0 && !s.b.Control()):
			return nil, refuse(protocol.UnknownServerError, "producer id %d, epoch %d, sequence %d",
				pid, s.b.ProducerEpoch(), s.b.BaseSequence())
		case s.min < -1:
			return nil, refuse(protocol.UnknownServerError, "timestamp %d", s.min)
		case target == s.b.Codec():
			return nil, refuse(protocol.UnknownServerError,
				"offset deltas of a compressed batch are not 0 to %d", s.b.Count()-1)
		}
	}
	if flat := recode && s.b.LogAppendTime(); s.renumber || flat {
		data = s.renumberRecords(data, flat)
	}
	level := DefaultLevel
	if o.Target.Recompress && target == o.Target.Codec {
		level = o.Target.Level
	}
	b := make(Batch, HeaderSize, HeaderSize+len(data)/2)
	copy(b, s.b[:HeaderSize])
	if recode {
		b[posAttributes] = 0
		kept := b[posAttributes+1] & (attrLogAppendTime | attrTransactional | attrControl)
		b[posAttributes+1] = kept | byte(target)
	}
	b = target.Compress(b, data, level)
	if len(b) > int(o.MaxMessageBytes) {
		return nil, refuse(protocol.MessageTooLarge, "a batch of %d bytes when compressed with %s",
			len(b), target)
	}
	binary.BigEndian.PutUint32(b[posLength:], uint32(len(b)-lengthOverhead))
	b.SetCRC()
	return b, nil
}

// renumberRecords copies the records with their index as offset delta. If flat is set, all records
// get the timestamp of the batch, which applied to them before.
func (s *recordScan) renumberRecords(data []byte, flat bool) []byte {
	count := s.b.Count()
	out := make([]byte, 0, len(data)+10*int(count))
	var r rawRecord
	for i := range count {
		data = r.parse(data)
		r.offsetDelta = i
		if flat {
			r.timestampDelta = s.b.MaxTimestamp() - s.b.FirstTimestamp()
		}
		out = r.append(out)
	}
	return out
}
