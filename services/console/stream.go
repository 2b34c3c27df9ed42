package console

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client/fetch"
	"weir/protocol/record"
)

// stream reads a batch from the connection to a broker, bit by bit. It is for batches that are too
// large for memory: kgo always reads a whole response. Only verify checks the CRC.
type stream struct {
	conn     net.Conn
	response *bufio.Reader    // the response
	batch    record.Batch     // the header
	state    fetch.TxnState   // of the batch's records
	stored   io.LimitedReader // what is left of the batch after its header
	crc      hash.Hash32      // of what was read of the batch
	body     io.Closer        // the decompressor of the batch
	records  *bufio.Reader    // what it returns
	field    io.LimitedReader // what is left of the field that was read last
}

// stall is how long a download waits for the next bytes.
const stall = time.Minute

// errDiverted ends kgo's use of a connection. kgo does not try again after it.
var errDiverted = errors.New("the response is read elsewhere")

// diverted is a connection of kgo that gives itself away when the response to a Fetch request
// comes.
type diverted struct {
	net.Conn
	taker   chan<- *diverted
	version atomic.Int32 // of the Fetch request that was sent, 0 for none
	gone    atomic.Bool  // kgo has no more say
	left    int          // bytes of the response that kgo reads now
}

// Write implements net.Conn. kgo writes a request at once: its size, the key of the API, and the
// version.
func (d *diverted) Write(p []byte) (int, error) {
	if len(p) >= 8 && kmsg.Key(binary.BigEndian.Uint16(p[4:])) == kmsg.Fetch {
		d.version.Store(int32(binary.BigEndian.Uint16(p[6:])))
	}
	return d.Conn.Write(p)
}

// Read implements net.Conn. It returns no bytes of two responses at once.
func (d *diverted) Read(p []byte) (int, error) {
	if d.left > 0 {
		n, err := d.Conn.Read(p[:min(len(p), d.left)])
		d.left -= n
		return n, err
	}
	if d.version.Load() > 0 && d.gone.CompareAndSwap(false, true) {
		select {
		case d.taker <- d:
		default: // there is one already
			d.Conn.Close()
		}
	}
	if d.gone.Load() {
		return 0, errDiverted
	}
	if _, err := io.ReadFull(d.Conn, p[:4]); err != nil { // kgo reads into a buffer of 4 KiB
		return 0, err
	}
	d.left = int(binary.BigEndian.Uint32(p))
	return 4, nil
}

// Close implements net.Conn.
func (d *diverted) Close() error {
	if d.gone.Load() {
		return nil
	}
	return d.Conn.Close()
}

// SetReadDeadline implements net.Conn. kgo calls it once more after an error.
func (d *diverted) SetReadDeadline(t time.Time) error {
	if d.gone.Load() {
		return nil
	}
	return d.Conn.SetReadDeadline(t)
}

// visit calls see with a stream that has read the header of the batch with an offset. It connects
// as the user of c.
func (c *recordReader) visit(
	ctx context.Context, t kadm.TopicDetail, partition int32, offset int64, read func(*stream) error,
) error {
	// Only a read_committed response lists aborted transactions, and it ends at the first open one.
	err := c.visitIsolated(ctx, t, partition, offset, true, read)
	if errors.Is(err, errNoBatch) {
		err = c.visitIsolated(ctx, t, partition, offset, false, read)
	}
	return err
}

var errNoBatch = errors.New("the broker returned no records")

func (c *recordReader) visitIsolated(
	ctx context.Context, t kadm.TopicDetail, partition int32, offset int64, committed bool, read func(*stream) error,
) error {
	dial, ok := c.Client.Client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	if !ok {
		return errors.New("the client has no function to connect")
	}
	diversion := make(chan *diverted, 1)
	copied, err := kgo.NewClient(append(slices.Clone(c.Client.Client.Opts()),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &diverted{Conn: conn, taker: diversion}, nil
		}))...)
	if err != nil {
		return err
	}
	defer copied.Close()
	req := fetch.NewReader(c.Client, t, fetch.ReadMarked).FetchRequest([]fetch.Span{{Partition: partition, From: offset}},
		committed, 0)
	_, err = copied.Broker(int(t.Partitions[partition].Leader)).Request(ctx, req)
	select {
	case d := <-diversion:
		s := &stream{conn: d.Conn, response: bufio.NewReaderSize(d.Conn, 64<<10)}
		defer s.close()
		end, ok := ctx.Deadline()
		if !ok {
			end = time.Now().Add(patience)
		}
		if err = s.conn.SetReadDeadline(end); err == nil {
			err = s.begin(d.version.Load(), committed)
		}
		if err != nil {
			return err
		}
		return read(s)
	default:
		return err
	}
}

// close ends the connection, whatever is left to read.
func (s *stream) close() {
	if s.body != nil {
		s.body.Close()
	}
	s.conn.Close()
}

