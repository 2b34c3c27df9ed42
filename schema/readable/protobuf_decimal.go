package readable

import "encoding/json"

// confluentDecimal is confluent.type.Decimal: the unscaled value, the precision and the scale.
type confluentDecimal struct{}

func (confluentDecimal) show(out, data []byte) ([]byte, bool) {
	p, ok := decodeParts(data)
	d, isValid := decodeDecimal([]byte(p.s[1]), int64(int32(p.n[3])))
	// Deserializers round to the precision, which a number would conceal.
	if !ok || !isValid || p.n[2] != 0 && p.n[2] < int64(len(d.digits())) {
		return nil, false
	}
	return d.appendTo(out), true
}

// write keeps the original's scale and precision if they suffice, because Kafka Connect requires the
// scale of its column.
func (confluentDecimal) write(v *node, original []byte) ([]byte, error) {
	d, ok := parseDecimal(v.text)
	if !ok {
		return nil, expected("a decimal number such as 12.50", v)
	}
	old, _ := decodeParts(original)
	if scale := old.n[3]; len(original) > 0 && scale > int64(d.scale) && scale <= maxDecimal {
		d, _ = d.rescale(int(scale))
	}
	p := numbers(0, max(old.n[2], int64(len(d.digits()))), int64(d.scale))
	p.s[1] = string(d.encode(0))
	return p.encode(), nil
}

func (confluentDecimal) sample() string { return "0.00" }

// googleDecimal is google.type.Decimal, which holds a number as text.
type googleDecimal struct{}

func (googleDecimal) show(out, data []byte) ([]byte, bool) {
	p, ok := decodeParts(data)
	_, isNumber := parseDecimal(p.s[1])
	return append(out, p.s[1]...), ok && isNumber && json.Valid([]byte(p.s[1]))
}

func (googleDecimal) write(v *node, _ []byte) ([]byte, error) {
	if _, ok := parseDecimal(v.text); !ok {
		return nil, expected("a decimal number such as 12.50", v)
	}
	return bytesWire([]byte(v.text)).appendField(nil, 1), nil
}

func (googleDecimal) sample() string { return "0.00" }
