package record

import (
	"encoding/binary"
	"errors"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/snappy"
)

// xerialMagic starts the stream format of snappy-java: a header of 16 bytes, then blocks with a
// 32-bit size. Several streams may follow each other.
const xerialMagic = "\x82SNAPPY\x00"

const (
	xerialHeader = 16
	xerialBlock  = 32 << 10 // the default block size of snappy-java, which Kafka uses
)

// maxSnappyRatio exceeds the compression ratio of any snappy block: an element of three bytes
// copies at most 64 bytes.
const maxSnappyRatio = 22

// beginsXerial reports whether b begins with the header of a stream. No block has that size.
func beginsXerial(b []byte) bool {
	return len(b) >= xerialHeader && string(b[:len(xerialMagic)]) == xerialMagic
}

var errSnappy = errors.New("corrupt block")

// unsnappy decompresses the stream format of the Java client, or a single block without framing, as
// librdkafka and old versions of sarama send it.
func unsnappy(dst, src []byte, limit int) ([]byte, error) {
	start := len(dst)
	if !beginsXerial(src) {
		out, err := unsnappyBlock(dst, src, limit)
		if err != nil {
			return dst[:start], err
		}
		return out, nil
	}
	for len(src) > 0 {
		if beginsXerial(src) {
			src = src[xerialHeader:]
			continue
		}
		if len(src) < 4 {
			return dst[:start], corruptError(Snappy, errSnappy)
		}
		n := int64(binary.BigEndian.Uint32(src))
		if src = src[4:]; n > int64(len(src)) {
			return dst[:start], corruptError(Snappy, errSnappy)
		}
		out, err := unsnappyBlock(dst, src[:n], limit-(len(dst)-start))
		if err != nil {
			return dst[:start], err
		}
		dst = out
		src = src[n:]
	}
	return dst, nil
}

func unsnappyBlock(dst, src []byte, limit int) ([]byte, error) {
	n, err := s2.DecodedLen(src)
	if err != nil || n > maxSnappyRatio*len(src) {
		return dst, corruptError(Snappy, errSnappy)
	}
	if n > limit {
		return dst, ErrTooLarge
	}
	dst = growCapacity(dst, n)
	// The other decoders of the library accept S2's extensions, which other clients cannot read.
	out, err := snappy.DecodeStrict(dst[len(dst):len(dst)+n], src)
	if err != nil || len(out) != n {
		return dst, corruptError(Snappy, errSnappy)
	}
	return dst[:len(dst)+n], nil
}

// snappyTo writes the stream format of the Java client.
func snappyTo(dst, src []byte) []byte {
	dst = append(dst, xerialMagic...)
	dst = append(dst, 0, 0, 0, 1, 0, 0, 0, 1) // the version and the lowest compatible version
	for len(src) > 0 {
		block := src[:min(len(src), xerialBlock)]
		src = src[len(block):]
		dst = growCapacity(dst, 4+s2.MaxEncodedLen(len(block)))
		at := len(dst)
		out := s2.EncodeSnappy(dst[at+4:cap(dst)], block)
		binary.BigEndian.PutUint32(dst[at:at+4], uint32(len(out)))
		dst = dst[:at+4+len(out)]
	}
	return dst
}
