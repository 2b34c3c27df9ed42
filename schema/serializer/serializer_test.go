package serializer

import "testing"

// The bytes come from Java's ByteBuffer, Double.doubleToLongBits and UUID.toString.
func TestFormats(t *testing.T) {
	const id = "123e4567-e89b-42d3-a456-426614174000"
	for _, c := range []struct {
		format     Format
		text, data string
	}{
		{Long, "20000000", "\x00\x00\x00\x00\x01\x31\x2d\x00"}, {Int, "-2", "\xff\xff\xff\xfe"},
		{Double, "12.5", "\x40\x29\x00\x00\x00\x00\x00\x00"}, {Double, "-0", "\x80\x00\x00\x00\x00\x00\x00\x00"},
		{Double, "NaN", "\x7f\xf8\x00\x00\x00\x00\x00\x00"}, {Double, "5e-324", "\x00\x00\x00\x00\x00\x00\x00\x01"},
		{UUID, id, id},
	} {
		data, err := c.format.Encode(c.text)
		if text, ok := c.format.Append(nil, data); err != nil || string(data) != c.data || !ok || string(text) != c.text {
			t.Errorf("%s %s: %x, %v, and back: %s", c.format, c.text, data, err, text)
		}
	}
	if data, _ := UUID.Encode(`"123E4567-E89B-42D3-A456-426614174000"`); string(data) != id {
		t.Errorf("got %s", data)
	}
	for format, text := range map[Format]string{Long: "1.5", Int: "2147483648", Double: "1e999", UUID: id[1:]} {
		_, err := format.Encode(text)
		if _, ok := format.Append(nil, []byte(text)); err == nil || ok {
			t.Errorf("%s accepts %s", format, text)
		}
	}
}
