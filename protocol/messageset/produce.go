package messageset

import (
	"errors"
	"fmt"

	"weir/protocol"
	"weir/protocol/record"
)

// IsSet reports whether the records of a request are a message set, and not a batch.
func IsSet(records []byte) bool {
	return len(records) > posMagic && records[posMagic] < 2
}

// ToBatch converts the message set of a Produce request into a batch with the same compression. It
// implements record.Convert, and returns the errors of Kafka 3.9 (LogValidator,
// AbstractLegacyRecordBatch).
//
// A compressed set may decompress to at most 64 MiB or 16 times max.message.bytes, whichever is
// larger, as for batches.
func ToBatch(set []byte, o *record.Options) ([]byte, *record.Error) {
	var first message
	rest, verr := parseNext(&first, set, o)
	if verr != nil {
		return nil, verr
	}
	batch := record.Builder{Codec: first.codec(), LogAppendTime: first.hasAppendTime()}
	if first.codec() == record.Uncompressed {
		verr = addPlain(&batch, &first, rest, o)
	} else {
		verr = addCompressed(&batch, &first, rest, o)
	}
	if verr != nil {
		return nil, verr
	}
	return batch.Bytes(), nil
}

func refuse(code protocol.Code, format string, args ...any) *record.Error {
	return record.NewError(code, fmt.Sprintf(format, args...))
}

// parseNext parses the next message of a request, and checks its size.
func parseNext(m *message, run []byte, o *record.Options) (rest []byte, _ *record.Error) {
	rest, kind := m.parse(run)
	switch {
	case kind == incomplete:
		return nil, refuse(protocol.InvalidRecord, "no message in %d bytes", len(run))
	case kind == corrupt:
		return nil, refuse(protocol.CorruptMessage, "a message has a wrong size or CRC")
	case kind == malformed:
		return nil, refuse(protocol.InvalidRecord, "a message is malformed")
	case len(run)-len(rest) > int(o.MaxMessageBytes):
		return nil, refuse(protocol.MessageTooLarge, "a message of %d bytes exceeds the limit of %d",
			len(run)-len(rest), o.MaxMessageBytes)
	}
	return rest, nil
}

// addPlain adds the messages of a set without compression. Like Kafka, it ignores an incomplete
// message at the end.
func addPlain(
	batch *record.Builder, m *message, rest []byte, o *record.Options,
) (verr *record.Error) {
	magic := m.magic
	for {
		switch {
		case m.magic != magic:
			return refuse(protocol.InvalidRecord, "messages of the formats %d and %d in one set",
				magic, m.magic)
		case m.codec() != record.Uncompressed:
			return refuse(protocol.InvalidRecord, "a compressed message after others")
		}
		batch.Add(m.timestamp, m.key, m.value)
		_, kind := new(message).parse(rest)
		switch {
		case kind == incomplete:
			return nil
		case !IsSet(rest):
			return refuse(protocol.InvalidRecord, "a batch after a message of format %d", magic)
		}
		if rest, verr = parseNext(m, rest, o); verr != nil {
			return verr
		}
	}
}

// addCompressed adds the messages that are compressed in the value of a message.
func addCompressed(
	batch *record.Builder, wrapper *message, rest []byte, o *record.Options,
) *record.Error {
	switch codec := wrapper.codec(); {
	case codec == record.Zstd:
		return refuse(protocol.InvalidRecord, "zstd in a message of format %d", wrapper.magic)
	case !codec.Valid():
		return refuse(protocol.UnknownServerError, "compression codec %d", codec)
	case wrapper.value == nil:
		return refuse(protocol.InvalidRecord, "a compressed message without a value")
	}
	if _, kind := new(message).parse(rest); kind != incomplete {
		return refuse(protocol.InvalidRecord, "more than one compressed message")
	}
	value := wrapper.value
	if wrapper.codec() == record.LZ4 && wrapper.magic == 0 {
		value = fixLZ4(value)
	}
	run, release, err := record.Decompress(wrapper.codec(), value, o.MaxDecompressed())
	if errors.Is(err, record.ErrTooLarge) {
		return refuse(protocol.MessageTooLarge, "%d bytes decompress to more than %d",
			len(value), o.MaxDecompressed())
	}
	if err != nil {
		return refuse(protocol.UnknownServerError, "%v", err)
	}
	defer release()
	return addInner(batch, wrapper, run)
}

// addInner adds the messages of a decompressed run.
func addInner(batch *record.Builder, wrapper *message, run []byte) *record.Error {
	var m message
	for {
		rest, kind := m.parse(run)
		if kind == incomplete {
			break
		}
		switch {
		case kind == corrupt:
			return refuse(protocol.CorruptMessage, "a compressed message has a wrong size or CRC")
		case kind == malformed:
			return refuse(protocol.InvalidRecord, "a compressed message is malformed")
		case m.codec() != record.Uncompressed:
			return refuse(protocol.InvalidRecord, "a compressed message within another")
		case m.magic != wrapper.magic:
			return refuse(protocol.InvalidRecord, "a message of format %d within one of format %d",
				m.magic, wrapper.magic)
		}
		timestamp := m.timestamp
		if wrapper.hasAppendTime() {
			timestamp = wrapper.timestamp
		}
		batch.Add(timestamp, m.key, m.value)
		run = rest
	}
	if batch.Count() == 0 {
		return refuse(protocol.InvalidRecord, "a compressed message without messages in it")
	}
	return nil
}