// begin reads the response up to the end of the header of its first batch.
func (s *stream) begin(version int32, committed bool) error {
	if version < 12 {
		return errors.New("the broker is too old for a stream")
	}
	var err error
	skip := func(n int) {
		if err == nil {
			_, err = s.response.Discard(n)
		}
	}
	length := func() int { // of an array, a text or bytes
		var n uint64
		if err == nil {
			n, err = binary.ReadUvarint(s.response)
		}
		return int(min(n, 1<<31)) - 1
	}
	code := func() {
		var b [2]byte
		if err == nil {
			_, err = io.ReadFull(s.response, b[:])
		}
		if err == nil {
			err = kerr.ErrorForCode(int16(binary.BigEndian.Uint16(b[:])))
		}
	}
	skip(4 + 4 + 1 + 4) // size, correlation id, no tags, throttle time
	code()
	skip(4) // session
	if length() != 1 && err == nil {
		return errors.New("the broker returned no partition")
	}
	if version == 12 {
		skip(length())
	} else {
		skip(16)
	}
	if length() != 1 && err == nil {
		return errors.New("the broker returned no partition")
	}
	skip(4)
	code()
	skip(3 * 8)                  // high watermark, last stable offset, first offset
	aborted := map[int64]int64{} // the first offset of the earliest transaction, by producer id
	for n := length(); n > 0 && err == nil; n-- {
		var txn struct{ Producer, First int64 }
		err = binary.Read(s.response, binary.BigEndian, &txn)
		if first, ok := aborted[txn.Producer]; !ok || txn.First < first {
			aborted[txn.Producer] = txn.First
		}
		skip(1)
	}
	skip(4) // the preferred replica
	if length() < record.HeaderSize && err == nil {
		return errNoBatch
	}
	s.batch = make(record.Batch, record.HeaderSize)
	if err == nil {
		_, err = io.ReadFull(s.response, s.batch)
	}
	if err == nil && (s.batch.Magic() != 2 || s.batch.Size() < record.HeaderSize) {
		err = errors.New("the batch has an old format")
	}
	switch first, ok := aborted[s.batch.ProducerID()]; {
	case !s.batch.Transactional():
	case !committed:
		s.state = fetch.Uncommitted
	case ok && first <= s.batch.BaseOffset():
		s.state = fetch.Aborted
	}
	return err
}

// seek moves to the key of the record at an offset, and returns the time of the record.
func (s *stream) seek(offset int64) (time.Time, error) {
	s.crc = crc32.New(crc32.MakeTable(crc32.Castagnoli))
	s.crc.Write(s.batch[crcCoversFrom:])
	s.stored = io.LimitedReader{R: io.TeeReader(s.response, s.crc), N: int64(s.batch.Size() - record.HeaderSize)}
	body, err := s.batch.Codec().Reader(&s.stored)
	if err != nil {
		return time.Time{}, err
	}
	s.body, s.records = body, bufio.NewReaderSize(body, 64<<10)
	for range s.batch.Count() {
		size, err := binary.ReadVarint(s.records)
		if err != nil {
			return time.Time{}, err
		}
		head := &counted{Reader: s.records}
		_, err = head.ReadByte() // attributes
		after, err2 := binary.ReadVarint(head)
		delta, err3 := binary.ReadVarint(head)
		if err := errors.Join(err, err2, err3); err != nil {
			return time.Time{}, err
		}
		if s.batch.BaseOffset()+delta == offset {
			ms := s.batch.FirstTimestamp() + after
			if s.batch.LogAppendTime() {
				ms = s.batch.MaxTimestamp()
			}
			return time.UnixMilli(ms), nil
		}
		if _, err := io.CopyN(io.Discard, s.records, size-head.n); err != nil {
			return time.Time{}, err
		}
	}
	if err := s.verify(&s.stored); err != nil {
		return time.Time{}, err
	}
	return time.Time{}, notFound("There is no record at offset %d: it was removed by compaction.", offset)
}

// crcCoversFrom is the position of the first byte of a batch that its CRC covers.
const crcCoversFrom = 21

// verify reads the rest of the batch after seek, and checks its CRC. rest reads from s.stored.
func (s *stream) verify(rest io.Reader) error {
	if _, err := io.Copy(io.Discard, rest); err != nil {
		return err
	}
	if s.stored.N > 0 {
		return io.ErrUnexpectedEOF
	}
	if s.crc.Sum32() != s.batch.CRC() {
		return &failure{http.StatusBadGateway,
			fmt.Sprintf("The batch at offset %d is damaged: it fails its CRC check.", s.batch.BaseOffset())}
	}
	return nil
}

// counted counts the bytes that are read one by one.
type counted struct {
	*bufio.Reader
	n int64
}

// ReadByte implements io.ByteReader.
func (c *counted) ReadByte() (byte, error) {
	c.n++
	return c.Reader.ReadByte()
}

// number reads the number after the last field.
func (s *stream) number() (int64, error) {
	if s.field.N > 0 {
		if _, err := io.Copy(io.Discard, &s.field); err != nil {
			return 0, err
		}
	}
	return binary.ReadVarint(s.records)
}

// read moves to the next field of a record: the key, then the value. size is -1 for null.
func (s *stream) read() (size int64, field io.Reader, err error) {
	size, err = s.number()
	s.field = io.LimitedReader{R: s.records, N: max(0, size)}
	return size, &s.field, err
}

// beginning reads at most most bytes of the next field, without a part of a character at the end.
// size is that of the whole field, -1 for null.
func (s *stream) beginning(most int) (data []byte, size int64, err error) {
	size, field, err := s.read()
	if err != nil || size < 0 {
		return nil, size, err
	}
	data = make([]byte, min(size, int64(most)))
	if _, err = io.ReadFull(field, data); err != nil || int64(len(data)) == size {
		return data, size, err
	}
	for i := len(data) - 1; i >= max(0, len(data)-utf8.UTFMax); i-- {
		if utf8.RuneStart(data[i]) {
			if !utf8.FullRune(data[i:]) {
				data = data[:i]
			}
			break
		}
	}
	return data, size, nil
}
