package serde

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/internal/net/httpmemory"
)

const (
	// maxMemory limits what a value in Protobuf may take in memory, and as JSON. An empty message
	// has two bytes in the data, but JSON names all its fields.
	maxMemory = 256 << 20
	// messageMemory is about what the library needs for a message without fields.
	messageMemory = 250
	// maxAny limits messages of the type Any in each other: each has a copy of those inside.
	maxAny = 10
)

// sizer estimates what a message takes in memory before it is decoded.
type sizer struct {
	types *protobufTypes
	left  int // bytes that may still be used
	any   int // messages of the type Any around the current one
}

// addMessage adds a message. Data that is no message is left to the library.
func (s *sizer) addMessage(m protoreflect.MessageDescriptor, data []byte, depth int) error {
	if depth > maxNesting {
		return errors.New("messages are nested too deeply")
	}
	s.left -= messageMemory + len(data)
	fields := m.Fields()
	for i := range fields.Len() {
		s.left -= len(fields.Get(i).JSONName()) + len(`"":"",`)
	}
	if s.left < 0 {
		return fmt.Errorf("its messages would need more than %d MB", httpmemory.Scale(maxMemory)>>20)
	}
	if m.FullName() == googlePackage+".Any" {
		return s.addAny(data, depth)
	}
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return nil
		}
		data = data[n:]
		size := protowire.ConsumeFieldValue(number, kind, data)
		if size < 0 {
			return nil
		}
		f := fields.ByNumber(number)
		if f != nil && f.Message() != nil {
			if err := s.addMessage(f.Message(), readContent(number, kind, data), depth+1); err != nil {
				return err
			}
		}
		data = data[size:]
	}
	return nil
}

// readContent returns the data of the message at the beginning of data.
func readContent(number protowire.Number, kind protowire.Type, data []byte) []byte {
	content := []byte(nil)
	switch kind {
	case protowire.BytesType:
		content, _ = protowire.ConsumeBytes(data)
	case protowire.StartGroupType:
		content, _ = protowire.ConsumeGroup(number, data)
	}
	return content
}

// addAny adds the message in a field of the type Any.
func (s *sizer) addAny(data []byte, depth int) error {
	var url string
	var value []byte
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return nil
		}
		data = data[n:]
		size := protowire.ConsumeFieldValue(number, kind, data)
		if size < 0 {
			return nil
		}
		switch number {
		case 1:
			url = string(readContent(number, kind, data))
		case 2:
			value = readContent(number, kind, data)
		}
		data = data[size:]
	}
	inner, err := s.types.FindMessageByURL(url)
	if err != nil {
		return fmt.Errorf("it has a message of type %.200q, which is not in the schema", url)
	}
	s.any++
	defer func() { s.any-- }()
	if s.any > maxAny {
		return errors.New("messages of the type google.protobuf.Any are nested too deeply")
	}
	return s.addMessage(inner.Descriptor(), value, depth+1)
}
