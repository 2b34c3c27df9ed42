package keystore

import (
	"encoding/asn1"
	"errors"
)

// maxDepth limits how deep the elements of a store are nested. Those of real stores have about 15
// levels.
const maxDepth = 40

var errBER = errors.New("the encoding is malformed")

// parse decodes exactly one value. Some programs, such as Bouncy Castle and Firefox, write stores
// in BER, which encoding/asn1 does not read. So parse converts them to DER.
func parse(data []byte, to any) bool {
	if rest, err := asn1.Unmarshal(data, to); err == nil {
		return len(rest) == 0
	}
	der, rest, err := toDER(data, 0)
	if err != nil || len(rest) > 0 {
		return false
	}
	rest, err = asn1.Unmarshal(der, to)
	return err == nil && len(rest) == 0
}

// header is the beginning of an element: its tag, and the length of its content.
type header struct {
	tag        []byte
	length     int
	indefinite bool // the content ends with two zero bytes
}

const constructed = 0x20

func readHeader(data []byte) (header, []byte, error) {
	n := 1
	if len(data) > 0 && data[0]&0x1f == 0x1f {
		for n < len(data) && data[n]&0x80 != 0 {
			n++
		}
		n++
	}
	if len(data) < n+1 {
		return header{}, nil, errBER
	}
	h := header{tag: data[:n]}
	first := data[n]
	data = data[n+1:]
	switch size := int(first & 0x7f); {
	case first < 0x80:
		h.length = int(first)
	case size == 0:
		h.indefinite = true
		return h, data, nil
	case size > 4 || size > len(data):
		return header{}, nil, errBER
	default:
		for _, b := range data[:size] {
			h.length = h.length<<8 | int(b)
		}
		data = data[size:]
	}
	if h.length < 0 || h.length > len(data) {
		return header{}, nil, errBER
	}
	return h, data, nil
}

// toDER converts the first element of data. It states each length in the shortest form, and joins
// the pieces of strings.
func toDER(data []byte, depth int) (der, rest []byte, err error) {
	h, rest, err := readHeader(data)
	if err != nil || depth > maxDepth {
		return nil, nil, errBER
	}
	if h.tag[0]&constructed == 0 {
		if h.indefinite {
			return nil, nil, errBER
		}
		return appendElement(nil, h.tag, rest[:h.length]), rest[h.length:], nil
	}
	inner := rest
	if !h.indefinite {
		inner, rest = rest[:h.length], rest[h.length:]
	}
	isString := h.tag[0] == constructed|asn1.TagOctetString
	var content []byte
	for {
		if h.indefinite && len(inner) >= 2 && inner[0] == 0 && inner[1] == 0 {
			rest = inner[2:]
			break
		}
		if len(inner) == 0 {
			if h.indefinite {
				return nil, nil, errBER
			}
			break
		}
		var child []byte
		if child, inner, err = toDER(inner, depth+1); err != nil {
			return nil, nil, err
		}
		if isString {
			piece, body, err := readHeader(child)
			if err != nil || piece.tag[0] != asn1.TagOctetString {
				return nil, nil, errBER
			}
			child = body
		}
		content = append(content, child...)
	}
	if isString {
		return appendElement(nil, []byte{asn1.TagOctetString}, content), rest, nil
	}
	return appendElement(nil, h.tag, content), rest, nil
}

func appendElement(to, tag, content []byte) []byte {
	to = append(to, tag...)
	n := len(content)
	if n < 0x80 {
		return append(append(to, byte(n)), content...)
	}
	var length []byte
	for ; n > 0; n >>= 8 {
		length = append([]byte{byte(n)}, length...)
	}
	to = append(to, 0x80|byte(len(length)))
	return append(append(to, length...), content...)
}
